/**
 * The {@link VisibleSpans} whose batches a log has appended, or a read has checked, in the last minutes. Only those go
 * out by `sendfile`, which checks nothing. A disk changes bytes long after it has stored them, so spans expire: each
 * period drops those that were added before the previous one.
 */
import type { Clock } from '../../base/clock.ts'
import { type Spans, VisibleSpans } from './visible-spans.ts'

/** A span lasts for at most two periods. A backlog that is read again and again is checked once in that time. */
export const spanPeriodMs = 150_000

/** What a log takes along to another thread. */
export interface MovedSpans {
  readonly spans: Spans
  readonly periodAgeMs: number
}

export class RecentSpans {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  #all = new VisibleSpans()
  /** The spans that were added in this period. */
  #young = new VisibleSpans()
  #periodStartMs: number

  constructor (clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
    this.#periodStartMs = clock.monotonicMs()
  }

  get memoryBytes (): number {
    return this.#all.memoryBytes + this.#young.memoryBytes
  }

  /** Returns the spans that have not expired. */
  current (): VisibleSpans {
    this.expire()
    return this.#all
  }

  /** Appends read no clock, so call this now and then while the log grows. Otherwise their spans expire early. */
  expire (): void {
    const periods = Math.floor((this.#clock.monotonicMs() - this.#periodStartMs) / spanPeriodMs)
    if (periods < 1) return
    this.#all = periods === 1 ? this.#young : new VisibleSpans()
    this.#young = new VisibleSpans()
    this.#periodStartMs += periods * spanPeriodMs
  }

  append (start: number, end: number, bytes: number): void {
    this.#all.append(start, end, bytes)
    this.#young.append(start, end, bytes)
  }

  add (spans: Spans): void {
    this.#all.add(spans)
    this.#young.add(spans)
  }

  forget (start: number, end: number): void {
    this.#all.forget(start, end)
    this.#young.forget(start, end)
  }

  shrink (countMax: number): void {
    this.#all.shrink(countMax)
    this.#young.shrink(countMax)
  }

  exportState (): MovedSpans {
    return { spans: this.current().longest(), periodAgeMs: this.#clock.monotonicMs() - this.#periodStartMs }
  }

  /** The spans expire with the period that was running, so that a move prolongs none. */
  takeOver ({ spans, periodAgeMs }: MovedSpans): void {
    this.#all.add(spans)
    this.#periodStartMs = this.#clock.monotonicMs() - periodAgeMs
  }

  checkInvariants (logEndOffset: number): void {
    this.#all.checkInvariants(logEndOffset)
    this.#young.checkInvariants(logEndOffset)
  }
}
