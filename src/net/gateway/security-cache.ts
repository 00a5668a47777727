/**
 * This thread's copy of the users, ACLs and quotas, so that no request leaves its thread for a decision.
 *
 * The local controller pushes each change, but a push is dropped if this thread's queue is full. So that no revocation
 * is missed, the cache also compares versions with the controller, after a gap and every few seconds. It never goes
 * back to an older version, which a restarted controller has until it finds a leader.
 */
import type { SecurityChanged, SecuritySynced } from '../../actors/controller/messages.ts'
import type { ScramMechanism } from '../../security/sasl/mechanisms.ts'
import type { ScramVerifier } from '../../security/sasl/scram-keys.ts'
import { Authorizer } from '../../security/authorizer.ts'
import type { SecurityRecord } from '../../security/records.ts'
import { aclKey, SecurityTables, type User } from '../../security/tables.ts'

export interface SecurityChange {
  /** Whether any ACL may have changed. */
  readonly acls: boolean
  readonly quotas: boolean
  /** The names of the users whose credentials may have changed, including deleted users. */
  readonly users: ReadonlySet<string>
  /** Those of `users` whose connections must be closed: they were deleted, or disconnected with a new password. */
  readonly disconnected: ReadonlySet<string>
}

/** The interface through which the cache asks the controller for updates. */
export interface SecuritySource {
  /** Calls back with the controller's reply, or with undefined if there was none. */
  sync(version: number, done: (reply: SecuritySynced | undefined) => void): void
  later(delayMs: number, callback: () => void): void
}

const retryMs = 200

export class SecurityCache {
  readonly #source: SecuritySource
  readonly #onCurrent: () => void
  readonly #listeners: Array<(change: SecurityChange) => void> = []
  #tables = new SecurityTables()
  #authorizer = new Authorizer()
  /** The highest version that the controller has announced. */
  #announced = 0
  #isSyncing = false
  /** Whether this broker's stored users and ACLs, possibly outdated, are loaded. Client ports open only after that. */
  isLoaded = false
  /**
   * Whether the active controller has confirmed that the cache holds everything that was committed before this broker
   * started. It stays true during a later outage of the controller.
   */
  isCurrent = false
  /** How far this cache has applied the metadata log, or -1. Updated on security changes and every few seconds. */
  appliedOffset = -1

  /** @param onCurrent  called when {@link isCurrent} becomes true */
  constructor (source: SecuritySource, onCurrent = (): void => {}) {
    this.#source = source
    this.#onCurrent = onCurrent
  }

  /** Evaluates the current ACLs. A full reload replaces the object, so do not keep a reference to it. */
  get authorizer (): Authorizer {
    return this.#authorizer
  }

  /** The current users, ACLs and quotas. A full reload replaces the object, so do not keep a reference to it. */
  get tables (): Pick<SecurityTables, 'version' | 'users' | 'acls' | 'quotas' | 'separatesTubes'> {
    return this.#tables
  }

  /** Returns a user's SCRAM verifier. The built-in administrator's verifier is in the security folder instead. */
  credential (user: string, mechanism: ScramMechanism): ScramVerifier | undefined {
    return this.#tables.users.get(user)?.credentials[mechanism]
  }

  newestMechanism (user: string): ScramMechanism | undefined {
    return Object.keys(this.#tables.users.get(user)?.credentials ?? {}).at(-1) as ScramMechanism | undefined
  }

  epochOf (user: string): number | undefined {
    return this.#tables.users.get(user)?.epoch
  }

  /** Calls `listener` after each change, until the gateway ends. */
  onChange (listener: (change: SecurityChange) => void): void {
    this.#listeners.push(listener)
  }

  /** Applies the records that the controller has pushed, unless earlier ones are missing. */
  change ({ version, records, offset }: SecurityChanged): void {
    this.#announced = Math.max(this.#announced, version)
    const missing = version - this.#tables.version
    if (missing > records.length) return this.sync()
    if (missing <= 0) return
    this.appliedOffset = offset
    const added = records.slice(-missing)
    const names = new Set(added.flatMap(record => 'user' in record ? [record.user] : []))
    const before = new Map(Array.from(names, name => [name, this.#tables.users.get(name)]))
    for (const record of added) this.#apply(record)
    this.#notify(before, added.some(record => 'acl' in record), added.some(({ kind }) => kind === 'quota-set'))
  }

  /** Fetches the controller's tables if they are newer, and retries until the cache is current. */
  sync (): void {
    if (this.#isSyncing) return
    this.#isSyncing = true
    this.#source.sync(this.#tables.version, reply => {
      if (reply !== undefined) this.#synced(reply)
      this.#isSyncing = reply === undefined || !this.isCurrent || this.#tables.version < this.#announced
      if (!this.#isSyncing) return
      this.#source.later(retryMs, () => {
        this.#isSyncing = false
        this.sync()
      })
    })
  }

  #synced ({ tables, offset, isCurrent }: SecuritySynced): void {
    this.appliedOffset = Math.max(this.appliedOffset, offset)
    if (tables !== null && tables.version > this.#tables.version) {
      const before = this.#tables.users
      this.#tables = SecurityTables.unpack(tables)
      this.#authorizer = new Authorizer(this.#tables.acls.values(), this.#tables.separatesTubes)
      const names = [...before.keys(), ...this.#tables.users.keys()]
      this.#notify(new Map(names.map(name => [name, before.get(name)])), true, true)
    }
    this.isLoaded = true
    if (this.isCurrent || !isCurrent) return
    this.isCurrent = true
    this.#onCurrent()
  }

  #apply (record: SecurityRecord): void {
    const stored = 'acl' in record ? this.#tables.acls.get(aclKey(record.acl)) : undefined
    if (stored !== undefined) this.#authorizer.remove(stored)
    if (record.kind === 'acl-created') this.#authorizer.add(record.acl)
    this.#tables.apply(record)
  }

  /** @param before  the earlier state of each user that may have changed */
  #notify (before: ReadonlyMap<string, User | undefined>, acls: boolean, quotas: boolean): void {
    const disconnected = new Set<string>()
    for (const [name, user] of before) {
      if (user !== undefined && user.epoch !== this.#tables.users.get(name)?.epoch) disconnected.add(name)
    }
    const change: SecurityChange = { acls, quotas, users: new Set(before.keys()), disconnected }
    for (const listener of this.#listeners) listener(change)
  }
}
