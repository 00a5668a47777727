/** Limits how many disk operations of one kind, such as syncs or reads, are in flight. The others wait in order. */
import type { Cohort, OpenOperations } from './open-operations.ts'
import { assert } from '../../base/assert.ts'

export interface IoJob {
  /** Whether the operation may take long even on a healthy disk, so that its age means nothing. */
  readonly isLong?: boolean
  /** Whether the operation starts even if no slot is free. */
  readonly isUrgent?: boolean
  /** Starts the operation. Its completion must pass `cohort` to {@link IoQuota.release}. */
  start(cohort: Cohort | undefined): void
}

export class IoQuota {
  readonly #operations: OpenOperations | undefined
  readonly #slots: number
  #runningMax: number
  #running = 0
  /** A FIFO queue that starts at `#head`. The array is compacted when it is empty or half consumed. */
  #waiting: IoJob[] = []
  #head = 0

  constructor (slots: number, operations?: OpenOperations) {
    assert(slots >= 1, 'a quota needs a slot')
    this.#slots = this.#runningMax = slots
    this.#operations = operations
  }

  get waiting (): number {
    return this.#waiting.length - this.#head
  }

  /** Admits this many operations for each slot from now on. */
  scale (factor: number): void {
    this.#runningMax = factor * this.#slots
    this.#admit()
  }

  run (job: IoJob): void {
    if (this.#running < this.#runningMax || job.isUrgent === true) this.#start(job)
    else this.#waiting.push(job)
  }

  release (cohort?: Cohort): void {
    if (cohort !== undefined) cohort.count--
    this.#running--
    this.#admit()
  }

  #admit (): void {
    while (this.#running < this.#runningMax && this.waiting > 0) this.#startNext()
  }

  #startNext (): void {
    const next = this.#waiting[this.#head++]!
    if (this.#head === this.#waiting.length) {
      this.#waiting = []
      this.#head = 0
    } else if (this.#head > 1024 && this.#head * 2 > this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#head)
      this.#head = 0
    }
    this.#start(next)
  }

  #start (job: IoJob): void {
    this.#running++
    job.start(job.isLong === true ? undefined : this.#operations?.begin())
  }
}
