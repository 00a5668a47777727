/**
 * Lets a program ask for what a loop has, one thing after the other. What it was given counts as done when it asks for the next.
 *
 * ```
 *  the loop:     offer(a) ------------------> done, offer(b) ----------
 *  the program:           take() -> a … take()               -> b …
 * ```
 */
export type Offer<T> = (value: T, until: AbortSignal) => Promise<Outcome>

type Outcome = typeof notDone | undefined

/** What work returns that did not happen, and did not fail either. */
export const notDone = Symbol('not done')

export type Follow<T> = (value: T, done: () => Promise<Outcome>) => Promise<Outcome>

export class Pull<T> {
  readonly #loop: (offer: Offer<T>, stop: AbortSignal) => Promise<void>
  readonly #follow: Follow<T>
  readonly #stop = new AbortController()
  #running: Promise<void> | undefined
  /** Those who wait for something, the first one first. */
  readonly #takers: Array<(value: T | undefined) => void> = []
  /** Ends the loop's wait for what the program works on. */
  #settleCurrent: ((outcome: Outcome) => void) | undefined
  #hasEnded = false
  #wake = (): void => {}

  /**
   * @param loop    begins with the first {@link take}
   * @param follow  is told what the program works on, and waits until it is done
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

  /** Resolves with undefined at the signal, and when the loop has ended. @throws what the loop failed with */
  async take (until?: AbortSignal): Promise<T | undefined> {
    this.#settle(undefined)
    if (this.#running === undefined && !this.#hasEnded) {
      this.#running = this.#loop(async (value, until) => await this.#offer(value, until), this.#stop.signal).finally(
        () => this.end()
      )
      this.#running.catch(() => {}) // whoever asks next hears of it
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

  /** Resolves when the value is done, or nobody took it before the signal, or the program will not go on. */
  async #offer (value: T, until: AbortSignal): ReturnType<Offer<T>> {
    while (this.#takers.length === 0) {
      if (this.#hasEnded || until.aborted) return notDone
      await this.#waitForTaker(until)
    }
    this.#takers.shift()!(value)
    if (this.#takers.length > 0) return // the next one is asked for already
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

  /** Nothing is given out any more. What the program works on does not count as done. */
  end (): void {
    this.#hasEnded = true
    for (const resolve of this.#takers.splice(0)) resolve(undefined)
    this.#settle(notDone)
    this.#wake()
  }

  /** Ends the loop, and resolves when it has. */
  async leave (): Promise<void> {
    this.#stop.abort()
    this.end()
    await this.#running?.catch(() => {})
  }
}
