/**
 * Adapts the consumer loop, which pushes values, to a program that pulls them. A value counts as done when the program
 * requests the next one.
 *
 * ```
 *  the loop:     offer(a) ------------------> done, offer(b) ----------
 *  the program:           take() -> a … take()               -> b …
 * ```
 */
export type Offer<T> = (value: T, until: AbortSignal) => Promise<Outcome>

type Outcome = typeof notDone | undefined

/** The result when a handler neither processed its messages nor failed, for example as the consumer stopped. */
export const notDone = Symbol('not done')

export type Follow<T> = (value: T, done: () => Promise<Outcome>) => Promise<Outcome>

export class Pull<T> {
  readonly #loop: (offer: Offer<T>, stop: AbortSignal) => Promise<void>
  readonly #follow: Follow<T>
  readonly #stop = new AbortController()
  #running: Promise<void> | undefined
  /** The resolvers of the waiting {@link take} calls, oldest first. */
  readonly #takers: Array<(value: T | undefined) => void> = []
  /** Resolves the promise on which the consumer loop waits while the program processes the current value. */
  #settleCurrent: ((outcome: Outcome) => void) | undefined
  #hasEnded = false
  #wake = (): void => {}

  /**
   * @param loop    is started by the first {@link take}
   * @param follow wraps the period in which the application processes a value, for example in a tracing span
   */
  constructor (
    loop: (offer: Offer<T>, stop: AbortSignal) => Promise<void>,
    follow: Follow<T> = async (_value, done) => await done()
  ) {
    this.#loop = loop
    this.#follow = follow
  }

  get hasEnded (): boolean {
    return this.#hasEnded
  }

  /** Identifies the program's work on its current value. It is undefined while the program has none. */
  get iteration (): unknown {
    return this.#settleCurrent
  }

  /**
   * Returns the next value, or undefined if the signal is aborted or the loop has ended.
   * @throws the error that ended the loop
   */
  async take (until?: AbortSignal): Promise<T | undefined> {
    this.#settle(undefined)
    if (this.#running === undefined && !this.#hasEnded) {
      this.#running = this.#loop(async (value, until) => await this.#offer(value, until), this.#stop.signal).finally(
        () => this.end()
      )
      this.#running.catch(() => {}) // the next take() throws the error
    }
    const value = this.#hasEnded ? undefined : await this.#next(until)
    if (value === undefined && this.#hasEnded) await this.#running
    return value
  }

  async #next (until: AbortSignal | undefined): Promise<T | undefined> {
    return await new Promise(resolve => {
      this.#takers.push(resolve)
      this.#wake()
      until?.addEventListener('abort', () => {
        const at = this.#takers.indexOf(resolve)
        if (at >= 0) this.#takers.splice(at, 1)
        resolve(undefined)
      }, { once: true })
    })
  }

  /**
   * Hands a value to the program's next `take` call, and resolves when the program has processed it. The result is
   * `notDone` if the signal is aborted before the value is taken, or if the program stops.
   */
  async #offer (value: T, until: AbortSignal): ReturnType<Offer<T>> {
    while (this.#takers.length === 0) {
      if (this.#hasEnded || until.aborted) return notDone
      await this.#waitForTaker(until)
    }
    this.#takers.shift()!(value)
    if (this.#takers.length > 0) return // the program has already requested the next value
    const done = new Promise<Outcome>(resolve => {
      this.#settleCurrent = resolve
    })
    return await this.#follow(value, async () => await done)
  }

  async #waitForTaker (until: AbortSignal): Promise<void> {
    let wake = (): void => {}
    const hasTaker = new Promise<void>(resolve => {
      this.#wake = wake = resolve
    })
    until.addEventListener('abort', wake, { once: true })
    await hasTaker
    until.removeEventListener('abort', wake)
  }

  #settle (outcome: Outcome): void {
    const settleCurrent = this.#settleCurrent
    this.#settleCurrent = undefined
    settleCurrent?.(outcome)
  }

  /** Stops handing out values. The value that the program is processing does not count as done. */
  end (): void {
    this.#hasEnded = true
    for (const resolve of this.#takers.splice(0)) resolve(undefined)
    this.#settle(notDone)
    this.#wake()
  }

  /** Stops the loop, and resolves when it has ended. */
  async leave (): Promise<void> {
    this.#stop.abort()
    this.end()
    await this.#running?.catch(() => {})
  }
}
