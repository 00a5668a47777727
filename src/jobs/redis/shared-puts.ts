/**
 * Lets the small puts of one event loop turn share a script, and so its receipt. A put waits for the turn's end only
 * while another is in flight, and joins only puts that could not fail without it.
 */
import { TurnBatch } from '../queue/turn-batch.ts'
import type { NewJob } from '../storage/storage.ts'
import type { AddedJob } from '../storage/storage-control.ts'

const bodyBytesMax = 4096

export class SharedPuts {
  readonly #put: (jobs: readonly NewJob[]) => Promise<AddedJob[]>
  readonly #batch = new TurnBatch((jobs: NewJob[]) => this.#send(jobs))
  /** The topic of the waiting puts. A user may lack the rights for another, or its node may be down. */
  #topic: string | undefined
  #inFlight = 0

  constructor (put: (jobs: readonly NewJob[]) => Promise<AddedJob[]>) {
    this.#put = put
  }

  async add (jobs: readonly NewJob[]): Promise<AddedJob[]> {
    const job = jobs[0]!
    const mayJoin = this.#inFlight > 0 && jobs.length === 1 && job.body.length <= bodyBytesMax &&
      (job.uniqueId ?? job.debounceId) === undefined
    if (!mayJoin || job.topic !== this.#topic) this.flush()
    this.#topic = job.topic
    return mayJoin ? [await this.#batch.add(job)] : await this.#send(jobs)
  }

  /** Call it before a request that must not overtake earlier puts. */
  flush (): void {
    this.#batch.flush()
  }

  async #send (jobs: readonly NewJob[]): Promise<AddedJob[]> {
    this.#inFlight++
    try {
      return await this.#put(jobs)
    } finally {
      this.#inFlight--
    }
  }
}
