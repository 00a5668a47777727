/** While a tube has a job with an idempotency key, no second one is put; and none is left out for one that is gone. */
import type { JobDeleted, JobsEnded, OwnJobStored } from '../job-observations.ts'
import type { Invariant, Violate } from '../invariant.ts'

interface Deleted {
  /** When somebody first asked for it. */
  requestedMs: number
  /** When its worker was told that it is done. */
  doneMs: number
}

export class OneOfEachId implements Invariant {
  readonly #violate: Violate
  readonly #stored = new Map<string, OwnJobStored[]>()
  readonly #deleted = new Map<string, Deleted>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  ownJobStored (stored: OwnJobStored): void {
    const { place } = stored
    const all = this.#stored.get(place)
    if (all === undefined) this.#stored.set(place, [stored])
    else all.push(stored)
  }

  jobDeleted ({ place, id, isDone, requestedMs, atMs }: JobDeleted): void {
    const deleted = this.#of(place, id)
    deleted.requestedMs = Math.min(deleted.requestedMs, requestedMs)
    if (isDone === true) deleted.doneMs = Math.min(deleted.doneMs, atMs)
  }

  /** Only now is it known of each job when somebody asked for its end. */
  jobsEnded ({ place }: JobsEnded): void {
    for (const [ownId, jobs] of Map.groupBy(this.#stored.get(place) ?? [], ({ ownId }) => ownId)) {
      for (const job of jobs) {
        if (job.isKnown) {
          if (this.#of(place, job.id).doneMs < job.requestedMs) {
            return this.#violate(
              'OneOfEachId',
              `${place}: no job ${ownId} was put because of ${job.id}, which was deleted before`
            )
          }
          continue
        }
        const other = jobs.find(({ id, atMs }) =>
          id !== job.id && atMs < job.requestedMs && this.#of(place, id).requestedMs > job.atMs
        )
        if (other !== undefined) {
          return this.#violate('OneOfEachId', `${place}: job ${job.id} was put as ${ownId} while there was ${other.id}`)
        }
      }
    }
  }

  #of (place: string, id: number): Deleted {
    const key = `${place} ${id}`
    let deleted = this.#deleted.get(key)
    if (deleted === undefined) this.#deleted.set(key, deleted = { requestedMs: Infinity, doneMs: Infinity })
    return deleted
  }
}
