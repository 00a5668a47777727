/** Holds the fetches that wait for the records of one share state, and wakes one at a time, oldest first. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { Dispatcher } from './dispatcher.ts'
import { shareLimits } from './limits.ts'
import type { ShareReady, ShareUnwatch, ShareWatch } from './messages.ts'

export class Subscriptions {
  /** Until this time, or the next acquisition, the available records are left to the fetch that was woken last. */
  wokenUntil = 0
  /** When {@link endWaits} has work next. */
  dueAt = Infinity
  readonly #waiting: Array<{ readonly subscription: ShareWatch, readonly since: number }> = []

  get count (): number {
    return this.#waiting.length
  }

  add (subscription: ShareWatch, now: number): void {
    this.#waiting.push({ subscription, since: now })
  }

  remove ({ replyTo, correlation }: ShareUnwatch): void {
    const at = this.#waiting.findIndex(({ subscription }) =>
      subscription.replyTo === replyTo && subscription.correlation === correlation
    )
    if (at >= 0) this.#waiting.splice(at, 1)
  }

  wake (dispatcher: Dispatcher, out: Outbox, now: number): void {
    if (this.count === 0 || !dispatcher.prepare(out, now) || now < this.wokenUntil) return
    for (let at = 0; at < this.count; at++) {
      const { memberId, skipsRetries } = this.#waiting[at]!.subscription
      const count = Math.min(
        dispatcher.allowance(memberId, now),
        skipsRetries ? dispatcher.window.firstCount : Infinity
      )
      if (count === 0) continue
      this.wokenUntil = now + shareLimits.wakeMs
      return this.#reply(at, count, out)
    }
  }

  /** Makes a fetch acquire even if there are no records, so that it learns of a loss or of damage. */
  wakeOldest (out: Outbox): void {
    if (this.count > 0) this.#reply(0, 1, out)
  }

  /** Ends the waits that keep a member from acknowledging, and very old ones, whose sender may have restarted. */
  endWaits (dispatcher: Dispatcher | undefined, out: Outbox, now: number): void {
    this.dueAt = Infinity
    for (let at = this.count - 1; at >= 0; at--) {
      const { subscription, since } = this.#waiting[at]!
      const mustYield = subscription.yields && dispatcher?.isAwaited(subscription.memberId) === true
      const until = since + (mustYield ? shareLimits.yieldMs : shareLimits.idleMs)
      if (until <= now) this.#reply(at, 0, out)
      else this.dueAt = Math.min(this.dueAt, until)
    }
  }

  takeAll (): ShareWatch[] {
    return this.#waiting.splice(0).map(({ subscription }) => subscription)
  }

  #reply (at: number, count: number, out: Outbox): void {
    const { replyTo, correlation } = this.#waiting.splice(at, 1)[0]!.subscription
    out.tell<ShareReady>(replyTo, { kind: 'share-ready', correlation, errorCode: ErrorCode.NONE, count })
  }
}
