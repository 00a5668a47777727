/** A log that is read with BackupRead. */
import type { Offset, Term } from '../../base/ids.ts'
import { cutLimits } from '../../domain/cut-steps.ts'
import type { LogRead, LogSource, LogStatus } from '../source.ts'
import type { Brokers, Located } from './brokers.ts'
import { ReplicaReads } from './replica-reads.ts'

export class RemoteLog implements LogSource {
  readonly #reads: ReplicaReads

  /** @param cutId  if given, reads go to the hold on `located.broker` instead of following the leader */
  constructor (brokers: Brokers, located: Located, cutId?: number) {
    this.#reads = new ReplicaReads(brokers, located, cutId)
  }

  suspect (): boolean {
    return this.#reads.suspect()
  }

  async status (): Promise<LogStatus> {
    return await this.read(0, 0, 0)
  }

  async termAt (offset: Offset): Promise<Term | undefined> {
    return (await this.read(offset + 1, 0, 0)).previousTerm
  }

  async read (offset: number, wantedEnd: number, maxBytes: number): Promise<LogRead> {
    const response = await this.#reads.send({ offset, end: wantedEnd, maxBytes })
    const { firstOffset, end, bytes, cleanEnd, purgeEnd, data: batches } = response
    const previousTerm = response.previousTerm < 0 ? undefined : response.previousTerm
    return { firstOffset, end, bytes, cleanEnd, purgeEnd, batches, previousTerm } as LogRead
  }

  /** Downloads the snapshot of the replica's hold. */
  async snapshot (): Promise<Uint8Array> {
    const pieces: Uint8Array[] = []
    for (let offset = 0;;) {
      const { data, bytes } = await this.#reads.send({ isSnapshot: true, offset, maxBytes: cutLimits.pieceBytesMax })
      pieces.push(data)
      offset += data.length
      if (offset >= bytes) return Buffer.concat(pieces)
    }
  }
}
