/**
 * Runs the segment scans of one reactor thread: those of recovery, and the slow scrub of closed segments that finds
 * damage while other copies still exist. Large scans run on other threads; see shared-scans.ts.
 */
import type { Logger } from '../../base/logging/logger.ts'
import { type Disk, isMissing } from '../disk/disk.ts'
import type { Log } from '../log/log.ts'
import { scanFile, type Scan, type ScanRequest } from '../log/recovery/scan.ts'
import { Scrubber, type ScrubProgress } from '../log/recovery/scrub.ts'
import { MemoryBudget } from '../../runtime/memory-budget.ts'

/** Smaller scans run on this thread, because they take less time than handing them over. */
const offloadBytesMin = 4 << 20
/** The check for damage pauses unless the broker can spare this much. */
const scrubMemoryBytes = 48 << 20
export const scrubTiming = { stepMs: 10_000 } // shorter in simulations
/** The background check for damage reads all closed segments in this time, within the two rates below. */
const passMs = 24 * 3600 * 1000
/** What the whole broker reads for it in one interval: from under 1 MB/s to about 50 MB/s. */
const scrubBytesMin = 8 << 20
const scrubBytesMax = 512 << 20
/** A read counts as at least this large, which bounds the number of reads of small segments. */
const readBytesMin = 1 << 20

interface Scrubbed {
  readonly name: string
  readonly log: Log
  readonly scrubber: Scrubber
  /** The date at which the log went to the back of the queue. */
  queuedMs: number
}

/** It moves to another thread with its log. If each move began the check anew, the log's end might never be read. */
export interface MovedScrub extends Pick<Scrubbed, 'queuedMs'> {
  readonly progress: ScrubProgress
}

export class Scans {
  readonly #disk: Disk
  readonly #offload: Scan | undefined
  readonly #memory: MemoryBudget
  readonly #logger: Logger
  readonly #wallMs: () => number
  /** The queue of logs whose closed segments are checked for damage in the background. */
  readonly #scrubbed = new Map<Log, Scrubbed>()
  readonly #endRounds: () => void
  #stepping: Promise<void> | undefined
  /** The bytes that the check may still read. It is negative after a read that was larger. */
  #earned = 0
  /** The number of logs when the check last chose where to begin. */
  #soughtAmong = 0

  /**
   * @param offload  runs a scan on another thread; undefined if there is none
   * @param share returns the fraction of the broker's log bytes on this thread, which throttles its damage checks
   * @param every    calls back every `periodMs`, until the returned function is called
   */
  constructor (
    options: {
      disk: Disk
      offload: Scan | undefined
      memory?: MemoryBudget
      share: () => number
      wallMs: () => number
      every: (periodMs: number, callback: () => void) => () => void
      logger: Logger
    }
  ) {
    this.#disk = options.disk
    this.#offload = options.offload
    this.#memory = options.memory ?? new MemoryBudget()
    this.#logger = options.logger
    this.#wallMs = options.wallMs
    this.#endRounds = options.every(scrubTiming.stepMs, () => {
      if (this.#memory.usableBytes < scrubMemoryBytes) return
      this.#stepping ??= this.#scrub(options.share(), options.wallMs())
        .catch((error: unknown) => this.#logger.warn({ error }, 'cannot verify a closed segment'))
        .finally(() => {
          this.#stepping = undefined
        })
    })
  }

