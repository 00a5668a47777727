/**
 * Preserves the order of one program's calls, although they use several connections. Calls run in rounds: adjacent,
 * independent calls run concurrently, and the next round waits for them.
 *
 * ```
 *  calls:   put put finish(1) finish(2) finish(1) claim
 *  rounds: |put put|finish(1) finish(2)|finish(1)|claim|
 * ```
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Semaphore } from '../../base/semaphore.ts'
import { RingMQError } from '../../client/errors/error.ts'

interface Call<Kind> {
  readonly kind: Kind
  readonly key: unknown
  readonly passes: Kind | undefined
  readonly requestedMs: number
  readonly run: () => Promise<void>
  readonly reject: (error: unknown) => void
}

/** The connections that several instances divide among them. */
interface Connections<Kind> {
  readonly free: Semaphore
  /** The kinds whose whole round needs only one connection. */
  readonly sharedBy: readonly Kind[]
}

export class CallRounds<Kind extends string> {
  readonly #roundCallsMax: Readonly<Record<Kind, number>>
  readonly #silentMsMax: number
  readonly #connections: Connections<Kind> | undefined
  readonly #calls: Array<Call<Kind>> = []
  /** How many calls of each kind wait or run. */
  readonly #counts = new Map<Kind, number>()
  #isRunning = false
  #respondedMs = 0
  /** The latest error since a call has succeeded. */
  #failure: Error | undefined

  /**
   * @param roundCallsMax  how many calls of each kind may run at once; different kinds never run together
   * @param silentMsMax    a call fails with `UNAVAILABLE` if it has waited this long and no call has succeeded
   *   meanwhile
   */
  constructor (
    roundCallsMax: Readonly<Record<Kind, number>>,
    silentMsMax: number,
    connections?: Connections<NoInfer<Kind>>
  ) {
    this.#roundCallsMax = roundCallsMax
    this.#silentMsMax = silentMsMax
    this.#connections = connections
  }

  /** Whether a new call of this kind would wait only for a few calls of the same kind. */
  hasRoomFor (kind: Kind): boolean {
    return this.#counts.entries().every(([other, count]) =>
      other === kind ? count < this.#roundCallsMax[kind] : count === 0
    )
  }

  /**
   * Runs a call after all earlier calls.
   * @param key  calls with the same key never run concurrently
   * @param passes  the kind that it may overtake to join a round. Alternating kinds would otherwise run one at a time.
   */
  async run<T> (kind: Kind, run: () => Promise<T>, key: unknown = {}, passes?: Kind): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const respond = (result: T): void => {
      this.#respondedMs = systemClock.monotonicMs()
      this.#failure = undefined
      resolve(result)
    }
    this.#calls.push({
      kind,
      key,
      passes,
      requestedMs: systemClock.monotonicMs(),
      run: async () => await run().then(respond, (error: Error) => reject(this.#failure = error)),
      reject
    })
    if (!this.#isRunning) {
      this.#isRunning = true
      // Start later, so that the calls made in this event loop turn can run together.
      realTimers.setImmediate(async () => await this.#runAll())
    }
    this.#counts.set(kind, (this.#counts.get(kind) ?? 0) + 1)
    try {
      return await promise
    } finally {
      this.#counts.set(kind, this.#counts.get(kind)! - 1)
    }
  }

  async #runAll (): Promise<void> {
    // Restart the response timeout. These calls have waited only for the event loop so far, not for the database.
    this.#respondedMs = systemClock.monotonicMs()
    while (this.#calls.length > 0) {
      const { kind } = this.#calls[0]!
      const round = this.#nextRound(kind)
      const groups = this.#connections?.sharedBy.includes(kind) === true ? [round] : round.map(call => [call])
      await Promise.all(groups.map(calls => this.#runOnConnection(calls)))
    }
    this.#isRunning = false
  }

  async #runOnConnection (calls: ReadonlyArray<Call<Kind>>): Promise<void> {
    await this.#connections?.free.acquire()
    await Promise.all(calls.map(call => this.#start(call)))
    this.#connections?.free.release()
  }

  #nextRound (kind: Kind): Array<Call<Kind>> {
    const keys = new Set<unknown>()
    const { passes } = this.#calls[0]!
    const round: Array<Call<Kind>> = []
    const passed: Array<Call<Kind>> = []
    for (const call of this.#calls.values().take(this.#roundCallsMax[kind])) {
      if (call.kind === passes) passed.push(call)
      else if (call.kind !== kind || keys.has(call.key) || (passed.length > 0 && call.passes !== passes)) break
      else {
        keys.add(call.key)
        round.push(call)
      }
    }
    this.#calls.splice(0, round.length + passed.length, ...passed)
    return round
  }

  async #start ({ requestedMs, run, reject }: Call<Kind>): Promise<void> {
    if (systemClock.monotonicMs() < Math.max(requestedMs, this.#respondedMs) + this.#silentMsMax) await run()
    else {
      const cause = this.#failure
      const message = `timed out behind earlier calls that got no response${cause ? ` (${cause.message})` : ''}`
      reject(new RingMQError('UNAVAILABLE', message, { canRetry: true, cause }))
    }
  }
}
