/**
 * Runs the compaction rounds of one log, one at a time. The log's owner decides when and how far.
 *
 * A topic that holds the state of each key would grow for ever, although only a key's newest record matters. A round
 * first maps each key of the part that is not yet clean to its newest offset. It then copies the closed segments,
 * oldest first, without the records that the map supersedes. If the map fills `log.cleaner_memory`, the next round
 * continues at that record.
 *
 * ```
 *   offset   0     1     2     3     4     5
 *   before   a=1   b=1   a=2   c=1   b=2   c=2       map: a -> 2, b -> 4, c -> 5
 *   after    [  gap  ]   a=2   [gap] b=2   c=2
 * ```
 * Invariant: every offset keeps its term, and the newest record of each key keeps its offset, until it is purged as an
 * old tombstone. This log is also the Raft log, so removed batches leave a *gap*, an empty batch that spans their
 * offsets.
 *
 * ```
 *  clean-start            clean-map                        clean-copy   swap           clean-end
 *  sync log, checkpoint   wait for the cleaner, map keys   for each group of segments  save `cleaned`
 * ```
 * Each step is a background job of the log, and its completion starts the next. A log truncation need not wait while
 * keys are mapped or segments are copied, because those steps read only committed, closed segments.
 *
 * A broker runs at most two rounds, each on its own thread. That thread owns the key map, because an idle reactor would
 * not collect one in shared memory. A wrong checksum stops the log's compaction until the segment is repaired or
 * gone. A batch with malformed records stays unchanged, and no later tombstone is purged.
 *
 * Source: Kafka's log cleaner, which has the same two passes, but leaves nothing in the place of removed batches.
 */
import type { Clock } from '../../../base/clock.ts'
import type { Offset } from '../../../base/ids.ts'
import type { EffectSink } from '../../../base/effect.ts'
import { type Disk, isDiskFull } from '../../disk/disk.ts'
import type { Appender } from '../writing/appender.ts'
import type { Cleaned } from './cleaned-file.ts'
import { Cleaning } from './cleaning.ts'
import type { LogConfig } from '../log-config.ts'
import type { LogFiles } from '../log-files.ts'
import type { LogJobs } from '../log-jobs.ts'
import type { CompactionJob, LogEvent } from '../log-message.ts'
import type { LogOptions } from '../recovery/log-opening.ts'
import type { LogStart } from '../log-start.ts'
import type { DamagedSegments } from '../repair/damaged-segments.ts'
import { inputsIn, mergedCount } from './round-plan.ts'
import type {
  Cleaner,
  CleanerTurn,
  Copied,
  Input,
  Interrupted,
  Left,
  Mapped,
  Round,
  RoundOutcome,
  StopFlag,
  Swapped
} from './round.ts'
import { loadTimes } from '../segments/segment-files.ts'
import { SwapError } from './segment-swap.ts'
import { copyPath, type Segment } from '../segments/segment.ts'

/** Compaction leaves this many bytes of the disk free, so that appends can continue. */
export const cleanerSpace = { freeBytesMin: 64 << 20 } // lower in simulations, whose disks are small

/** A round that ran out of disk space is retried after a multiple of its duration, but no sooner than this. */
const fullWaitMsMin = 10_000
const fullWaitFactor = 10

export interface CompactedLog {
  readonly files: LogFiles
  readonly damage: DamagedSegments
  readonly jobs: LogJobs
  readonly start: LogStart
  readonly appender: Appender
  readonly config: () => LogConfig
  /** Whether state may be saved now: no running job replaces files or changes what a checkpoint would record. */
  readonly canSave: () => boolean
}

type Bounds = Pick<Round, 'cleanTo' | 'limit' | 'purgeBelow'>

interface Running {
  readonly round: Round
  readonly stop: StopFlag
  readonly startedMs: number
  turn: CleanerTurn | undefined
  /** Where this round stops collecting keys (exclusive). The offset is lowered if the key map fills up. */
  end: Offset
  isPartial: boolean
  keys: number
  /** The segments below this offset are done. */
  next: number
  /** The segments that are being copied or replaced by their copy. The copy's file may exist. */
  group: { readonly segments: readonly Segment[], readonly inputs: readonly Input[] } | undefined
  merges: boolean
  left: Left
  bytesBefore: number
  bytesAfter: number
}