  readonly scan: Scan = async request => {
    // Another thread and its garbage take up to 50 MiB.
    if (this.#offload === undefined || bytesOf(request) < offloadBytesMin || this.#memory.isShort) {
      return await scanFile(this.#disk, request)
    }
    // On failure, scan again on this thread: recovery needs the error's code, which is lost between threads.
    return await this.#offload(request).catch(async () => await scanFile(this.#disk, request))
  }

  /** Adds a log whose closed segments are checked for damage, over and over, until {@link remove} is called. */
  add (name: string, log: Log, moved?: MovedScrub): void {
    const scrubber = new Scrubber()
    this.#scrubbed.set(log, { name, log, scrubber, queuedMs: moved?.queuedMs ?? this.#wallMs() })
    if (moved === undefined) return
    scrubber.resume(log, moved.progress)
    // The log knows where to go on, so it is no reason to seek.
    this.#soughtAmong = Math.min(this.#soughtAmong + 1, this.#scrubbed.size)
  }

  exportState (log: Log): MovedScrub | undefined {
    const scrubbed = this.#scrubbed.get(log)
    return scrubbed && { queuedMs: scrubbed.queuedMs, progress: scrubbed.scrubber.progress }
  }

  remove (log: Log): void {
    this.#scrubbed.delete(log)
  }

  async close (): Promise<void> {
    this.#endRounds()
    this.#scrubbed.clear()
    await this.#stepping
  }

  /** Reads one interval's bytes, but no log twice. A log that is fully checked moves to the back of the queue. */
  async #scrub (share: number, wallMs: number): Promise<void> {
    const storedBytes = this.#scrubbed.keys().reduce((sum, log) => sum + closedBytes(log), 0)
    if (storedBytes === 0) return
    // The first interval may end while most logs are still opening.
    if (this.#scrubbed.size > 2 * this.#soughtAmong) this.#seek(storedBytes * (wallMs % passMs) / passMs)
    const dueBytes = Math.max(scrubBytesMin * share, storedBytes * scrubTiming.stepMs / passMs)
    this.#earned = Math.min(0, this.#earned) + Math.min(dueBytes, scrubBytesMax * share)
    for (const scrubbed of [...this.#scrubbed.values()].sort((a, b) => a.queuedMs - b.queuedMs)) {
      while (this.#earned > 0 && this.#scrubbed.has(scrubbed.log) && await this.#step(scrubbed));
      if (this.#earned <= 0) return
      this.#moveBack(scrubbed)
    }
  }

  /**
   * Begins as far into the data as the day has advanced. A restarted broker thus continues about where it was, without
   * having stored that.
   */
  #seek (bytes: number): void {
    this.#soughtAmong = this.#scrubbed.size
    const sorted = [...this.#scrubbed.values()].sort((a, b) => a.name < b.name ? -1 : 1)
    for (const scrubbed of sorted) this.#moveBack(scrubbed)
    for (const scrubbed of sorted) {
      if (bytes < closedBytes(scrubbed.log)) return scrubbed.scrubber.seek(scrubbed.log, bytes)
      bytes -= closedBytes(scrubbed.log)
      this.#moveBack(scrubbed)
    }
  }

  #moveBack (scrubbed: Scrubbed): void {
    scrubbed.queuedMs = this.#wallMs()
    if (this.#scrubbed.delete(scrubbed.log)) this.#scrubbed.set(scrubbed.log, scrubbed)
  }

  /** Checks the next range of a log. Returns false if the log is fully checked. */
  async #step ({ name, log, scrubber }: Scrubbed): Promise<boolean> {
    const request = scrubber.next(log)
    if (request === undefined) return false
    this.#earned -= Math.max(readBytesMin, bytesOf(request))
    const result = await this.scan(request).catch((error: unknown) => {
      // Retention or compaction may have just removed the file.
      if (!isMissing(error)) this.#logger.warn({ partition: name, error }, 'cannot verify a closed segment')
      return undefined
    })
    const damage = scrubber.done(request, result)
    // An unreadable block may lie anywhere in the range, and a failed read may succeed the next time.
    if (damage !== undefined && result === undefined) log.damage.suspect(damage.offset, bytesOf(request))
    else if (damage !== undefined) log.damage.note(damage, true)
    return true
  }
}

const closedBytes = (log: Log): number => log.segments.reduce((sum, { size }) => sum + size, -log.segments.at(-1)!.size)

const bytesOf = ({ fromPosition, toPosition, stopPosition = Infinity }: ScanRequest): number =>
  Math.min(toPosition, stopPosition) - fromPosition
