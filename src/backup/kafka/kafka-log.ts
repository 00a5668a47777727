/**
 * One partition of Kafka as the source of a copy. Kafka has no holds, so its log changes even during the cut. After any
 * failure the bounds are taken again, and a read that no longer fits them returns nothing, which restarts the copier.
 *
 * A throttled or tiered fetch may return nothing, so only a later batch proves a hole. Kafka never tiers a compacted
 * log, so a hole at its end is proved by an unthrottled fetch that stays empty for 10 s, if the message with the
 * highest timestamp precedes it.
 */
import { systemClock } from '../../base/clock.ts'
import type { Offset, Term } from '../../base/ids.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { writeHeader } from '../../protocol/record/frame-records.ts'
import { baseOffsetOf, batchHeaderBytes, stamp } from '../../protocol/record/record-batch.ts'
import type { LogBounds } from '../manifest.ts'
import type { LogRead, LogSource, LogStatus } from '../source.ts'
import { describePartition, type Fetched, type Leaders, type Led } from './leaders.ts'
import { type Era, eraOf, translate, wholeBatches } from './translate.ts'

/** A partition may wait for hours until it is copied, and then needs new bounds. */
const viewAgeMsMax = 30_000

export interface LogFacts {
  /** The size on Kafka's disk, or 0 if it is unknown. */
  readonly bytes: number
  /** The topic's `delete.retention.ms`, if it is compacted. */
  readonly tombstoneMs: number | undefined
}

/** The log of one leader at one time. */
interface View extends Led {
  readonly wallMs: number
  readonly logStart: Offset
  /** The last stable offset. */
  readonly end: Offset
  readonly eras: readonly Era[]
  /** The base offset of the first batch, once it is known. It may lie before or after the start. */
  headOffset: number | undefined
}

export class KafkaLog implements LogSource {
  readonly #leaders: Leaders
  readonly #name: string
  readonly #onOddTimes: (() => void) | undefined
  #facts: LogFacts = { bytes: 0, tombstoneMs: undefined }
  #led: Led
  #view: View | undefined
  /** The view of the last status, on which the copier is working. */
  #reported!: View
  #hasFailed = false
  /** Whether the last read ended early. Only then is there enough to read for a request of its own. */
  #hasMore = false

  /** @param onOddTimes  called after a read of timestamps that RingMQ would refuse from a producer */
  constructor (leaders: Leaders, led: Led, onOddTimes?: () => void) {
    this.#onOddTimes = onOddTimes
    this.#leaders = leaders
    this.#led = led
    this.#name = describePartition(led)
  }

  /** The bounds at the last status. */
  get bounds (): LogBounds {
    const view = this.#reported
    const [{ logStart, end }, firstOffset] = [view, firstOffsetOf(view)]
    const [previousTerm, lastTerm] = [termIn(view, firstOffset - 1), termIn(view, end - 1)]
    return { firstOffset, previousTerm, logStart, visibleStart: logStart, visibleEnd: end, end, lastTerm }
  }