export class LogCompaction {
  readonly #log: CompactedLog
  readonly #files: LogFiles
  readonly #disk: Disk
  readonly #clock: Clock
  readonly #cleaner: Cleaner
  readonly #onRound: LogOptions['onRound']
  #running: Running | undefined
  /**
   * Set if the last round ran out of disk space. Another round would probably fail too, unless the free space or
   * `cleanTo` has grown beyond these values. It is tried at `retryAtMs` in any case, because the disk may have been
   * fuller during the copy than it was afterwards.
   */
  #full: { readonly freeBytes: number, readonly cleanTo: Offset, readonly retryAtMs: number } | undefined
  /** The compacted segment that the last 'swapped' event put into the log. */
  swapped: Swapped | undefined
  /** The outcome of the last compaction round, which the log's owner reads after the event 'round-ended'. */
  outcome: RoundOutcome | undefined

  constructor (options: LogOptions, log: CompactedLog) {
    this.#log = log
    this.#files = log.files
    this.#disk = options.disk
    this.#clock = options.clock
    this.#cleaner = options.cleaner ?? inlineCleaner(options)
    this.#onRound = options.onRound
  }

  /** How far this replica has compacted its log. The value is saved in the file `cleaned`. */
  get cleaned (): Cleaned {
    return this.#files.closed.cleaned
  }

  get isRunning (): boolean {
    return this.#running !== undefined
  }

  get isSaving (): boolean {
    return this.#log.jobs.has('cleaned')
  }

  /**
   * Saves changes to the compaction progress, {@link cleaned}. The event 'cleaned-saved' follows, even on failure.
   * @returns false if the log is busy, in which case nothing is saved and no event follows
   */
  save (change: Partial<Cleaned>, out: EffectSink): boolean {
    if (this.isSaving || !this.#log.canSave()) return false
    this.#log.jobs.start('cleaned', out, () => this.#files.closed.saveCleaned(change))
    return true
  }

  /**
   * Returns whether `maxTimestamp` and `writtenMs` of all closed segments are known. If not, it loads them, and the
   * event 'times-loaded' follows unless that fails.
   */
  loadTimes (out: EffectSink): boolean {
    const { jobs, canSave } = this.#log
    const isKnown = this.#withoutTimes.length === 0
    if (!isKnown && canSave() && !jobs.has('times')) jobs.start('times', out, () => this.#loadTimes())
    return isKnown
  }

  /** Whether a round can start now and has work: new data, or deletion, commit or abort records to remove. */
  hasWork (bounds: Bounds): boolean {
    if (this.isRunning || !this.#log.canSave() || this.#log.damage.count > 0) return false
    const { cleanEnd, purgeFrom } = this.cleaned
    const end = this.#endOf(bounds)
    return end > cleanEnd || Math.min(end, bounds.purgeBelow) > purgeFrom
  }

  /**
   * Starts a round if {@link hasWork}, and returns whether it did. The log then reports 'swapped' for each compacted
   * segment that it installs, and 'round-ended' at the end.
   */
  start (round: Round, out: EffectSink): boolean {
    if (!this.hasWork(round)) return false
    // First remove the segments below the log start, so that no value in them outlives the record that deletes it.
    this.#log.start.release(out)
    this.#running = {
      round,
      stop: new Uint8Array(new SharedArrayBuffer(1)),
      startedMs: this.#clock.monotonicMs(),
      turn: undefined,
      end: this.#endOf(round),
      isPartial: false,
      keys: 0,
      next: 0,
      group: undefined,
      merges: this.#full === undefined,
      left: { purgeFrom: Infinity, tombstones: 0, unreadable: undefined },
      bytesBefore: 0,
      bytesAfter: 0
    }
    this.#log.jobs.start('clean-start', out, () => this.#prepare(round))
    return true
  }

  /** Asks the running round to end soon. The segments that it has already replaced stay compacted. */
  stop (): void {
    this.#running?.stop.fill(1)
  }

  /** Frees a running round's key map and deletes its unfinished copy. The log's background jobs must have ended. */
  async close (): Promise<void> {
    if (this.#running !== undefined) await this.#release(this.#running)
  }

  /** Handles the completion of one of compaction's jobs, and starts the next step. */
  handle (job: CompactionJob, error: unknown, value: unknown, out: EffectSink): LogEvent {
    if (job === 'cleaned') return 'cleaned-saved'
    if (job === 'times') return error === undefined ? 'times-loaded' : 'none'
    const running = this.#running!
    if (job === 'clean-end') return this.#ended(error === undefined ? value as RoundOutcome : failure(error))
    if (error instanceof SwapError) return 'broken'
    if (job === 'swap') {
      // No segment can be deleted while a compacted copy is swapped in, so delete those below the log start now.
      this.#log.start.release(out)
      if (error === undefined) return this.#swapped(running, value as Swapped | undefined, out)
    }
    const result = error === undefined ? value as Mapped | Copied | RoundOutcome | undefined : failure(error)
    if (running.stop[0] === 1) this.#end(running, { state: 'stopped' }, out)
    else if (result === undefined) this.#log.jobs.start('clean-map', out, () => this.#map(running))
    else if (result.state === 'mapped') this.#mapped(running, result, out)
    else if (job === 'clean-copy') this.#copied(running, result, out)
    else this.#end(running, result as RoundOutcome, out)
    return 'none'
  }

  /** Returns the round's end offset. The round may rewrite or remove only the batches before it. */
  #endOf ({ cleanTo, limit }: Bounds): Offset {
    const { segments, writing, highWatermark, closed: { keptFrom } } = this.#files
    const bound = Math.min(limit, writing.base, highWatermark, keptFrom)
    const boundary = segments.findLast(({ base }) => base <= bound)?.base ?? 0
    return Math.min(boundary, Math.max(cleanTo, this.cleaned.cleanEnd)) as Offset
  }

  get #withoutTimes (): Segment[] {
    const { segments, writing } = this.#files
    return segments.filter(({ base, maxTimestamp, writtenMs }) =>
      base < writing.base && (maxTimestamp === undefined || writtenMs === undefined)
    )
  }

  async #loadTimes (): Promise<void> {
    for (const segment of this.#withoutTimes) await loadTimes(this.#disk, this.#files.directory, segment)
  }

  async #prepare (round: Round): Promise<RoundOutcome | undefined> {
    const freeBytes = await this.#files.freeBytes()
    const full = this.#full
    const isFutile = full !== undefined && freeBytes <= full.freeBytes && round.cleanTo <= full.cleanTo &&
      this.#clock.monotonicMs() < full.retryAtMs
    if (freeBytes < freeBytesMin(round) || isFutile) return { state: 'full' }
    await this.#files.syncAll()
    if (round.expires) await this.#loadTimes()
    return undefined
  }

