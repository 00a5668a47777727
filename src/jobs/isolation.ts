/**
 * Runs a suspect alone in its process. A suspect is a job whose worker has vanished before. The job may be the cause,
 * and every job that the process holds when it dies is charged with the crash.
 *
 * ```
 *  open --a worker gets a suspect--> closed: no task reserves, and running handlers finish
 *                                    closed: the suspect runs --it has ended--> open
 * ```
 *
 * Each of the two closed phases lasts at most `phaseMsMax`, so that one long job cannot stall all tasks. Two suspects
 * never run at once, however long they take. So a job that ends its process costs any other job at most one crash.
 */
import { unlessAborted } from '../client/arguments.ts'
import { startTimer } from '../client/timers.ts'
import { within } from './stopping.ts'

export class Isolation {
  readonly #phaseMsMax: number
  /** Workers that reserve or hold a job. */
  #workers = 0
  #closing = new AbortController()
  #opening = Promise.withResolvers<void>()
  #hasSuspect = false
  #whenAlone: () => void = () => {}

  constructor (phaseMsMax: number) {
    this.#phaseMsMax = phaseMsMax
  }

  /** Aborted while no worker may reserve. It is a new signal after each suspect. */
  get closed (): AbortSignal {
    return this.#closing.signal
  }

  get hasSuspect (): boolean {
    return this.#hasSuspect
  }

  /** Resolves when workers may reserve again, or the signal is aborted. */
  async opened (signal: AbortSignal): Promise<void> {
    await unlessAborted(signal, async () => await this.#opening.promise).catch(() => {})
  }

  /** A worker calls this before it reserves, and {@link leave} when it holds no job any more. */
  enter (): void {
    this.#workers++
  }

  leave (): void {
    if (--this.#workers === 1) this.#whenAlone()
  }

  /**
   * Calls `run` when all other workers have left. The caller has entered, and there is no other suspect.
   *
   * @param signal  ends the wait for the others; `run` is called all the same
   */
  async alone (signal: AbortSignal, run: () => Promise<void>): Promise<void> {
    this.#hasSuspect = true
    this.#closing.abort()
    if (this.#workers > 1) {
      const othersLeft = new Promise<void>(resolve => { this.#whenAlone = resolve })
      await within(this.#phaseMsMax, unlessAborted(signal, async () => await othersLeft).catch(() => {}))
    }
    const cancel = startTimer(this.#phaseMsMax, () => this.#open())
    try {
      await run()
    } finally {
      cancel()
      this.#hasSuspect = false
      this.#open()
    }
  }

  #open (): void {
    if (!this.closed.aborted) return
    this.#closing = new AbortController()
    this.#opening.resolve()
    this.#opening = Promise.withResolvers()
  }
}

/** All tasks share it, whatever their queue is, because a crash ends them all. */
export const isolation = new Isolation(60_000)
