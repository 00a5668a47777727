/**
 * Counts the clients of a thread that use or watch each tube. The counts are sent to the leader, because a tube exists
 * as long as a client refers to it.
 */
import type { JobRequestBody, JobsIo } from './jobs-io.ts'

/**
 * Limits the rate of updates to the leader. Each update lists all tubes, so updates are spaced to send at most this
 * many tubes per millisecond on average.
 */
const tubesPerMs = 16
/** The most tubes that all clients of the thread together may refer to. */
const tubesMax = 100_000
/** A routine update with more tubes waits until the previous one has arrived, or they pile up before a busy leader. */
const unconfirmedTubesMax = 32
const defaultTube = 'default'

/** Whether a request must also see empty tubes, which exist only because a client uses or watches them. */
export const dependsOnReferences = ({ kind }: JobRequestBody): boolean => kind === 'list-tubes' || kind === 'pause-tube'

export class TubeReferences {
  readonly #io: JobsIo
  readonly #counts = new Map<string, { using: number, watching: number }>([[defaultTube, { using: 0, watching: 0 }]])
  #hasChanged = false
  #sentMs = -Infinity
  #isInFlight = false

  constructor (io: JobsIo) {
    this.#io = io
  }

  /** Whether one more client can refer to the tube. */
  hasCapacity (tube: string): boolean {
    return this.#counts.size < tubesMax || this.#counts.has(tube)
  }

  /** Adjusts the counts of clients that put jobs into the tube (`using`) and reserve jobs from it (`watching`). */
  change (tube: string, using: number, watching: number): void {
    let counts = this.#counts.get(tube)
    if (counts === undefined) this.#counts.set(tube, counts = { using: 0, watching: 0 })
    counts.using += using
    counts.watching += watching
    if (counts.using === 0 && counts.watching === 0 && tube !== defaultTube) this.#counts.delete(tube)
    this.#hasChanged = true
    this.#io.turnEnd()
  }

  /** Sends each tube's client counts to the leader if they have changed, unless they were sent too recently. */
  maybeTell (): void {
    if (!this.#hasChanged || this.#isInFlight || this.#io.now - this.#sentMs < this.#counts.size / tubesPerMs) return
    this.#send()
    if (this.#counts.size <= unconfirmedTubesMax || this.#io.confirmTubes === undefined) return
    this.#isInFlight = true
    this.#io.confirmTubes(() => {
      this.#isInFlight = false
      this.#io.turnEnd()
    })
  }

  /** Sends the counts to the leader if they have changed. Call this before any request that needs current counts. */
  tell (): void {
    if (this.#hasChanged) this.#send()
  }

  /** Sends a deferred update. It also repeats the counts of any clients, because the leader lets them expire. */
  sweep (hasClients: boolean): void {
    if (hasClients || this.#hasChanged) this.#send()
  }

  #send (): void {
    this.#hasChanged = false
    this.#sentMs = this.#io.now
    this.#io.tell({
      kind: 'use-tubes',
      from: this.#io.self,
      tubes: Array.from(this.#counts, ([name, { using, watching }]) => [name, using, watching] as const)
    })
  }
}