  async #map (running: Running): Promise<Mapped | Interrupted> {
    const { round, stop, end } = running
    running.turn = await this.#cleaner(stop)
    if (running.turn === undefined || stop[0] === 1) return { state: 'stopped' }
    const { directory, segments, oldestSnapshotOffset } = this.#files
    const { cleanEnd } = this.#files.closed.cleaned
    const from = Math.min(cleanEnd, end) as Offset
    // Remove tombstones (records that delete a key) only where an earlier round has removed the key's old values.
    const purgeBelow = Math.min(round.purgeBelow, from)
    return await running.turn.map({
      directory,
      terms: [...this.#files.epochs.entries],
      inputs: from < end ? inputsIn(segments, from, end, round) : [],
      from,
      to: end,
      logStartOffset: this.#log.start.offset,
      purgeBelow,
      // Keep the commit and abort records after the oldest snapshot. A restart from that snapshot needs them to end the
      // transactions that were open when it was taken.
      markersBelow: Math.min(purgeBelow, oldestSnapshotOffset),
      producers: round.producers,
      freeBytesMin: freeBytesMin(round),
      indexIntervalBytes: this.#log.config().indexIntervalBytes
    })
  }

  #mapped (running: Running, { end, keys }: Mapped, out: EffectSink): void {
    running.isPartial = end < running.end
    running.end = end
    running.keys = keys
    this.#copyNext(running, out)
  }

  #copyNext (running: Running, out: EffectSink): void {
    if (running.stop[0] === 1) return this.#end(running, { state: 'stopped' }, out)
    const { round, next, end } = running
    const { segments } = this.#files
    const inputs = inputsIn(segments, next, end, round)
    if (inputs.length === 0) return this.#end(running, this.#done(running), out)
    const first = segments.findIndex(({ base }) => base === inputs[0]!.base)
    const { segmentBytesMax, retentionMs, retentionBytes } = this.#log.config()
    const expires = round.expires && (retentionMs >= 0 || retentionBytes >= 0)
    inputs.length = mergedCount(
      inputs,
      running.merges ? segmentBytesMax : 0,
      index => !expires || segments[first + index]!.maxTimestamp === -1
    )
    running.group = { segments: segments.slice(first, first + inputs.length), inputs }
    this.#log.jobs.start('clean-copy', out, () => running.turn!.copy(inputs))
  }

  #copied (running: Running, result: Copied | RoundOutcome, out: EffectSink): void {
    const { segments, inputs } = running.group!
    const isInLog = this.#files.segments.includes(segments[0]!)
    if (!isInLog || (result.state === 'full' && inputs.length > 1)) {
      // Discard the compacted copy if retention has deleted one of its source segments, or if the disk is too full for
      // it. Compaction continues, and on a full disk it copies one segment at a time instead of merging them.
      if (isInLog) running.merges = false
      return this.#log.jobs.start('swap', out, () => this.#removeCopy(running))
    }
    if (result.state !== 'copied') return this.#end(running, result, out)
    const { output, purgeFrom, tombstones, unreadable } = result
    const bytes = bytesOf(inputs)
    const { base } = inputs[0]!
    const { end } = inputs.at(-1)!
    const pass = (): void => {
      running.next = end
      running.left = { purgeFrom, tombstones, unreadable }
      running.bytesBefore += bytes
      running.bytesAfter += output?.endPosition ?? bytes
    }
    if (output === undefined) {
      pass()
      return this.#copyNext(running, out)
    }
    // Compaction may have removed both a value and the record that deletes it. Drop the cached batches first, so that a
    // follower cannot get the value from the cache and then miss its deletion in the compacted file.
    this.#log.appender.dropBelow(end)
    this.#log.jobs.start('swap', out, async (): Promise<Swapped | undefined> => {
      if (running.stop[0] === 1 || !await this.#files.closed.swap(segments, output)) {
        return await this.#removeCopy(running)
      }
      pass()
      return { base, end, hasAborted: output.hasAborted === true }
    })
  }

  #swapped (running: Running, swapped: Swapped | undefined, out: EffectSink): LogEvent {
    this.#copyNext(running, out)
    if (swapped === undefined) return 'none'
    this.swapped = swapped
    return 'swapped'
  }

  #done ({ isPartial, keys, bytesBefore, bytesAfter, left: { unreadable }, startedMs }: Running): RoundOutcome {
    const tookMs = this.#clock.monotonicMs() - startedMs
    return { state: 'done', isPartial, keys, bytesBefore, bytesAfter, unreadable, tookMs }
  }

  #end (running: Running, outcome: RoundOutcome, out: EffectSink): void {
    this.#log.jobs.start('clean-end', out, async (): Promise<RoundOutcome> => {
      await this.#release(running)
      if (outcome.state === 'full' && running.group !== undefined) {
        // The disk was full. Record the free space, so that compaction can retry early once there is more. Enough may
        // have been freed already, so record no more than the failed copy needs.
        const enoughBytes = freeBytesMin(running.round) + bytesOf(running.group.inputs)
        const freeBytes = Math.min(enoughBytes, await this.#files.freeBytes())
        const nowMs = this.#clock.monotonicMs()
        const retryAtMs = nowMs + Math.max(fullWaitMsMin, fullWaitFactor * (nowMs - running.startedMs))
        this.#full = { freeBytes, cleanTo: running.round.cleanTo, retryAtMs }
      }
      if (outcome.state !== 'done') return outcome
      // The log may have been reset meanwhile, and the new log must not be recorded as compacted.
      if (running.stop[0] === 1) return { state: 'stopped' }
      const { end, left: { purgeFrom, tombstones } } = running
      const { cleanEnd } = this.cleaned
      // If this round stopped short of where earlier ones got (`cleanEnd`), it has not seen the records in between.
      // Assume that they still include tombstones to purge.
      await this.#files.closed.saveCleaned(
        end >= cleanEnd ? { cleanEnd: end, purgeFrom, tombstones } : { purgeFrom: Math.min(purgeFrom, end) }
      )
      this.#full = undefined
      return outcome
    })
  }

  #ended (outcome: RoundOutcome): LogEvent {
    this.#running = undefined
    this.outcome = outcome
    if (outcome.state === 'damaged') this.#log.damage.note(outcome.damage)
    this.#onRound?.(outcome)
    return 'round-ended'
  }

  async #release (running: Running): Promise<void> {
    const { turn } = running
    running.turn = undefined
    await turn?.end()
    await this.#removeCopy(running)
  }

  /** Deletes an unused compacted copy. Errors are ignored, because the next copy or startup also deletes it. */
  async #removeCopy ({ group }: Running): Promise<undefined> {
    if (group === undefined) return
    await this.#disk.remove(copyPath(this.#files.directory, group.inputs[0]!.base)).catch(() => {})
  }
}

const bytesOf = (inputs: readonly Input[]): number => inputs.reduce((sum, { size }) => sum + size, 0)

const freeBytesMin = (round: Round): number => Math.max(round.freeBytesMin, cleanerSpace.freeBytesMin)

const failure = (error: unknown): RoundOutcome => isDiskFull(error) ? { state: 'full' } : { state: 'failed', error }

/** Runs compaction on the calling thread, without a throttle. This is for logs that are used outside a broker. */
function inlineCleaner ({ disk, clock }: LogOptions): Cleaner {
  return async stop =>
    new Cleaning(
      { memoryBytes: 32 << 20, bytesPerSecond: Infinity, seed: 0, stop },
      { disk, clock, sleep: async () => {} }
    )
}
