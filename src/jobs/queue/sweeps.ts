/** A sweep makes due jobs ready and runs schedules. Idle workers sweep; this module takes over while they are busy. */
import { programTimeout } from '../../base/host/program-time.ts'
import type { RingMQError } from '../../client/errors/error.ts'
import { warnOnce } from '../../client/warnings.ts'
import type { HeldJobs } from './held-jobs.ts'
import type { JobStorage } from '../storage/storage.ts'

/** The pause between checks for due jobs. It is far too short to make a scheduled run count as missed. */
const busyPauseMs = 500

/**
 * Warns if the periodic check for due jobs and schedules fails permanently, for example for lack of a MySQL permission.
 * No other call may reveal that. An outage needs no warning, because workers get its error when they ask for jobs.
 */
export function noteSweepFailure ({ code, message }: RingMQError): void {
  if (code === 'STORAGE_FAILED') warnOnce(`delayed jobs and schedules wait while sweeps fail: ${message}`, 'sweep')
}

/**
 * Keeps a topic's schedules running while a slow handler works on one of its jobs. Runs that come due meanwhile must be
 * processed on time, so that one which overlaps the job is skipped, and later ones do not count as missed.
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

  /** Schedules a sweep. The timer is unref'd, so that a program can exit even while it has a job reserved. */
  #sweepIn (ms: number): void {
    programTimeout(async () => await this.#sweep(), ms, false)
  }

  async #sweep (): Promise<void> {
    const topics = this.#stopping.aborted ? [] : this.#held.topics()
    if (topics.length === 0) this.#isRunning = false
    else this.#sweepIn(await this.#storage.sweep(topics).catch(noteSweepFailure) === 0 ? 0 : busyPauseMs)
  }
}