  /** Takes new bounds. Logs that do so together share their requests. */
  async survey (facts: LogFacts): Promise<Record<'logStart' | 'end' | 'logEnd' | 'highWatermark', number>> {
    this.#facts = facts
    return await this.#attempt(true, async ({ logStart, end }) => ({
      logStart,
      end,
      // In this order, a write between the two requests does not look like one that is held back.
      logEnd: await this.#leaders.offsetOf(this.#led, 'logEnd'),
      highWatermark: await this.#leaders.offsetOf(this.#led, 'highWatermark')
    }))
  }

  async status (): Promise<LogStatus> {
    return await this.#attempt(systemClock.wallMs() - (this.#view?.wallMs ?? 0) > viewAgeMsMax, async view => {
      if (view.headOffset === undefined && view.logStart > 0 && view.logStart < view.end) {
        const head = await this.#fetch(view.logStart, view.end, 1)
        view.headOffset = head === undefined ? view.end : baseOffsetOf(head.bytes, 0)
        if (head !== undefined) this.#leaders.buffers.recycle(head.bytes)
      }
      return this.#statusOf(this.#reported = view)
    })
  }

  async termAt (offset: Offset): Promise<Term | undefined> {
    const view = this.#view!
    return offset >= firstOffsetOf(view) - 1 && offset < view.end ? termIn(view, offset) : undefined
  }

  async read (offset: Offset, end: Offset, bytesMax: number): Promise<LogRead> {
    return await this.#attempt(false, async view => {
      const nothing = { ...this.#statusOf(view), previousTerm: termIn(view, offset - 1), batches: new Uint8Array() }
      const isRewritten = end > view.end || termIn(view, end - 1) !== termIn(this.#reported, end - 1)
      // Another replica may still have a batch around the start, which the last one had compacted away.
      const isHeadUnknown = offset > 0 && offset === this.#reported.logStart && view.headOffset === undefined
      const mayLackTombstones = this.#facts.tombstoneMs !== undefined && view.leaderId !== this.#reported.leaderId
      if (offset < nothing.firstOffset || isRewritten || isHeadUnknown || mayLackTombstones) return nothing
      const { bytes, aborted } = await this.#fetch(Math.max(offset, view.logStart), end, bytesMax) ??
        { bytes: emptyBatchAt(end - 1), aborted: null }
      const { batches, end: next, hasOddTimes } = translate(bytes, aborted, { start: offset, end }, view.eras)
      if (batches.buffer !== bytes.buffer) this.#leaders.buffers.recycle(bytes)
      if (hasOddTimes) this.#onOddTimes?.()
      this.#hasMore = next < end
      return { ...nothing, batches }
    })
  }

  #statusOf (view: View): LogStatus {
    const [{ end, wallMs, logStart, headOffset = 0 }, { bytes, tombstoneMs }] = [view, this.#facts]
    return {
      firstOffset: firstOffsetOf(view),
      end,
      bytes,
      cleanEnd: tombstoneMs === undefined ? 0 : end,
      purgeEnd: 0,
      pass: { wallMs, tombstoneMs, leaderId: view.leaderId },
      startsInHole: headOffset > logStart
    }
  }

  async #attempt<Result> (needsBounds: boolean, use: (view: View) => Promise<Result>): Promise<Result> {
    return await this.#leaders.io.retrying(`read ${this.#name}`, async () => {
      try {
        if (this.#hasFailed) this.#led = await this.#leaders.locate(this.#led)
        if (this.#hasFailed || needsBounds) this.#view = await this.#takeView()
        this.#hasFailed = false
        return await use(this.#view!)
      } catch (error) {
        this.#hasFailed = true
        throw error
      }
    })
  }

  async #takeView (): Promise<View> {
    const [led, wallMs] = [this.#led, systemClock.wallMs()]
    const logStart = await this.#leaders.offsetOf(led, 'start') as Offset
    const end = Math.max(logStart, await this.#leaders.offsetOf(led, 'end')) as Offset
    const known = this.#view?.leaderEpoch === led.leaderEpoch ? this.#view : undefined
    const headOffset = known?.logStart === logStart ? known.headOffset : undefined
    const eras = known?.eras ?? await this.#readEras(logStart)
    return { ...led, wallMs, logStart, end, eras, headOffset }
  }

  /** Terms come from Kafka's table of epochs, because a hole has no batch that could name its epoch. */
  async #readEras (logStart: Offset): Promise<Era[]> {
    const eras = [{ term: this.#led.leaderEpoch + 1, end: Infinity }]
    for (let epoch = this.#led.leaderEpoch - 1; epoch >= 0; epoch--) {
      const { leaderEpoch, endOffset } = await this.#leaders.endOfEpoch(this.#led, epoch)
      if (endOffset <= logStart) break
      epoch = Math.min(epoch, leaderEpoch)
      eras.unshift({ term: epoch + 1, end: endOffset })
    }
    return eras
  }

  /** Returns at least one batch, or undefined if compaction has removed all of them from `offset` on. */
  async #fetch (offset: number, end: number, bytesMax: number) {
    const [leaders, position] = [this.#leaders, { ...this.#led, offset }]
    const unlessEmpty = (fetched: Fetched) => {
      const bytes = wholeBatches(fetched, offset, this.#name)
      return bytes.length === 0 ? undefined : { bytes, aborted: fetched.abortedTransactions }
    }
    const shared = this.#hasMore ? undefined : unlessEmpty(await leaders.fetchShared(position))
    if (shared !== undefined) return shared
    const fetched = await leaders.fetchAlone(position, bytesMax, 'read-committed')
    const found = unlessEmpty(fetched)
    if (found !== undefined) return found
    if (fetched.highWatermark > end) {
      // The batch after a hole may belong to an open transaction.
      const later = unlessEmpty(await leaders.fetchAlone(position, 1, 'read-uncommitted'))
      if (later !== undefined && baseOffsetOf(later.bytes, 0) >= end) return later
    }
    // Apache Kafka keeps no compacted log in tiered storage. Other services do, so the time index must agree.
    const isLocal = this.#facts.tombstoneMs !== undefined && fetched.preferredReadReplica < 0
    if (isLocal && fetched.lastStableOffset >= end && await leaders.newestOf(position) < offset) return undefined
    throw new BrokerError(
      ErrorCode.OFFSET_NOT_AVAILABLE,
      `Kafka returns none of the offsets ${offset} to ${
        end - 1
      }; if compaction has removed them, write one more message`
    )
  }
}

/** Newer versions of Kafka leave such a batch when compaction removes the end of a log. */
function emptyBatchAt (offset: number): Uint8Array {
  const batch = writeHeader(new Uint8Array(batchHeaderBytes), { lastOffsetDelta: 0, count: 0, timestampMs: -1 })
  stamp(batch, 0, offset, 0)
  return batch
}

const firstOffsetOf = ({ logStart, headOffset = logStart }: View): Offset => Math.min(logStart, headOffset) as Offset
const termIn = ({ eras }: View, offset: number): Term => (offset < 0 ? 0 : eraOf(eras, offset).term) as Term
