/** Bounds the work that the replicas of one thread spend on suspected and real damage. */
import type { Clock } from '../../../base/clock.ts'

/** Healthy readers cause checks too, so these must stay far below a hundredth of a core. */
const checkBytesPerMs = 4 << 10
/** Opening a file and reading its index cost about as much as checking this many bytes. */
const checkBytesMin = 1 << 20
/** How far checks may run ahead of their rate. Silent readers leave most of that to those who ask again. */
const aheadMsMax = { silent: 1000, repeated: 8000 }

export type Hint = keyof typeof aheadMsMax

export class ThreadRepairs {
  /** One segment is copied at a time, because a failing disk may damage many, and each copy needs its own space. */
  isCopying = false
  readonly #clock: Pick<Clock, 'monotonicMs'>
  #paidUntilMs = -Infinity

  constructor (clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock
  }

  admitCheck (bytes: number, hint: Hint): boolean {
    const nowMs = this.#clock.monotonicMs()
    if (this.#paidUntilMs > nowMs + aheadMsMax[hint]) return false
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + Math.max(bytes, checkBytesMin) / checkBytesPerMs
    return true
  }
}
