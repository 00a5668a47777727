/**
 * Limits the costly checks that an unauthenticated client can cause: PBKDF2 for a password, and a token's signature.
 * They run in libuv's pool, which also syncs the logs, so each thread runs one at a time, under a shared semaphore.
 */
import type { Clock } from '../../base/clock.ts'
import { ByAddress } from '../by-address.ts'

/** The waiting checks of one thread, and (below) their size. A further one loses its connection. */
const countMax = 1024
const bytesMax = 8 * 1024 * 1024
/** A check that has waited longer is dropped, because its connection is about to time out or has already closed. */
const waitMsMax = 5000
const pollMs = 1

export interface CheckQueueDependencies {
  readonly clock: Clock
  readonly sleep: (delayMs: number) => Promise<void>
  /** The semaphore that limits how many checks run at once across all threads. */
  readonly permits: { readonly areAllTaken: boolean, take(): boolean, release(): void }
}

interface Waiting {
  readonly bytes: number
  readonly sinceMs: number
  run(): Promise<void>
  drop(): void
}

export class CheckQueue {
  readonly #dependencies: CheckQueueDependencies
  readonly #waiting = new ByAddress<Waiting>()
  #bytes = 0
  #isServing = false

  constructor (dependencies: CheckQueueDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Queues `check` and runs it. Client addresses take turns, so that none can starve the others.
   * @param bytes  the memory that the check holds meanwhile
   * @returns undefined if the queue was overloaded and dropped the check
   */
  async run<Result> (host: string, bytes: number, check: () => Promise<Result>): Promise<Result | undefined> {
    const { promise, resolve, reject } = Promise.withResolvers<Result | undefined>()
    this.#waiting.add(host, {
      bytes,
      sinceMs: this.#dependencies.clock.monotonicMs(),
      run: async () => await check().then(resolve, reject),
      drop: () => resolve(undefined)
    })
    this.#bytes += bytes
    while (this.#waiting.count > countMax || this.#bytes > bytesMax) {
      const evicted = this.#waiting.takeCrowded()!
      this.#bytes -= evicted.bytes
      evicted.drop()
    }
    if (!this.#isServing) this.#serve().catch(reject)
    return await promise
  }

  async #serve (): Promise<void> {
    const { clock, sleep, permits } = this.#dependencies
    this.#isServing = true
    for (let next; (next = this.#waiting.takeNext()) !== undefined;) {
      this.#bytes -= next.bytes
      const isLate = (): boolean => clock.monotonicMs() - next.sinceMs > waitMsMax
      let hasPermit = false
      while (!isLate() && !(hasPermit = permits.take())) await sleep(pollMs)
      if (!hasPermit) {
        next.drop()
        continue
      }
      await next.run()
      const mayOthersWait = permits.areAllTaken
      permits.release()
      // Other threads poll for a free permit, so pause to give them a chance before this thread takes it again.
      if (mayOthersWait) await sleep(2 * pollMs)
    }
    this.#isServing = false
  }
}
