/** The messages to and from a thread's timing wheel. They stay on the thread, so they are never encoded. */
import type { ActorId } from '../../base/ids.ts'
import type { Message } from '../../base/effect.ts'
import type { Request } from '../../runtime/actor.ts'

/**
 * Schedules items for an owner. Single items cannot be cancelled: the owner ignores obsolete ones when they are due.
 */
export interface WheelAdd extends Message {
  readonly kind: 'wheel-add'
  readonly owner: ActorId
  /**
   * The items' ids, which the owner chooses, and (below) their due times in milliseconds since 1970. The wheel must not
   * keep either array, because the sender may reuse it.
   */
  readonly items: readonly number[]
  readonly dueTimes: readonly number[]
}

/** Cancels all items of the owner. */
export interface WheelForget extends Message {
  readonly kind: 'wheel-forget'
  readonly owner: ActorId
}

/**
 * A request that the wheel never replies to. It fails when the wheel crashes, which tells the owner that all its items
 * are lost.
 */
export interface WheelWatch extends Request {
  readonly kind: 'wheel-watch'
}

/**
 * Tells an actor that items which it scheduled are due. The receiver must not keep the array after handling the
 * message.
 */
export interface WheelDue extends Message {
  readonly kind: 'wheel-due'
  readonly items: readonly number[]
  /** The wheel's date, in milliseconds since 1970. */
  readonly nowMs: number
  /**
   * Whether more items may already be due, including ones with earlier due times than these. If so, further messages
   * follow. The last one has `isPartial` false and may be empty.
   */
  readonly isPartial: boolean
}

export type WheelRequest = WheelAdd | WheelForget | WheelWatch
