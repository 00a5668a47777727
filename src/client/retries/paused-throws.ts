/**
 * Counts how often a message's handler has thrown during a pause. Such a throw uses up no retry, so a program that
 * pauses after every error would never get past a bad message. After `retries` of them, the message gives way.
 */
import { BoundedMap } from '../../base/collections/bounded.ts'
import { warn } from '../warnings.ts'
import type { RetriedMessage } from './failed-message.ts'
import type { CheckedPolicy } from './retry-policy.ts'

const messagesMax = 10_000

/** A message keeps this name in the retry topic. The timestamp tells it from one of a recreated topic. */
const nameOf = ({ topic, partition, offset, timestamp }: RetriedMessage): string =>
  `${topic}/${partition}/${offset}/${timestamp}`

export class PausedThrows {
  readonly #group: string
  readonly #throwsMax: number
  readonly #keepsOrder: boolean
  readonly #counts = new BoundedMap<string, number>(messagesMax)
  #owesHeadStart = false

  constructor (group: string, { retries, mode }: CheckedPolicy) {
    this.#group = group
    this.#throwsMax = Math.max(1, retries)
    this.#keepsOrder = mode === 'wait'
  }

  /** Counts a throw, and returns whether the message must now give way to those behind it. */
  add (message: RetriedMessage): boolean {
    const count = this.#countOf(message) + 1
    this.#counts.set(nameOf(message), count)
    if (count === this.#throwsMax) this.#warn(message)
    const givesWay = count >= this.#throwsMax && !this.#keepsOrder
    this.#owesHeadStart ||= givesWay
    return givesWay
  }

  /**
   * Returns true for the first message that comes back after giving way. It must let the others start, because after
   * a long pause it is due at once, and could cause the next pause before any of them has run.
   */
  grantsHeadStart (message: RetriedMessage): boolean {
    if (!this.#owesHeadStart || this.#countOf(message) < this.#throwsMax) return false
    this.#owesHeadStart = false
    return true
  }

  /** It is called for every finished message, and costs nothing while none is counted. */
  end (message: RetriedMessage): void {
    if (this.#counts.size > 0) this.#counts.delete(nameOf(message))
  }

  #countOf (message: RetriedMessage): number {
    return this.#counts.get(nameOf(message)) ?? 0
  }

  #warn ({ topic, partition, offset }: RetriedMessage): void {
    warn(
      `group ${this.#group}: the message at offset ${offset} in partition ${partition} of ${topic} keeps failing ` +
        `during a pause, which uses up no retry; later messages ${this.#keepsOrder ? 'wait for' : 'now overtake'} ` +
        'it; to let it become a dead letter, set retry: { countWhilePaused: true }'
    )
  }
}
