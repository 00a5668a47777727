/** Background sweeps. Waiting workers sweep before each claim, so this module sweeps while they are busy. */
import type { RingMQError } from '../../client/errors/error.ts'
import { warnOnce } from '../../client/warnings.ts'
import type { HeldJobs } from './held-jobs.ts'
import type { JobStorage } from '../storage/storage.ts'

/** The pause is well below the shortest window of a schedule, so that no tick counts as missed. */
const busyPauseMs = 500

/**
 * An outage needs no warning, because it also fails the claims, which report it to their workers. A lasting failure may
 * concern only sweeps, as when a MySQL user lacks the rights for the table of schedules.
 */
export function noteSweepFailure ({ code, message }: RingMQError): void {
  if (code === 'STORAGE_FAILED') warnOnce(`delayed jobs and schedules wait while sweeps fail: ${message}`, 'sweep')
}

/**
 * Sweeps the topics of the jobs that a queue holds. Otherwise their schedules would stand still behind a slow handler:
 * a tick during a run would not be dropped as an overlap, and a later one would count as missed.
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

  /** Sweeps from now on, until no job is held. */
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
