/**
 * What an actor is: a logical id, a typed message union, and one `receive` that is the only place its state changes.
 * Inside `receive` there is no await, no clock, no chance and no I/O: effects leave through the outbox and come back as messages.
 */
import type { Effect, EffectSink, Message } from '../base/effect.ts'
import type { ActorId } from '../base/domain/ids.ts'

export { type Message }

/** A message that wants an answer. If its target is gone, restarting, moved or full, the system answers with {@link Undeliverable}. */
export interface Request extends Message {
  readonly replyTo: ActorId
  /** Unique among the asker's open requests; the reply carries it back. A uint32. */
  readonly correlation: number
}

/** A request before it says whom to answer. */
export type RequestBody<R extends Request> = R extends Request ? Omit<R, 'replyTo' | 'correlation'> : never

export interface Reply extends Message {
  readonly correlation: number
}

export function isReply (message: Message): message is Reply {
  const { replyTo, correlation } = message as Partial<Request>
  return replyTo === undefined && correlation !== undefined
}

export interface Undeliverable extends Reply {
  readonly kind: 'undeliverable'
  readonly reason: 'dead' | 'restarting' | 'moved' | 'mailbox-full' | 'expired'
}

export function undeliverable (correlation: number, reason: Undeliverable['reason']): Undeliverable {
  return { kind: 'undeliverable', correlation, reason }
}

/** Delivered to an actor that called {@link Outbox.turnEnd}: all sockets and rings of this loop turn were read. */
export interface TurnEnd extends Message {
  readonly kind: 'turn-end'
}
export const turnEnd: TurnEnd = { kind: 'turn-end' }

export type TimerId = number

/** What sends an object literal names its type, so that the compiler checks it: `out.tell<Fetched>(to, { … })`. */
export interface Outbox extends EffectSink {
  readonly self: ActorId
  /** Delivered after `receive` returns; order per sender and receiver is kept. Bytes inside are valid only inside the receiver's `receive`. */
  tell<M extends Message>(to: ActorId, message: NoInfer<M>): void
  /**
   * Sends a question to which this actor gets the answer, or an {@link Undeliverable} 'expired' if none came within `deadlineMs`; an
   * answer after that is dropped.
   * @returns the correlation of the answer, above 0. No other open request of the actor has it, and none of its earlier incarnations
   */
  ask<M extends Request>(to: ActorId, body: NoInfer<RequestBody<M>>, deadlineMs: number): number
  /** Delivers `message` to this actor after at least `delayMs`. It may be late; a restart forgets it. */
  timer<M extends Message>(delayMs: number, message: NoInfer<M>): TimerId
  /**
   * Delivers `message` once, when the thread's clock next passes a multiple of `periodMs`. So what many actors do at the same pace they
   * do in the same turn, and what they send leaves together.
   */
  tick<M extends Message>(periodMs: number, message: NoInfer<M>): TimerId
  /** Forgets a timer. One that was due in this turn may be on its way already, and comes. */
  cancel(timer: TimerId): void
  /** Asks for one {@link turnEnd} at the end of this loop turn; asking twice in a turn gives one. */
  turnEnd(): void
  effect(effect: Effect): void
}

export interface Actor<M extends Message = Message> {
  /** Called once, before the first `receive`: the place for first timers and tells. */
  started?(out: Outbox, now: number): void
  /** @param now monotonic milliseconds, the same for all messages of one turn */
  receive(message: M, out: Outbox, now: number): void
  /**
   * The date was moved by hand, see `clock: 'manual'`: does what is due by it at once. It is called turn after turn, until no actor has
   * anything left to do.
   * @returns whether it did something that others may have to follow, or waits for something that it began
   */
  followDate?(out: Outbox, now: number): boolean
  /** False while something it took is on its way to an answer. A move waits a moment for it; what waits for others may go on waiting elsewhere. */
  idle?(): boolean
  /** Finishes what is in flight and gives up files and memory. Called once, after the last `receive`. */
  close?(): Promise<void>
}
