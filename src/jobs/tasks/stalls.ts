/** Judges the stalled jobs of a task. isolation.ts says how they run. */
import { BoundedMap } from '../../base/collections/bounded.ts'
import { stallErrors } from '../../protocol/domain/job-stalls.ts'
import type { Job } from '../job.ts'
import type { Suspicion } from './isolation.ts'

const clearedMax = 10_000
/** A first stall is usually that of a killed worker, which says nothing about the job. */
const suspectCrashesMin = 2
/**
 * A job on its last chance is reserved before it can run alone, so another job's crash can hit it. Such a stall buries
 * nothing. The bound is for a job that ends the process before its handler starts.
 */
const unstartedStallsMax = 5
const stallTexts: readonly string[] = Object.values(stallErrors)

export class Stalls {
  readonly #crashesMax: number
  readonly #spareStalls: number
  /** The crashes of the jobs that this task has started, by id. Had one crashed the process, it would not be here. */
  readonly #cleared = new BoundedMap<number, number>(clearedMax)

  constructor (crashRetries: number, marksStarts: boolean) {
    // Unless the program forbids any repeat, a job is buried only for a crash that it had alone.
    this.#crashesMax = crashRetries === 0 ? 0 : Math.max(crashRetries, suspectCrashesMin)
    this.#spareStalls = marksStarts && crashRetries > 0 ? unstartedStallsMax : 0
  }

  /** Some storages count a crash only as an attempt, so the attempts are bounded by both limits together. */
  areTooMany ({ attempts, crashes = 0, lastError }: Job, retries: number): boolean {
    const spare = lastError === stallErrors.started ? 0 : this.#spareStalls
    return crashes > this.#crashesMax + spare || attempts - 1 - crashes > retries + this.#crashesMax
  }

  /** Returns undefined unless the job's latest run has stalled, as far as this task can tell. */
  suspicionOf ({ id, crashes = 0, lastError = stallErrors.expired }: Job): Suspicion | undefined {
    if (crashes === 0 || this.#cleared.get(id) === crashes) return undefined
    if (!stallTexts.includes(lastError)) return undefined
    return crashes >= this.#crashesMax ? 'last' : crashes >= suspectCrashesMin ? 'suspect' : 'stalled'
  }

  /** Ends the suspicion of a job that is about to start, whatever its outcome will be. Returns whether it had one. */
  clear (job: Job): boolean {
    if (this.suspicionOf(job) === undefined) return false
    this.#cleared.set(job.id, job.crashes!)
    return true
  }

  /** A buried job counts its crashes from 0 again if it is kicked. */
  forget ({ id }: Job): void {
    this.#cleared.delete(id)
  }
}
