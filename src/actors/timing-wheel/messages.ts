/** What a thread's timing wheel is told, and tells. All of it stays on the thread: nothing is encoded. */
import type { ActorId } from '../../base/domain/ids.ts'
import type { Message } from '../../base/effect.ts'
import type { Request } from '../../runtime/actor.ts'

/** Wants to be told when these are due. What an owner does not want any more, it passes over when it is told. */
export interface WheelAdd extends Message {
  readonly kind: 'wheel-add'
  readonly owner: ActorId
  /** Numbers of the owner's own, and when each is due: milliseconds since 1970. Borrowed. */
  readonly items: readonly number[]
  readonly dueTimes: readonly number[]
}

/** The owner wants to be told of nothing more. */
export interface WheelForget extends Message {
  readonly kind: 'wheel-forget'
  readonly owner: ActorId
}

/** Never answered: the owner hears of the question's end when the wheel has crashed, and with it lost all that it was told. */
export interface WheelWatch extends Request {
  readonly kind: 'wheel-watch'
}

/** These are due. Borrowed. */
export interface WheelDue extends Message {
  readonly kind: 'wheel-due'
  readonly items: readonly number[]
  /** By the wheel's clock, milliseconds since 1970. */
  readonly nowMs: number
  /** More may be due by now, in any order: further messages follow, of which the last has false and may be empty. */
  readonly isPartial: boolean
}

/** The clock has jumped ahead, and the wheel goes by an earlier date for now. */
export interface ClockJump {
  /** The wheel's date, in milliseconds since 1970. */
  readonly dateMs: number
  /** After so long it believes the clock. */
  readonly leftMs: number
}

export type WheelRequest = WheelAdd | WheelForget | WheelWatch
