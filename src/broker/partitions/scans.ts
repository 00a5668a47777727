/**
 * Runs the segment scans of one reactor thread: those of recovery, and the slow scrub of closed segments that finds
 * damage while there may still be a backup. Large scans run on other threads; see shared-scans.ts.
 */
import type { Logger } from '../../base/logging/logger.ts'
import type { Disk } from '../../disk/disk.ts'
import type { Log } from '../../log/log.ts'
import { scanFile, type Scan } from '../../log/recovery/scan.ts'
import { Scrubber } from '../../log/recovery/scrub.ts'

/** Smaller scans run on this thread, because they take less time than handing them over. */
const offloadBytesMin = 4 << 20
/** The background check for damage reads 8 MiB at this interval, which is under 1 MB/s for the whole broker. */
const scrubStepMs = 10_000

interface Scrubbed {
  readonly name: string
  readonly log: Log
  readonly scrubber: Scrubber
}

export class Scans {
  readonly #disk: Disk
  readonly #offload: Scan | undefined
  readonly #logger: Logger
  readonly #onDamage: () => void
  /** The queue of logs whose closed segments are checked for damage in the background. */
  readonly #scrubbed: Scrubbed[] = []
  readonly #endRounds: () => void
  #stepping: Promise<void> | undefined
  /** Tokens that pace the checks for damage. Each tick adds the fraction of the broker's log bytes on this thread. */
  #earned = 0

  /**
   * @param offload  runs a scan on another thread; undefined if there is none
   * @param share returns the fraction of the broker's log bytes on this thread, which paces its checks for damage
   * @param every    calls back every `periodMs`, until the returned function is called
   */
  constructor (
    options: {
      disk: Disk
      offload: Scan | undefined
      share: () => number
      every: (periodMs: number, callback: () => void) => () => void
      logger: Logger
      onDamage: () => void
    }
  ) {
    this.#disk = options.disk
    this.#offload = options.offload
    this.#logger = options.logger
    this.#onDamage = options.onDamage
    this.#endRounds = options.every(scrubStepMs, () => {
      this.#earned += options.share()
      if (this.#earned < 1) return
      this.#earned--
      this.#stepping ??= this.#step()
        .catch((error: unknown) => this.#logger.warn({ error }, 'cannot verify a closed segment'))
        .finally(() => {
          this.#stepping = undefined
        })
    })
  }

  readonly scan: Scan = async request => {
    const bytes = Math.min(request.toPosition, request.stopPosition ?? Infinity) - request.fromPosition
    if (this.#offload === undefined || bytes < offloadBytesMin) return await scanFile(this.#disk, request)
    // On failure, scan again on this thread: recovery needs the error's code, which is lost between threads.
    return await this.#offload(request).catch(async () => await scanFile(this.#disk, request))
  }

  /** Adds a log whose closed segments are checked for damage, over and over, until {@link remove} is called. */
  add (name: string, log: Log): void {
    this.#scrubbed.push({ name, log, scrubber: new Scrubber() })
  }

  remove (log: Log): void {
    const at = this.#scrubbed.findIndex(one => one.log === log)
    if (at >= 0) this.#scrubbed.splice(at, 1)
  }

  async close (): Promise<void> {
    this.#endRounds()
    await this.#stepping
  }

  /** Checks the next range of the first log in the queue. A log that is fully checked moves to the back. */
  async #step (): Promise<void> {
    for (let left = this.#scrubbed.length; left > 0; left--) {
      const first = this.#scrubbed[0]
      if (first === undefined) return
      const request = first.scrubber.next(first.log)
      if (request === undefined) {
        this.#scrubbed.push(this.#scrubbed.shift()!)
        continue
      }
      const result = await this.scan(request).catch((error: unknown) => {
        if (!first.scrubber.isStale) throw error
      })
      const damage = result === undefined ? undefined : first.scrubber.done(request, result)
      // Retention may have removed the segment meanwhile, in which case the damage is not real.
      if (damage === undefined || !first.log.segments.some(segment => segment.base === damage.segmentBase)) return
      this.#onDamage()
      this.#logger.error(
        { partition: first.name, ...damage },
        'a closed segment is damaged on disk; restore it from a backup'
      )
      return
    }
  }
}
