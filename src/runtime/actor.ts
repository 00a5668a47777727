/**
 * The actor model. An actor has a logical id, a typed union of messages, and one `receive`, which is the only place
 * where its state changes. `receive` does not await, read a clock, draw random numbers or do I/O. Effects leave through
 * the outbox, and their results return as messages.
 */
import type { Effect, EffectSink, Message } from '../base/effect.ts'
import type { ActorId } from '../base/ids.ts'

export { type Message }

declare const replyType: unique symbol

/**
 * A message that expects a reply of the type `R`. If its target is gone, restarting, moved or full, the system replies
 * with {@link Undeliverable}.
 */
export interface Request<R extends Reply = Reply> extends Message {
  readonly replyTo: ActorId
  /** A uint32 that is unique among the requester's open requests. The reply carries it back. */
  readonly correlation: number
  /** No message has this field. It only lets the compiler find `R`. */
  readonly [replyType]?: R
}

export type ReplyTo<R extends Request> = NonNullable<R[typeof replyType]>

/** A request without its `replyTo` and `correlation`. */
export type RequestBody<R extends Request> = R extends Request ? Omit<R, 'replyTo' | 'correlation'> : never

export interface Reply extends Message {
  readonly correlation: number
}

export function isReply (message: Message): message is Reply {
  const { replyTo, correlation } = message as Partial<Request>
  return replyTo === undefined && correlation !== undefined
}

/**
 * A message that completes earlier work of its receiver, and may be lost or reordered. Like a reply, it is not held for
 * an actor that moves, because the move waits for that work.
 */
export interface Response extends Message {
  readonly isResponse?: boolean
}

export const isResponse = (message: Message): boolean => isReply(message) || (message as Response).isResponse === true

export interface Undeliverable extends Reply {
  readonly kind: 'undeliverable'
  readonly reason: 'dead' | 'restarting' | 'moved' | 'mailbox-full' | 'expired'
}

export function undeliverable (correlation: number, reason: Undeliverable['reason']): Undeliverable {
  return { kind: 'undeliverable', correlation, reason }
}

/** Delivered to an actor that called {@link Outbox.turnEnd}, once this event loop turn has read all its input. */
export interface TurnEnd extends Message {
  readonly kind: 'turn-end'
}
export const turnEnd: TurnEnd = { kind: 'turn-end' }

export type TimerId = number

/**
 * Lets an actor send messages, set timers and start side effects such as I/O. When sending an object literal, name its
 * type so that the compiler checks it: `out.tell<Fetched>(to, { … })`.
 */
export interface Outbox extends EffectSink {
  readonly self: ActorId
  /**
   * Sends a message, which is delivered after `receive` returns. Order is kept per sender and receiver. Bytes in the
   * message are valid only inside the receiver's `receive`.
   */
  tell<M extends Message>(to: ActorId, message: NoInfer<M>): void
  /**
   * Sends a request. This actor receives the reply, or an {@link Undeliverable} 'expired' if none arrives within
   * `deadlineMs`. A later reply is dropped.
   * @returns the correlation of the reply, above 0. It differs from those of the actor's other open requests, and from
   *   those of its earlier incarnations
   */
  ask<M extends Request>(to: ActorId, body: NoInfer<RequestBody<M>>, deadlineMs: number): number
  /** Delivers `message` to this actor after at least `delayMs`. The timer may fire late, and a restart cancels it. */
  timer<M extends Message>(delayMs: number, message: NoInfer<M>): TimerId
  /**
   * Delivers `message` once, when the thread's clock next passes a multiple of `periodMs`. Actors with the same period
   * therefore run in the same event loop turn, and their messages are sent together.
   */
  tick<M extends Message>(periodMs: number, message: NoInfer<M>): TimerId
  /** Cancels a timer. If it has just fired, its message may already be in the mailbox, and is still delivered. */
  cancel(timer: TimerId): void
  /** Requests one {@link turnEnd} message at the end of this event loop turn, however often it is called. */
  turnEnd(): void
  /**
   * Reports that one step of long work is done. The thread reads no sockets during such work, so it uses this moment to
   * show other brokers that it lives. No actor receives a message meanwhile.
   */
  reportProgress(): void
  effect(effect: Effect): void
}

/** Calls {@link Outbox.reportProgress} once in 16,384 rounds of a loop that may have millions. */
export function reportProgressAt (round: number, out: Outbox): void {
  if ((round & 0x3fff) === 0x3fff) out.reportProgress()
}

export interface Actor<M extends Message = Message> {
  /** Called once before the first `receive`, to set initial timers and send initial messages. */
  started?(out: Outbox, now: number): void
  /** @param now monotonic milliseconds, the same for all messages of one event loop turn */
  receive(message: M, out: Outbox, now: number): void
  /**
   * Does the work that is due after the manual clock has moved; see `clock: 'manual'`. It is called in successive event
   * loop turns until no actor has work left.
   * @returns whether the actor did something that may cause work for others, or is waiting for work that it started
   */
  followDate?(out: Outbox, now: number): boolean
  /** Returns the next date at which a job may become ready, or Infinity. The manual clock stops there. */
  nextJobMs?(): number
  /** Called when a move to another thread begins. Work that the actor would begin by itself must now wait. */
  leaving?(out: Outbox): void
  /**
   * Returns false while the actor is working on a reply. A move to another thread waits briefly until this returns
   * true. Requests that only wait for another party need not count as work, because they can wait on the new thread.
   * @param waitedMs  how long the move has been waiting
   */
  idle?(waitedMs: number): boolean
  /**
   * Returns what the actor's next instance cannot learn from its files, as plain data. It is called when the actor
   * leaves its thread, between the last `receive` and `close`. See `ActorContext.handover`.
   */
  exportState?(): unknown
  /**
   * Throws if the actor's state contradicts itself. Tests call it between two messages, and production never does, so
   * it may visit the whole state. It changes nothing.
   */
  checkInvariants?(): void
  /** Called when the actor has thrown, before `close`. It may send last messages; effects and timers are dropped. */
  crashed?(out: Outbox): void
  /**
   * Finishes the work in flight, and releases files and memory. Called once, after the last `receive`.
   * @param onStep  extends the timeout of a shutdown. Call it after each step of long work
   */
  close?(onStep?: () => void): Promise<void>
}
