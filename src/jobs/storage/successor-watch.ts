/**
 * A worker of an older version finishes a debounced job without unblocking its successor. Sweeps repair that, but
 * during a deployment the producer may be the only newer program. It therefore watches its topics while they have
 * blocked successors.
 */
const pauseMs = 1000
const topicsMax = 10_000

export class SuccessorWatch {
  readonly #repair: (topic: string) => Promise<boolean>
  readonly #topics = new Set<string>()
  #timer: NodeJS.Timeout | undefined

  /** @param repair  returns whether the topic still has blocked successors */
  constructor (repair: (topic: string) => Promise<boolean>) {
    this.#repair = repair
  }

  add (topic: string): void {
    if (this.#topics.size < topicsMax) this.#topics.add(topic)
    this.#timer ??= setTimeout(async () => await this.#check(), pauseMs).unref()
  }

  /** The watch ends with its storage, whose calls then fail for good. */
  async #check (): Promise<void> {
    for (const topic of [...this.#topics]) {
      this.#topics.delete(topic)
      if (await this.#repair(topic).catch(error => error.canRetry === true)) this.#topics.add(topic)
    }
    if (this.#topics.size > 0) this.#timer!.refresh()
    else this.#timer = undefined
  }
}
