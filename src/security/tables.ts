/**
 * The users, ACLs and quotas that result from the metadata log. The controller has them as part of its state, and each
 * thread has a copy. Entries are replaced and never modified, so copies can share them.
 */
import { type Acl, isWildcard, PatternType, ResourceType, tubeResource } from '../protocol/domain/acl.ts'
import type { ScramMechanism } from './sasl/mechanisms.ts'
import type { ScramVerifier } from './sasl/scram-keys.ts'
import { entityKey, type Quota } from './quota.ts'
import type { CredentialRemoved, CredentialSet, SecurityRecord } from './records.ts'

export const securityLimits = {
  users: 10_000,
  acls: 50_000,
  quotas: 10_000,
  /** The size of all tables together. A metadata snapshot, with topics, must fit a 32 MiB inter-broker message. */
  bytes: 16 << 20,
  /** The most changes and bytes per request, which becomes one metadata log batch. Kafka allows as many changes. */
  requestEntries: 10_000,
  requestBytes: 4 << 20
} as const

/** The most characters of a name in an ACL or a quota. */
export const nameLengthMax = 1024

export interface User {
  readonly name: string
  /**
   * Changes whenever the user's connections must close: it is the tables' version at the user's creation or last forced
   * disconnect. A thread that has missed updates compares it to tell whether those connections may stay open.
   */
  readonly epoch: number
  /** The user's password hash for each SCRAM mechanism, in the order they were set. Snapshots keep that order. */
  readonly credentials: { readonly [Mechanism in ScramMechanism]?: ScramVerifier }
}

type PackedAcl = readonly [
  resourceType: number,
  resourceName: string,
  patternType: number,
  principal: string,
  host: string,
  operation: number,
  permissionType: number
]

/** The form of the tables in snapshots and between threads. */
export interface PackedSecurity {
  readonly version: number
  readonly users: readonly User[]
  readonly acls: readonly PackedAcl[]
  readonly quotas: readonly Quota[]
  /** Omitted below feature level 19. */
  readonly separatesTubes?: true
}

export class SecurityTables {
  /** The number of changes since the log began. Tables of the same version are equal on all brokers. */
  version = 0
  readonly users: Map<string, User>
  /** All ACLs, keyed by {@link aclKey}. */
  readonly acls: Map<string, Acl>
  /** The quotas of each user, client id or address, keyed by {@link entityKey}. */
  readonly quotas: Map<string, Quota>
  /** An upper bound for the size of the entries in a snapshot. */
  bytes = 0
  /** Whether the topic `*` excludes tubes. It does from feature level 19 on. */
  separatesTubes = false

  constructor (original?: SecurityTables) {
    this.users = new Map(original?.users)
    this.acls = new Map(original?.acls)
    this.quotas = new Map(original?.quotas)
    this.version = original?.version ?? 0
    this.bytes = original?.bytes ?? 0
    this.separatesTubes = original?.separatesTubes ?? false
  }

  static unpack ({ version, users, acls, quotas, separatesTubes }: PackedSecurity): SecurityTables {
    const tables = new SecurityTables()
    tables.version = version
    tables.separatesTubes = separatesTubes ?? false
    for (const user of users) tables.#put(tables.users, user.name, withOwnBytes(user), userBytes)
    for (const acl of acls.map(unpackAcl)) tables.#put(tables.acls, aclKey(acl), acl, aclBytes)
    for (const quota of quotas) tables.#put(tables.quotas, entityKey(quota.entity), quota, quotaBytes)
    return tables
  }

  pack (): PackedSecurity {
    const { version, users, acls, quotas, separatesTubes } = this
    return {
      version,
      users: [...users.values()],
      acls: [...acls.values()].map(packAcl),
      quotas: [...quotas.values()],
      ...separatesTubes && { separatesTubes }
    }
  }

