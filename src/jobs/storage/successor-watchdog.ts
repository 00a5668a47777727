import { realTimers } from '../../base/host/real-timers.ts'

/**
 * A debounced job is blocked while an earlier one with its debounce id runs, and workers of older RingMQ versions never
 * unblock it. Newer workers repair that, but during a deployment the producer may be the only newer program. So the
 * producer repeats the repair for as long as its topics have such blocked jobs.
 */
const pauseMs = 1000
const topicsMax = 10_000

export class SuccessorWatchdog {
  readonly #repair: (topic: string) => Promise<boolean>
  readonly #topics = new Set<string>()
  #timer: NodeJS.Timeout | undefined

  /** @param repair  unblocks the topic's debounced jobs that can run, and returns whether any are still blocked */
  constructor (repair: (topic: string) => Promise<boolean>) {
    this.#repair = repair
  }

  add (topic: string): void {
    if (this.#topics.size < topicsMax) this.#topics.add(topic)
    this.#timer ??= realTimers.setTimeout(async () => await this.#check(), pauseMs).unref()
  }

  /** Forgets all topics. Call it when the storage closes. */
  stop (): void {
    realTimers.clearTimeout(this.#timer)
    this.#timer = undefined
    this.#topics.clear()
  }

  /** Unblocks debounced jobs in each watched topic. A topic is no longer watched after a permanent error. */
  async #check (): Promise<void> {
    const timer = this.#timer!
    for (const topic of [...this.#topics]) {
      this.#topics.delete(topic)
      const isBlocked = await this.#repair(topic).catch(error => error.canRetry === true)
      if (this.#timer !== timer) return
      if (isBlocked) this.#topics.add(topic)
    }
    if (this.#topics.size > 0) timer.refresh()
    else this.#timer = undefined
  }
}
