/**
 * Asks for a task's next jobs together with the outcomes of its last ones, so that a job costs one round trip and one
 * sync. The workers that are freed at the same moment share a claim.
 *
 * Such a claim never waits, and proves nothing if it is short. A worker that gets no job from it waits in the usual
 * way, which also reports any error.
 */
import { realTimers } from '../../base/host/real-timers.ts'
import type { Job } from '../job.ts'
import type { QueueCore } from './queue-core.ts'
import { reads } from './relations.ts'
import type { Outcome } from '../storage/storage.ts'
import { TurnBatch } from './turn-batch.ts'

interface Ended {
  readonly job: Job
  readonly outcome: Outcome
}

export class NextJobs {
  readonly #core: QueueCore
  readonly #topics: readonly string[]
  /** It is flushed before the storage's own batch of outcomes, which waits for the end of the event loop turn. */
  readonly #batch = new TurnBatch((ended: Ended[]) => this.#claim(ended), realTimers.nextTick)

  constructor (core: QueueCore, topic: string) {
    this.#core = core
    this.#topics = [topic]
  }

  /**
   * Call it just after the storage has got the job's outcome. The promise never rejects.
   * @returns undefined if asking would gain nothing
   */
  ask (job: Job, outcome: Outcome): Promise<Job | undefined> | undefined {
    const { storage, workers } = this.#core
    if (storage.claimsWithOutcomes !== true || workers.isDrained(job.topic)) return undefined
    return this.#batch.add({ job, outcome })
  }

  /** Gives a job back if this queue is just cancelling it, or pausing or limiting its tube, as a listener may. */
  async unlessAffected (job: Job | undefined): Promise<Job | undefined> {
    const calls = job && this.#core.endOf(reads.start(job))
    if (calls === undefined) return job
    await Promise.all([this.#core.releaseJob(job!), calls])
    return undefined
  }

  async #claim (ended: readonly Ended[]): Promise<Job[]> {
    const last = ended.at(-1)!
    // Among several jobs that start together, no order can be seen. A lone worker gets the job that is really next.
    const after = { id: last.job.id, mustFollow: ended.length === 1 && mayMakeReady(last) }
    try {
      return await this.#core.call(() => this.#core.workers.claim(this.#topics, ended.length, undefined, after))
    } catch {
      return []
    }
  }
}

/** Whether the outcome may make a job ready at once: the same job, its parent, or one that replaces it. */
const mayMakeReady = ({ job, outcome }: Ended): boolean =>
  (outcome.to === 'ready' && (outcome.delayMs ?? 0) === 0) || (job.parent ?? job.debounceId) !== undefined
