/** Keeps as many of a task's workers running as its concurrency says, and none during a pause. */
import { sleep, untilAborted } from '../../client/timers.ts'

export class WorkerPool {
  readonly #stopping: AbortSignal
  #concurrency: number
  #isPaused = false
  #count = 0
  #changing = new AbortController()
  #whenEmpty: PromiseWithResolvers<void> | undefined

  constructor (concurrency: number, stopping: AbortSignal) {
    this.#concurrency = concurrency
    this.#stopping = stopping
  }

  get concurrency (): number {
    return this.#concurrency
  }

  get isPaused (): boolean {
    return this.#isPaused
  }

  /** Aborted at the next change or stop, so that waiting workers check whether they are still wanted. */
  get changed (): AbortSignal {
    return this.#changing.signal
  }

  /** Whether a worker must leave rather than start another job. */
  get hasSurplus (): boolean {
    return this.#count > this.#wanted
  }

  get #wanted (): number {
    return this.#isPaused || this.#stopping.aborted ? 0 : this.#concurrency
  }

  change (concurrency: number, isPaused: boolean): void {
    if (concurrency === this.#concurrency && isPaused === this.#isPaused) return
    this.#concurrency = concurrency
    this.#isPaused = isPaused
    this.#wake()
    if (this.#wanted > 0) this.#endWait()
  }

  /** Resolves when the last worker has left, or the pause has ended. */
  async untilEmpty (): Promise<void> {
    if (this.#count > 0) await (this.#whenEmpty ??= Promise.withResolvers()).promise
  }

  /**
   * Runs the workers until they have stopped. Every worker is started from this method, so that a worker that a handler
   * adds by raising the concurrency does not inherit the handler's asynchronous context.
   *
   * @param step  what a worker repeats. It gets what the worker's last step has returned, or 0, and never rejects.
   * @param keepsAlive  whether a pause keeps the process running, as waiting workers would
   */
  async run (step: (failures: number) => Promise<number>, keepsAlive: boolean): Promise<void> {
    this.#stopping.addEventListener('abort', () => this.#wake())
    while (!this.#stopping.aborted) {
      const { changed } = this
      while (this.#count < this.#wanted) this.#work(step)
      await (keepsAlive && this.#isPaused ? sleep(Infinity, changed) : untilAborted(new Promise(() => {}), changed))
    }
    await this.untilEmpty()
  }

  async #work (step: (failures: number) => Promise<number>): Promise<void> {
    this.#count++
    for (let failures = 0; !this.hasSurplus;) failures = await step(failures)
    if (--this.#count === 0) this.#endWait()
  }

  #wake (): void {
    const changing = this.#changing
    if (!this.#stopping.aborted) this.#changing = new AbortController()
    changing.abort()
  }

  #endWait (): void {
    this.#whenEmpty?.resolve()
    this.#whenEmpty = undefined
  }
}
