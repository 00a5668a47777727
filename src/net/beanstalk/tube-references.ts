/** Which tubes the clients of a thread use and watch. The leader is told, because a tube exists as long as somebody refers to it. */
import type { JobsPort } from './jobs-port.ts'

/** Telling the leader takes longer the more tubes there are: so many for each millisecond since it was told last. */
const tubesPerMs = 16
/** Of all clients of the thread. */
const tubesMax = 100_000
/** There is always a tube of this name. */
const defaultTube = 'default'

export class TubeReferences {
  readonly #port: JobsPort
  readonly #counts = new Map<string, { using: number, watching: number }>([[defaultTube, { using: 0, watching: 0 }]])
  #hasChanged = false
  #sentMs = -Infinity

  constructor (port: JobsPort) {
    this.#port = port
  }

  /** Whether one more client can refer to the tube. */
  hasCapacity (tube: string): boolean {
    return this.#counts.size < tubesMax || this.#counts.has(tube)
  }

  /** Adds to the number of clients that use the tube, and of those that watch it. */
  change (tube: string, using: number, watching: number): void {
    let counts = this.#counts.get(tube)
    if (counts === undefined) this.#counts.set(tube, counts = { using: 0, watching: 0 })
    counts.using += using
    counts.watching += watching
    if (counts.using === 0 && counts.watching === 0 && tube !== defaultTube) this.#counts.delete(tube)
    this.#hasChanged = true
    this.#port.turnEnd()
  }

  /** Tells the leader what has changed, if that is not too much work so soon. */
  maybeTell (): void {
    if (this.#port.now - this.#sentMs >= this.#counts.size / tubesPerMs) this.tell()
  }

  /** Tells the leader what has changed: its next answer depends on it. */
  tell (): void {
    if (this.#hasChanged) this.resend()
  }

  /** The leader forgets what it is not told again. */
  resend (): void {
    this.#hasChanged = false
    this.#sentMs = this.#port.now
    this.#port.tell({
      kind: 'use-tubes',
      from: this.#port.self,
      tubes: Array.from(this.#counts, ([name, { using, watching }]) => [name, using, watching] as const)
    })
  }
}
