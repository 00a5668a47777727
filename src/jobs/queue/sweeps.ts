/** A sweep makes due jobs ready and runs schedules. Idle workers do that; this module does it while they are busy. */
import type { RingMQError } from '../../client/errors/error.ts'
import { warnOnce } from '../../client/warnings.ts'
import type { HeldJobs } from './held-jobs.ts'
import type { JobStorage } from '../storage/storage.ts'

/** The pause between sweeps. It is well below the shortest delay after which a scheduled run counts as missed. */
const busyPauseMs = 500

/**
 * Warns if a sweep fails permanently, as when a MySQL user lacks the rights for the table of schedules, because no
 * other call may show that. An outage needs no warning: workers get the error when they ask for jobs.
 */
export function noteSweepFailure ({ code, message }: RingMQError): void {
  if (code === 'STORAGE_FAILED') warnOnce(`delayed jobs and schedules wait while sweeps fail: ${message}`, 'sweep')
}

/**
 * Sweeps the topics of a queue's reserved jobs, so that their schedules advance during a slow handler. Otherwise a run
 * that comes due meanwhile would not be skipped as an overlap, and a later one would count as missed.
 */
export class BusySweeps {
  readonly #storage: JobStorage
  readonly #held: HeldJobs
  readonly #stopping: AbortSignal
  readonly #isNeeded: boolean
  #isRunning = false

  constructor (storage: JobStorage, held: HeldJobs, stopping: AbortSignal) {
    this.#storage = storage
    this.#held = held
    this.#stopping = stopping
    this.#isNeeded = storage.setSchedule !== undefined && storage.canWait !== true
  }

  /** Starts periodic sweeps, which continue until the queue has no reserved job. */
  start (): void {
    if (this.#isRunning || !this.#isNeeded) return
    this.#isRunning = true
    this.#sweepIn(busyPauseMs)
  }

  /** The timer does not keep the process alive, because a program may exit with a job that it has reserved. */
  #sweepIn (ms: number): void {
    setTimeout(async () => await this.#sweep(), ms).unref()
  }

  async #sweep (): Promise<void> {
    const topics = this.#stopping.aborted ? [] : this.#held.topics()
    if (topics.length === 0) this.#isRunning = false
    else this.#sweepIn(await this.#storage.sweep(topics).catch(noteSweepFailure) === 0 ? 0 : busyPauseMs)
  }
}
