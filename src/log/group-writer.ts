/**
 * Performs a log's group writes, one at a time. A group is the unwritten batches of one segment, and is written on this
 * thread or in libuv's pool.
 *
 * The completion message is one reused object, so a group write allocates no closure.
 */
import type { Clock } from '../base/clock.ts'
import type { Post } from '../base/effect.ts'
import type { Offset } from '../base/domain/ids.ts'
import type { Appender } from './appender.ts'
import type { LogPoint } from './checkpoint.ts'
import type { LogConfig } from './log-config.ts'
import type { LogWritten } from './log-message.ts'
import type { Segment } from './segment.ts'

/** A synced write of up to this size that extends the file also preallocates zeros after its data. */
const smallGroupBytes = 65536
const preallocateBytesMin = 65536
const zeros = new Uint8Array(1 << 20)
/**
 * A write on this thread counts as slow above `slowWriteMs`, although the thread may merely have been descheduled. When
 * slow writes exceed `slowTotalMsMax` within a second, writes move to libuv's pool for a second.
 */
const slowWriteMs = 5
const slowTotalMsMax = 50
const slowWindowMs = 1000

/** Reports each group write for metrics: its size, its duration, and whether it was synced. */
export type OnGroup = (bytes: number, tookMs: number, synced: boolean) => void

export class GroupWriter {
  readonly #appender: Appender
  readonly #clock: Clock
  readonly #onGroup: OnGroup
  #startMs = 0
  readonly #message: LogWritten = { kind: 'log-written', error: undefined }
  #post: Post | undefined
  #preallocateBytes = preallocateBytesMin
  #slowUntilMs = 0
  #slowSinceMs = -Infinity
  #slowTotalMs = 0
  #inFlight = false
  /** Resolves {@link settled} when the write in flight completes. */
  #settled: (() => void) | undefined
  /** The end of the written log once the current write completes. */
  end: LogPoint
  bytes = 0
  /** Whether the group, and everything before it, is on disk when the write completes. */
  synced = false

  constructor (appender: Appender, clock: Clock, end: LogPoint, onGroup: OnGroup) {
    this.#appender = appender
    this.#clock = clock
    this.#onGroup = onGroup
    this.end = end
  }

  /**
   * Writes the unwritten batches of `segment`, then posts one 'log-written'. With `sync`, it posts only when they are
   * on disk.
   */
  write (segment: Segment, sync: boolean, config: LogConfig, logEndOffset: Offset, post: Post): void {
    this.#post = post
    const position = this.#appender.unwrittenPosition
    const parts = this.#appender.takeGroup()
    const { groupEndOffset, groupEndPosition } = this.#appender
    this.end = {
      offset: groupEndOffset < 0 ? logEndOffset : groupEndOffset as Offset,
      segmentBase: segment.base,
      segmentSize: groupEndPosition
    }
    this.bytes = groupEndPosition - position
    this.synced = sync
    const startMs = this.#startMs = this.#clock.monotonicMs()
    if (sync) {
      const isLast = groupEndPosition === segment.size
      if (isLast && this.bytes <= smallGroupBytes && groupEndPosition > segment.preallocatedEnd) {
        this.#addZeros(segment, parts, config)
      }
      this.#inFlight = true
      segment.file!.write(parts, position, true, this.#onWritten)
      return
    }
    if (startMs < this.#slowUntilMs) {
      this.#inFlight = true
      segment.file!.write(parts, position, false, this.#onWritten)
      return
    }
    try {
      segment.file!.writeNow(parts, position)
    } catch (error) {
      this.#message.error = error
    }
    const endMs = this.#clock.monotonicMs()
    this.#onGroup(this.bytes, endMs - startMs, false)
    if (endMs - startMs > slowWriteMs) this.#noteSlow(endMs, endMs - startMs)
    post(this.#message)
  }

  /** Returns and clears the error of the last write; undefined if it succeeded. */
  takeError (): unknown {
    const { error } = this.#message
    this.#message.error = undefined
    return error
  }

  /** Resolves when no write is in flight. */
  async settled (): Promise<void> {
    if (this.#inFlight) {
      await new Promise<void>(resolve => {
        this.#settled = resolve
      })
    }
  }

  /** Resets the preallocation size for a new segment. */
  rolled (): void {
    this.#preallocateBytes = preallocateBytesMin
  }

  readonly #onWritten = (error: Error | undefined): void => {
    this.#inFlight = false
    this.#onGroup(this.bytes, this.#clock.monotonicMs() - this.#startMs, this.synced)
    this.#message.error = error
    this.#post!(this.#message)
    this.#settled?.()
  }

  #noteSlow (nowMs: number, tookMs: number): void {
    if (nowMs - this.#slowSinceMs > slowWindowMs) {
      this.#slowSinceMs = nowMs
      this.#slowTotalMs = 0
    }
    this.#slowTotalMs += tookMs
    if (this.#slowTotalMs > slowTotalMsMax) this.#slowUntilMs = nowMs + slowWindowMs
  }

  /**
   * Adds zeros to a small group that extends the file. The following writes then change no file metadata, which halves
   * their sync time. The preallocation doubles each time, up to 1 MiB.
   */
  #addZeros (segment: Segment, parts: Uint8Array[], config: LogConfig): void {
    const bytes = Math.min(this.#preallocateBytes, config.segmentBytesMax - segment.size)
    if (bytes <= 0) return
    parts.push(zeros.subarray(0, bytes))
    segment.preallocatedEnd = segment.size + bytes
    this.#preallocateBytes = Math.min(this.#preallocateBytes * 2, zeros.length)
  }
}
