/**
 * The rates of fairness keys, for storages that read jobs synchronously. A key has a record from the start of a job
 * until its allowance is whole again, even if it has no jobs left. Only sweeps follow the time, so that a claim never
 * has to pass over waiting keys.
 */
import { charged, converted, isSameRate, type KeyRate, opensAt, refunded } from '../../protocol/domain/key-rate.ts'
import { sweepJobsMax } from './storage.ts'

export interface KeyUsage {
  readonly topic: string
  readonly key: string
  readonly wholeAt: number
  readonly isThrottled: boolean
  /** When the key stops being throttled, or otherwise when the record ends. */
  readonly dueAt: number
}

export interface KeyUsages {
  get(topic: string, key: string): KeyUsage | undefined
  of(topic: string): KeyUsage[]
  /** Returns the record that is due first, in any topic. */
  first(): KeyUsage | undefined
  /** Replaces or removes a key's record, and shows or hides its ready jobs accordingly. */
  set(topic: string, key: string, usage: KeyUsage | undefined): void
}

export class KeyRates {
  readonly #usages: KeyUsages

  constructor (usages: KeyUsages) {
    this.#usages = usages
  }

  charge (topic: string, key: string, rate: KeyRate, nowMs: number): void {
    this.#set(topic, key, charged(this.#usages.get(topic, key)?.wholeAt ?? nowMs, rate, nowMs), rate, nowMs)
  }

  refund (topic: string, key: string, rate: KeyRate | undefined, chargedMs: number | undefined, nowMs: number): void {
    if (rate === undefined || chargedMs === undefined) return
    const usage = this.#usages.get(topic, key)
    if (usage !== undefined) this.#set(topic, key, refunded(usage.wholeAt, rate, nowMs - chargedMs), rate, nowMs)
  }

  change (topic: string, from: KeyRate | undefined, to: KeyRate | undefined, nowMs: number): void {
    if (from === undefined || isSameRate(from, to)) return
    for (const { key, wholeAt } of this.#usages.of(topic)) {
      this.#set(topic, key, converted(wholeAt, from, to, nowMs), to, nowMs)
    }
  }

  /** Ends the waits and records that are due, and returns the time until the next one is. */
  sweep (nowMs: number): number {
    for (let left = sweepJobsMax; left > 0; left--) {
      const first = this.#usages.first()
      if (first === undefined || first.dueAt > nowMs) return (first?.dueAt ?? Infinity) - nowMs
      this.#set(first.topic, first.key, first.wholeAt, undefined, nowMs)
    }
    return 0
  }

  /** @param rate  undefined if the key is certainly not throttled */
  #set (topic: string, key: string, wholeAt: number, rate: KeyRate | undefined, nowMs: number): void {
    const openAt = rate === undefined ? nowMs : opensAt(wholeAt, rate)
    const isThrottled = openAt > nowMs
    const dueAt = isThrottled ? openAt : wholeAt
    this.#usages.set(topic, key, wholeAt > nowMs ? { topic, key, wholeAt, isThrottled, dueAt } : undefined)
  }
}
