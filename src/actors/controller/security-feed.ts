/**
 * Supplies the network actors with users, ACLs and quotas. Changes travel with the other changes of the metadata. The
 * whole tables can take megabytes, so they are sent only as a reply, which a full ring does not drop.
 */
import type { LogEntries } from '../../replica/log-entries.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { SecurityRecord } from '../../security/records.ts'
import type { CurrentMetadata } from './current-metadata.ts'
import type { SecurityChanged, SecuritySynced, SyncSecurity } from './messages.ts'
import type { Metadata } from './metadata/metadata.ts'
import type { MetadataRecord } from './metadata/record.ts'

/** More records in one turn come from a broker that catches up. Its network actors fetch the tables instead. */
const recordsMax = 10_000

export class SecurityFeed {
  readonly #entries: LogEntries<MetadataRecord, Metadata>
  readonly #metadata: CurrentMetadata
  /** The newest unpublished records. Undefined if nothing has changed. */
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

  /** Called when a snapshot has replaced the tables. */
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

  /** Until one metadata read has succeeded, each request tries one: the stored tables may have deleted users. */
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