  /**
   * Takes the tubes out of the topic `*`, and repeats each ACL on it for all tubes. Both are one change, so no decision
   * differs at any moment. It may exceed the limits, which then only refuse further entries.
   */
  separateTubes (): void {
    this.version++
    this.separatesTubes = true
    for (const acl of [...this.acls.values()]) {
      if (acl.resourceType !== ResourceType.Topic || !isWildcard(acl)) continue
      const forTubes = { ...acl, resourceName: tubeResource(''), patternType: PatternType.Prefixed }
      this.#put(this.acls, aclKey(forTubes), forTubes, aclBytes)
    }
  }

  apply (record: SecurityRecord): void {
    this.version++
    switch (record.kind) {
      case 'credential-set':
      case 'credential-removed':
        return this.#put(this.users, record.user, this.#userAfter(record), userBytes)
      case 'acl-created':
        return this.#put(this.acls, aclKey(record.acl), record.acl, aclBytes)
      case 'acl-removed':
        return this.#put(this.acls, aclKey(record.acl), undefined, aclBytes)
      case 'quota-set': {
        const { entity, values } = record
        const quota = Object.keys(values).length === 0 ? undefined : { entity, values }
        return this.#put(this.quotas, entityKey(entity), quota, quotaBytes)
      }
    }
  }

  #userAfter (record: CredentialSet | CredentialRemoved): User | undefined {
    const before = this.users.get(record.user)
    const { [record.mechanism]: _replaced, ...others } = before?.credentials ?? {}
    if (record.kind === 'credential-removed') {
      return before === undefined || Object.keys(others).length === 0 ? undefined : { ...before, credentials: others }
    }
    return {
      name: record.user,
      epoch: before === undefined || record.disconnect ? this.version : before.epoch,
      credentials: { ...others, [record.mechanism]: copyOf(record.verifier) }
    }
  }

  #put<Entry> (table: Map<string, Entry>, key: string, entry: Entry | undefined, size: (entry: Entry) => number): void {
    const before = table.get(key)
    this.bytes += (entry === undefined ? 0 : size(entry)) - (before === undefined ? 0 : size(before))
    if (entry === undefined) table.delete(key)
    else table.set(key, entry)
  }
}

/** Returns a string that uniquely identifies an ACL, for use as a map key. */
export const aclKey = (acl: Acl): string => JSON.stringify(packAcl(acl))

// Upper bounds on the bytes that an ACL, a quota or a user takes in a snapshot. The constants are encoding overhead.
export const aclBytes = ({ resourceName, principal, host }: Acl): number =>
  16 + textBytes(resourceName, principal, host)

export const quotaBytes = ({ entity }: Pick<Quota, 'entity'>): number => 200 + textBytes(...Object.values(entity))

export function userBytes ({ name, credentials }: Pick<User, 'name' | 'credentials'>): number {
  return Object.values(credentials).reduce(
    (sum, { salt, storedKey, serverKey }) => sum + 64 + salt.length + storedKey.length + serverKey.length,
    40 + textBytes(name)
  )
}

function textBytes (...texts: ReadonlyArray<string | null>): number {
  return texts.reduce((sum, text) => sum + Buffer.byteLength(text ?? ''), 0)
}

function packAcl (
  { resourceType, resourceName, patternType, principal, host, operation, permissionType }: Acl
): PackedAcl {
  return [resourceType, resourceName, patternType, principal, host, operation, permissionType]
}

function unpackAcl (
  [resourceType, resourceName, patternType, principal, host, operation, permissionType]: PackedAcl
): Acl {
  return { resourceType, resourceName, patternType, principal, host, operation, permissionType }
}

function withOwnBytes (user: User): User {
  const credentials = Object.entries(user.credentials).map(([mechanism, verifier]) => [mechanism, copyOf(verifier)])
  return { ...user, credentials: Object.fromEntries(credentials) }
}

/** Copies a verifier's bytes. As decoded, they are views that would keep a whole message or snapshot in memory. */
function copyOf ({ iterations, salt, storedKey, serverKey }: ScramVerifier): ScramVerifier {
  return {
    iterations,
    salt: new Uint8Array(salt),
    storedKey: new Uint8Array(storedKey),
    serverKey: new Uint8Array(serverKey)
  }
}
