/**
 * What clients know of their jobs, and what must hold.
 *
 * | check | what it allows |
 * |---|---|
 * | a stored job comes to a worker, until one has asked for its end | a `put` without an answer may be stored or not |
 * | one worker has a job at a time | another one may get it when its time to run is over, counted from the question that brought it, or when its worker's connection has ended |
 * | a job is deleted once, and nobody gets it after that | a `delete` without an answer may have had its effect: the job comes again, or never |
 *
 * A job is known by its number, which is in its body. Each `put` has a number of its own.
 */

/** A worker's reservation. */
export interface Hold {
  /** Nobody else may get the job before that. */
  readonly untilMs: number
  /** Whether the worker's connection is open, and its broker alive. */
  readonly isAlive: () => boolean
}

interface Job {
  /** As the answer to its `put` said; 0: that is not known. */
  id: number
  /** With which it came to workers; 0: it did not. */
  seenId: number
  hold: Hold | undefined
  end: 'none' | 'asked for' | 'told'
}

const examplesMax = 5

export class JobHistory {
  readonly #jobs: Job[] = []
  readonly #problems = new Map<string, string[]>()
  stored = 0

  /** A job is about to be put. @returns its number */
  put (): number {
    return this.#jobs.push({ id: 0, seenId: 0, hold: undefined, end: 'none' }) - 1
  }

  /** It is stored, with this id. */
  told (number: number, id: number): void {
    this.stored++
    this.#jobs[number]!.id = id
    this.#knows(number)
  }

  /** A worker got a job. */
  reserved (number: number, id: number, hold: Hold): void {
    const job = this.#jobs[number]
    if (job === undefined) return this.wrong('never put', `${number}, id ${id}`)
    if (job.seenId !== 0 && job.seenId !== id) {
      this.wrong('stored twice by one put', `${number}, ids ${job.seenId} and ${id}`)
    }
    job.seenId = id
    this.#knows(number)
    const leftMs = (job.hold?.untilMs ?? 0) - performance.now()
    if (leftMs > 0 && job.hold!.isAlive()) {
      this.wrong(
        'held by two workers',
        `${number}, id ${id}, ${Math.round(leftMs)} ms before the time of the first one was over`
      )
    }
    if (job.end === 'told') this.wrong('given out after its end', `${number}, id ${id}`)
    job.hold = hold
  }

  /** The worker asks for the end of its job. */
  ending (number: number): void {
    const job = this.#jobs[number]!
    if (job.end === 'none') job.end = 'asked for'
  }

  /** @param isFirst  it was not asked for before without an answer */
  ended (number: number, isDeleted: boolean, hold: Hold, isFirst: boolean): void {
    const job = this.#jobs[number]!
    if (isDeleted) {
      if (job.end === 'told') this.wrong('deleted twice', `${number}, id ${job.seenId}`)
      job.end = 'told'
    } else if (isFirst && performance.now() < hold.untilMs) {
      this.wrong('taken from its worker', `${number}, id ${job.seenId}`)
    }
    if (job.hold === hold) job.hold = undefined
  }

  /** All jobs are gone from the queue. @returns a line for each kind of problem, with the first examples */
  problems (): string[] {
    for (const [number, { id, end }] of this.#jobs.entries()) {
      if (id !== 0 && end === 'none') this.wrong('lost', `${number}, id ${id}`)
    }
    return [...this.#problems].map(([kind, examples]) =>
      `${kind}: ${examples.length}, such as ${examples.slice(0, examplesMax).join('; ')}`
    )
  }

  #knows (number: number): void {
    const { id, seenId } = this.#jobs[number]!
    if (id !== 0 && seenId !== 0 && id !== seenId) {
      this.wrong('another id than its put was told', `${number}, ids ${id} and ${seenId}`)
    }
  }

  /** Something happened that must not. */
  wrong (kind: string, example: string): void {
    const examples = this.#problems.get(kind)
    if (examples === undefined) this.#problems.set(kind, [example])
    else examples.push(example)
  }
}
