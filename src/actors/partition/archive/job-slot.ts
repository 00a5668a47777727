/** Runs one kind of a partition's jobs on the archive: one at a time, and with a growing pause after failures. */
import type {
  ArchiveFailure,
  ArchiveJob,
  ArchiveRequests,
  ArchiveResults,
  RunArchiveJob
} from '../../../storage/tiering/requests.ts'
import type { Message } from '../../../base/effect.ts'
import type { Outbox } from '../../../runtime/actor.ts'

export interface ArchiveDone extends Message {
  readonly kind: 'archive-done'
  /** Continues the work inside the actor. */
  readonly resume: (out: Outbox, now: number) => void
}

/** The pause before a failed upload is repeated. */
export const retryBackoff = { pauseMsMin: 1000, pauseMsMax: 30_000 } // shorter in simulations

export class JobSlot<Job extends ArchiveJob> {
  state: 'free' | 'running' | 'pausing' = 'free'
  /** Why the last job has failed, if it has. */
  failure: ArchiveFailure | undefined
  readonly #job: Job
  readonly #run: RunArchiveJob
  #pauseMs = 0

  constructor (job: Job, run: RunArchiveJob) {
    this.#job = job
    this.#run = run
  }

  /** Forgets a failure, because the job is no longer needed. */
  rest (): void {
    this.failure = undefined
  }

  start (
    request: ArchiveRequests[Job],
    out: Outbox,
    succeeded: (result: ArchiveResults[Job], out: Outbox, now: number) => void
  ): void {
    this.state = 'running'
    out.effect({
      run: post => {
        this.#run(this.#job, request).then(({ result, failure }) => {
          const resume: ArchiveDone['resume'] = (out, now) => {
            this.#ended(failure, out)
            if (failure === undefined) succeeded(result, out, now)
          }
          post<ArchiveDone>({ kind: 'archive-done', resume })
        })
      }
    })
  }

  #ended (failure: ArchiveFailure | undefined, out: Outbox): void {
    const { pauseMsMin, pauseMsMax } = retryBackoff
    this.#pauseMs = this.failure === undefined ? pauseMsMin : Math.min(2 * this.#pauseMs, pauseMsMax)
    this.failure = failure
    this.state = failure === undefined ? 'free' : 'pausing'
    if (failure === undefined) return
    const resume = (): void => {
      this.state = 'free'
    }
    out.timer<ArchiveDone>(this.#pauseMs, { kind: 'archive-done', resume })
  }
}
