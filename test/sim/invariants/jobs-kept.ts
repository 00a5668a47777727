/**
 * A job that was taken is there until somebody deletes it, and after that never again; it has a number that no other
 * job ever had.
 */
import type { JobDeleted, JobHeld, JobsEnded, JobsStored } from '../job-observations.ts'
import type { Invariant, Violate } from '../invariant.ts'

interface Known {
  isStored: boolean
  text: string | undefined
  /** Somebody has asked for its end. */
  mayBeDeleted: boolean
  /** With which token it was, as its worker was told. */
  deletedBy: number | undefined
  /** When it was told. */
  deletedMs: number
}

export class JobsKept implements Invariant {
  readonly #violate: Violate
  readonly #jobs = new Map<string, Map<number, Known>>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  jobsStored ({ place, ids }: JobsStored): void {
    for (const id of ids) {
      const job = this.#job(place, id)
      if (job.isStored) return this.#violate('JobsKept', `${place}: two jobs have the number ${id}`)
      job.isStored = true
    }
  }

  jobHeld ({ place, id, text, requestedMs, token, worker }: JobHeld): void {
    const job = this.#job(place, id)
    if (job.text !== undefined && job.text !== text) {
      return this.#violate(
        'JobsKept',
        `${place}: job ${id} was ${job.text.split(' ')[0]}, and is ${text.split(' ')[0]}`
      )
    }
    job.text = text
    if (job.deletedBy !== undefined && job.deletedMs < requestedMs) {
      this.#violate('JobsKept', `${place}: ${worker} got job ${id} with token ${token}, which was deleted`)
    }
  }

  jobDeleted ({ place, id, token, isDone, atMs }: JobDeleted): void {
    const job = this.#job(place, id)
    if (isDone !== false) job.mayBeDeleted = true
    if (isDone !== true) return
    if (job.deletedBy !== undefined && job.deletedBy !== token) {
      return this.#violate(
        'JobsKept',
        `${place}: job ${id} was deleted with token ${job.deletedBy}, and with token ${token}`
      )
    }
    job.deletedBy = token
    job.deletedMs = Math.min(job.deletedMs, atMs)
  }

  jobsEnded ({ place }: JobsEnded): void {
    for (const [id, { isStored, mayBeDeleted }] of this.#jobs.get(place) ?? []) {
      if (isStored && !mayBeDeleted) return this.#violate('JobsKept', `${place}: job ${id} is gone`)
    }
  }

  #job (place: string, id: number): Known {
    let jobs = this.#jobs.get(place)
    if (jobs === undefined) this.#jobs.set(place, jobs = new Map())
    let job = jobs.get(id)
    if (job === undefined) {
      jobs.set(
        id,
        job = { isStored: false, text: undefined, mayBeDeleted: false, deletedBy: undefined, deletedMs: Infinity }
      )
    }
    return job
  }
}
