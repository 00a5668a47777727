/** A log that is read with BackupRead. */
import { decode } from '../../base/encoding/msgpack.ts'
import type { Offset, Term } from '../../base/ids.ts'
import { cutLimits, historyDigest, type ListedHistory } from '../../protocol/domain/cut-steps.ts'
import type { ArchivedHistory } from '../manifest.ts'
import type { HistorySource, LogRead, LogSource, LogStatus } from '../source.ts'
import { type Brokers, clusterWaits, type Located, nameOf, Unavailable } from './brokers.ts'
import { ReplicaReads } from './replica-reads.ts'
import type { Surveyed, Surveys } from './surveys.ts'

export class RemoteLog implements LogSource {
  readonly #reads: ReplicaReads
  readonly #brokers: Brokers
  readonly #located: Located
  readonly #isHeld: boolean
  #hasHistory = false
  /** Ends with the first read, which may show a newer log than the survey does. */
  #survey: ReturnType<Surveys['add']> | undefined
  /** The last status, if it came from a survey. */
  #surveyed: Surveyed | undefined

  /** @param cutId  if given, reads go to the hold on `located.broker` instead of following the leader */
  constructor (brokers: Brokers, located: Located, cutId?: number, surveys?: Surveys) {
    this.#survey = surveys?.add(located)
    this.#reads = new ReplicaReads(brokers, located, cutId)
    this.#brokers = brokers
    this.#located = located
    this.#isHeld = cutId !== undefined
  }

  suspect (): boolean {
    return this.#reads.suspect()
  }

  async status (): Promise<LogStatus> {
    const surveyed = this.#surveyed = await this.#survey?.()
    if (surveyed === undefined) return await this.read(0, 0, 0)
    const { firstOffset, end, bytes, cleanEnd, purgeEnd, stateSha256 } = surveyed
    const lastCrc = surveyed.lastCrc < 0 ? undefined : surveyed.lastCrc
    this.#hasHistory = surveyed.historyDigest !== ''
    return { firstOffset, end, bytes, cleanEnd, purgeEnd, stateSha256, lastCrc } as LogStatus
  }

  async termAt (offset: Offset): Promise<Term | undefined> {
    if (this.#surveyed?.end === offset + 1 && this.#surveyed.lastTerm >= 0) return this.#surveyed.lastTerm as Term
    return (await this.read(offset + 1, 0, 0)).previousTerm
  }

  async read (offset: number, wantedEnd: number, maxBytes: number): Promise<LogRead> {
    this.#survey = undefined
    const response = await this.#reads.send({ offset, end: wantedEnd, maxBytes })
    const { firstOffset, end, bytes, cleanEnd, purgeEnd, data: batches } = response
    // A read of batches may come from a follower.
    if (maxBytes === 0) this.#hasHistory = response.hasHistory
    const previousTerm = response.previousTerm < 0 ? undefined : response.previousTerm
    return { firstOffset, end, bytes, cleanEnd, purgeEnd, batches, previousTerm } as LogRead
  }

  async history (earlier?: ArchivedHistory): Promise<HistorySource | undefined> {
    if (!this.#hasHistory) return undefined
    const history = this.#unlessChanged(earlier) ?? await this.#listAll()
    const end = history.rows.at(-1)?.end ?? history.end
    // Such a leader hands the partition over, so the next cut may succeed.
    if (this.#isHeld && end < history.end) {
      throw new Unavailable(
        `offsets ${end} to ${history.end - 1} of ${nameOf(this.#located)} are neither archived nor on its leader; ` +
          `if no replica has them, delete the records below ${history.end}, or exclude the topic`
      )
    }
    return { ...history, currentStart: async expected => await this.#currentStart(history.generation, expected) }
  }

  #unlessChanged (earlier: ArchivedHistory | undefined): HistorySource | undefined {
    if (earlier === undefined || this.#surveyed === undefined) return undefined
    const { historyEnd: end, archive } = this.#surveyed
    const extents = earlier.rows.map(({ row: extent }) => extent).filter(extent => extent.start < end)
    const history = { ...earlier, end, rows: extents, store: archive || undefined }
    return extents.length > 0 && historyDigest(history) === this.#surveyed.historyDigest ? history : undefined
  }

  async #listAll (): Promise<HistorySource> {
    const first = await listHistory(this.#reads, 0)
    const extents = [...first.rows]
    for (let page = first; page.rows.length === cutLimits.extentsMax; extents.push(...page.rows)) {
      page = await listHistory(this.#reads, extents.at(-1)!.end)
    }
    return { ...first, rows: extents }
  }

  async #currentStart (generation: number, expected: number): Promise<number> {
    for (let isRetry = false;; isRetry = true) {
      const now = await listHistory(new ReplicaReads(this.#brokers, this.#located), Number.MAX_SAFE_INTEGER)
      const start = now.generation > generation ? Infinity : now.start
      if (start >= expected || isRetry) return start
      // The controller may clear a folder before the leader learns that its topic or generation has ended.
      await this.#brokers.io.sleep(clusterWaits.retry.msMax)
    }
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

async function listHistory (reads: ReplicaReads, offset: number): Promise<HistorySource> {
  const { data, archive } = await reads.send({ isHistory: true, offset, maxBytes: 0 })
  return { ...decode<ListedHistory>(data), store: archive || undefined }
}
