/**
 * Supplies the network actors with users, ACLs and quotas. Changes travel with the other metadata changes. A full copy
 * can take megabytes, so it is sent only as a reply: replies are not dropped when a thread's ring buffer is full.
 */
import type { LogEntries } from '../../replication/replica/log-entries.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { SecurityRecord } from '../../security/records.ts'
import type { CurrentMetadata } from './current-metadata.ts'
import type { SecurityChanged, SecuritySynced, SyncSecurity } from './messages.ts'
import type { Metadata } from './metadata/metadata.ts'
import type { MetadataRecord } from './metadata/record.ts'

/** The most changes to buffer for the network actors. Beyond it, they fetch all users, ACLs and quotas anew. */
const recordsMax = 10_000

export class SecurityFeed {
  readonly #entries: LogEntries<MetadataRecord, Metadata>
  readonly #metadata: CurrentMetadata
  /** The latest changes to users, ACLs and quotas not yet sent to the network actors. Undefined if there are none. */
  #records: SecurityRecord[] | undefined
  #isCurrent = false

  constructor (entries: LogEntries<MetadataRecord, Metadata>, metadata: CurrentMetadata) {
    this.#entries = entries
    this.#metadata = metadata
  }

  applied (record: SecurityRecord, out: Outbox): void {
    if (this.#records === undefined || this.#records.length === recordsMax) this.#records = []
    this.#records.push(record)
    out.turnEnd()
  }

  /** Called after a snapshot or a migration. Publishes an empty change, so network actors fetch a full copy. */
  replaced (): void {
    this.#records = []
  }

  /** Returns the change since the last call, if there is one. */
  take (): SecurityChanged | undefined {
    const records = this.#records
    if (records === undefined) return undefined
    this.#records = undefined
    return { version: this.#entries.machine.state.security.version, records, offset: this.#entries.appliedEnd }
  }

  /**
   * Sends a network actor the users, ACLs and quotas if its copy is older. Until this broker has once confirmed that
   * its metadata is current, each request first tries to do so, because stale metadata may still list deleted users.
   */
  sync (request: SyncSecurity, out: Outbox): void {
    if (this.#isCurrent) return this.#respond(request, out)
    this.#metadata.read((known, out) => {
      this.#isCurrent ||= known
      this.#respond(request, out)
    })
  }

  #respond ({ replyTo, correlation, version }: SyncSecurity, out: Outbox): void {
    const { machine: { state: { security } }, appliedEnd } = this.#entries
    out.tell<SecuritySynced>(replyTo, {
      kind: 'security-synced',
      correlation,
      tables: security.version > version ? security.pack() : null,
      offset: appliedEnd,
      isCurrent: this.#isCurrent
    })
  }
}
