/**
 * Makes room under the quota for a partition's producers. Programs that run for long take new producer ids all the
 * time, so a producer that has been idle for ten minutes gives way to a new one, and so does the former producer id of
 * a transactional id.
 *
 * The log does not record this. As with their expiry, each replica forgets producers at its own pace, and only after
 * their retries have ended, so a replica that remembers more gives no other answer to a batch that a client can send.
 */
import { BoundedMap } from '../../../base/collections/bounded.ts'
import { type Dates, expiryMsOf } from '../../../base/timing/dates.ts'
import { isTransactional, producerIdOf } from '../../../protocol/record/record-batch.ts'
import type { Admission } from '../../common/state-memory.ts'
import type { Append } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'
import { producersMaxDefault } from './producer-state.ts'

/** By default, clients stop retrying a batch sooner. */
export const idleMsMin = 10 * 60_000
/** The precision with which the arrival of batches is known. */
export const arrivalStepMs = 30_000
/** A search visits every producer, so a flood of refused batches must not cause one each. */
const searchPauseMs = 1000

export class ProducerQuota {
  readonly #state: PartitionState
  readonly #memory: Admission
  readonly #dates: Dates
  /** When the batches below this offset arrived is unknown, so their timestamps stand in for that. */
  readonly #openedEnd: number
  /** The batches below `end` had arrived by `ms`. Only the first entry can be older than {@link idleMsMin}. */
  readonly #arrivals: Array<{ end: number, ms: number }> = []
  /** The producer id with which each transactional id has last begun a transaction at this leader. */
  #holders: BoundedMap<string, number> | undefined
  #searchedMs = -Infinity

  constructor (state: PartitionState, memory: Admission, dates: Dates, logEnd: number) {
    this.#state = state
    this.#memory = memory
    this.#dates = dates
    this.#openedEnd = logEnd
  }

  /** Call it whenever the log's end has changed. Producers choose their timestamps, which thus prove no idleness. */
  logEnded (end: number, now: number): void {
    if (this.#state.producers.size === 0) return
    const [arrivals, ms] = [this.#arrivals, this.#dates.wallMs(now)]
    while (arrivals.length > 0 && arrivals.at(-1)!.end > end) arrivals.pop()
    const last = arrivals.at(-1)
    if (last !== undefined && Math.floor(ms / arrivalStepMs) <= Math.floor(last.ms / arrivalStepMs)) {
      last.end = end
      last.ms = Math.max(last.ms, ms)
      return
    }
    arrivals.push({ end, ms })
    while (arrivals.length > 1 && arrivals[1]!.ms <= ms - idleMsMin) arrivals.shift()
  }

  /** Returns how many producers would not give way to a new one. */
  used (now: number): number {
    return this.#state.producers.size - this.#idle(now).length
  }

  /**
   * Forgets the producers that give way to the sender of this batch.
   * @returns whether the sender inherits the place of its transactional id, so that the quota must not refuse it
   */
  makeRoom (append: Append, now: number): boolean {
    const { producers } = this.#state
    const id = producerIdOf(append.records, 0)
    if (id < 0 || producers.hasSequence(id)) return false
    const former = this.#beginsTransaction(append) ? this.#holders?.get(append.transaction!.id) : undefined
    if (former !== undefined) {
      if (former !== id) producers.forget([former])
      return true
    }
    const excess = producers.countBeside(id) + 1 - this.#limit
    const ms = this.#dates.wallMs(now)
    if (excess <= 0 || Math.abs(ms - this.#searchedMs) < searchPauseMs) return false
    // A tenth gives way at once, so that many new producers share the cost of the search.
    const idle = this.#idle(now).filter(other => other !== id)
    if (idle.length < excess) this.#searchedMs = ms
    this.#forget(idle.slice(0, Math.max(excess, Math.floor(producers.size / 10))))
    return false
  }

  /** Call it for each batch that the quota and the memory have let pass. */
  admitted (append: Append): void {
    if (!this.#beginsTransaction(append) || this.#limit === Infinity) return
    this.#holders ??= new BoundedMap(producersMaxDefault)
    this.#holders.set(append.transaction!.id, producerIdOf(append.records, 0))
  }

  /** Forgets the idle producers beyond the quota, as a follower has them. Call it periodically. */
  trim (now: number): void {
    const excess = this.#state.producers.size - this.#limit
    this.#forget(excess > 0 ? this.#idle(now).slice(0, excess) : [])
  }

  get #limit (): number {
    const { quotas, topic = '' } = this.#memory
    return Math.min(...quotas?.().matching(topic).map(({ limits }) => limits.producers ?? Infinity) ?? [])
  }

  /** The coordinator has confirmed that the sender of such a batch owns its transactional id. */
  #beginsTransaction ({ records }: Append): boolean {
    return isTransactional(records, 0) && this.#state.transactions?.openEpoch(producerIdOf(records, 0)) === undefined
  }

  #idle (now: number): number[] {
    const beforeMs = expiryMsOf(this.#dates, now, idleMsMin) - idleMsMin
    const idleEnd = this.#arrivals.findLast(({ ms }) => ms <= beforeMs)?.end ?? 0
    return this.#state.producers.idle((end, ms) => end <= idleEnd || (end <= this.#openedEnd && ms <= beforeMs))
  }

  #forget (ids: readonly number[]): void {
    const { producers } = this.#state
    producers.forget(ids)
    for (const [name, id] of this.#holders ?? []) if (!producers.has(id)) this.#holders!.delete(name)
  }
}
