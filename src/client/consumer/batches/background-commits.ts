/**
 * Commits the finished batches of one pass while the handler gets the next ones. One request is in flight at a time,
 * with the latest offset of each partition, so a retry cannot overtake a later commit.
 *
 * Two kinds of batch still wait for their own commit:
 * - The first of a pass. Each finished batch resets the count of failures, so a commit that is always refused would
 *   otherwise never use up the retries.
 * - One that ends when uncommitted work is older than `lagMsMax`. That bounds what a crash or an outage repeats.
 */
import { systemClock } from '../../../base/clock.ts'
import { sleep } from '../../timers.ts'
import type { PendingCommits } from '../assignment-offsets.ts'
import type { NextOffset } from '../consumed-message.ts'
import { outlastOutage } from '../failure-policy.ts'
import { partitionName } from '../finished-offsets.ts'
import { gatherMs } from '../offset-progress.ts'
import type { Reading } from '../reading.ts'

export const backgroundLimits = { gatherMs, lagMsMax: 1000 }

export class BackgroundCommits implements PendingCommits {
  readonly #reading: Reading
  readonly #lagMsMax: number
  readonly #onError: (error: unknown) => void
  /** The latest offset of each partition, until the coordinator has confirmed it. */
  readonly #pending = new Map<string, NextOffset>()
  /** When the oldest batch began that is in no request yet, and the oldest that is in an unconfirmed one. */
  #unsentSinceMs = Infinity
  #sentSinceMs = Infinity
  /** Whether the latest batch waits for its commit, which is then sent at once. */
  #isAwaited = true
  #hasFailed = false
  /** Runs while offsets are pending, and stays rejected after a failure. */
  #committing: Promise<void> | undefined
  #request: Promise<void> | undefined

  /** @param slowMs  a batch that takes longer waits for its commit, because a refusal must shrink the batches */
  constructor (reading: Reading, slowMs: number, onError: (error: unknown) => void) {
    this.#reading = reading
    this.#lagMsMax = Math.min(backgroundLimits.lagMsMax, slowMs)
    this.#onError = onError
  }

  /** Records that a batch is done, and resolves when the next one may begin. */
  async advance (next: readonly NextOffset[], beganMs: number): Promise<void> {
    const { offsets, feed } = this.#reading
    if (this.#hasFailed) return await this.finish()
    for (const one of next) this.#pending.set(partitionName(one), offsets.finished.listedIn(one))
    this.#unsentSinceMs = Math.min(this.#unsentSinceMs, beganMs)
    this.#isAwaited ||= systemClock.monotonicMs() - Math.min(this.#sentSinceMs, this.#unsentSinceMs) > this.#lagMsMax
    if (this.#committing === undefined) {
      this.#committing = this.#commitAll()
      this.#committing.catch(error => feed.fail(error))
    }
    if (this.#isAwaited) await this.finish()
    this.#isAwaited = false
  }

  /** Resolves when all finished batches are committed. */
  async finish (): Promise<void> {
    await this.#committing
  }

  overlaps (offsets: readonly NextOffset[]): boolean {
    return offsets.some(next => this.#pending.has(partitionName(next)))
  }

  async replace (offsets: readonly NextOffset[]): Promise<void> {
    for (const next of offsets) this.#pending.set(partitionName(next), next)
    await this.#flush()
  }

  async #commitAll (): Promise<void> {
    const { offsets, over } = this.#reading
    try {
      do {
        if (!this.#isAwaited) await sleep(backgroundLimits.gatherMs, over)
        await outlastOutage(async () => await this.#flush(), this.#onError, offsets.giveUp)
      } while (this.#pending.size > 0)
      this.#committing = undefined
    } catch (error) {
      this.#hasFailed = true
      this.#pending.clear() // the next pass starts at the committed offsets
      throw error
    }
  }

  /** Commits what is pending now. All callers that wait for the request in flight share the next one. */
  async #flush (): Promise<void> {
    if (this.#request !== undefined) await this.#request
    await (this.#request ??= this.#send().finally(() => (this.#request = undefined)))
  }

  async #send (): Promise<void> {
    const { member, generation } = this.#reading
    const sent = new Map(this.#pending)
    this.#sentSinceMs = Math.min(this.#sentSinceMs, this.#unsentSinceMs)
    this.#unsentSinceMs = Infinity
    if (sent.size > 0) await member.commit(generation, [...sent.values()])
    this.#sentSinceMs = Infinity
    for (const [name, next] of sent) if (this.#pending.get(name) === next) this.#pending.delete(name)
  }
}
