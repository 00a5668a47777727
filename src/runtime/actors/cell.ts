/** The actor system's record of one actor, which outlives restarts: its current instance, mailbox and outbox. */
import type { Effect, Message, Post } from '../../base/effect.ts'
import type { ActorId } from '../../base/ids.ts'
import type { Actor, Outbox, TimerId } from '../actor.ts'
import { Mailbox } from '../mailbox.ts'
import { ActorState, type Place } from './placement.ts'

export interface ActorContext {
  readonly self: ActorId
  /**
   * Numbers the instances of this actor in this process, and rises by one or two with each restart or move. It is part
   * of each correlation id, so a reply meant for an earlier instance matches no open request of this one.
   */
  readonly incarnation: number
  /** Whether this is the actor's first start in this process, rather than a restart or a move between threads. */
  readonly fresh: boolean
  /**
   * The result of {@link Actor.exportState}, if the actor has moved here and has closed without an error. Only the
   * first call of the factory gets it, so no other instance has run since.
   */
  readonly handover?: unknown
  /** Whether the previous call of the factory threw {@link Postponed}. */
  readonly wasPostponed: boolean
  /** Whether the actor was stopped while its factory ran, which may then throw instead of finishing. */
  readonly isStopped: () => boolean
  /** Call this if the actor's files may need recovery. A shutdown then counts as unclean until the factory succeeds. */
  readonly mustRecover: () => void
}

/** Thrown by an actor's factory when a retry would not help. The runtime then stops trying to start the actor. */
export class Unstartable extends Error {
  override name = 'Unstartable'
}

/**
 * Thrown by an actor's factory that waits for something outside it. The next attempt follows, but this is no crash.
 * The actor counts as placed meanwhile, and requests to it fail as they do during a restart.
 */
export class Postponed extends Error {
  override name = 'Postponed'
}

/** Thrown by a running actor that must be built again from its files. It restarts, but this is no crash. */
export class Reopening extends Error {
  override name = 'Reopening'
}

/**
 * Loads an actor's state and creates the actor. It may be called again after a crash. A failed call is retried later,
 * unless the error is {@link Unstartable}.
 */
export type ActorFactory = (context: ActorContext) => Promise<Actor>

/** The methods of the actor system to which an actor's outbox forwards its messages, timers and I/O requests. */
export interface CellHost {
  tellFrom(to: ActorId, message: Message): void
  askFrom(cell: Cell, to: ActorId, body: Message, deadlineMs: number): number
  timerFrom(cell: Cell, delayMs: number, message: Message): TimerId
  tickFrom(cell: Cell, periodMs: number, message: Message): TimerId
  cancelFrom(cell: Cell, timer: TimerId): void
  turnEndFrom(cell: Cell): void
  reportProgress(): void
  effectFrom(cell: Cell, effect: Effect): void
  postTo(cell: Cell, effectEpoch: number, message: Message): void
}

const requestBits = 20
const requestsMax = (1 << requestBits) - 1
const incarnationMask = (1 << 31 - requestBits) - 1

export class Cell implements Outbox {
  readonly self: ActorId
  readonly factory: ActorFactory
  readonly mailbox: Mailbox<Message>
  readonly #host: CellHost
  actor: Actor | undefined
  /**
   * The actor's state on this thread. It equals the state in the placement table that all threads share, except while
   * the actor moves between threads: this field is then `moving` only on the thread that it leaves.
   */
  state: ActorState = ActorState.starting
  /** The word in the placement table with which the current instance began to run. */
  place: Place = 0
  /** Incremented at each crash and stop, so that results of effects (I/O) started before then can be dropped. */
  effectEpoch = 0
  /** The number of the actor's current instance. See {@link ActorContext.incarnation}. */
  incarnation = 0
  /** The sequence number, from 1, of the actor's latest request. It forms the low bits of the correlation id. */
  #request = 0
  /** The number of consecutive restarts and failed starts. */
  attempt = 0
  /** The time at which the actor's current instance began to run. */
  runningSince = 0
  /** Whether the actor's files await recovery, after a failed `close` or {@link ActorContext.mustRecover}. */
  isUnclosed = false
  isPostponed = false
  /** Whether the actor is in the thread's queue of actors that have messages to process. */
  queued = false
  wantsTurnEnd = false
  cancelRestart: (() => void) | undefined
  /** Resolves when the last call of the factory has finished. Until then the factory may have files open. */
  launching: Promise<void> | undefined
  /** Resolves when the last `close` has finished. */
  closing: Promise<void> | undefined
  /** Settles the promise that `start` returned. */
  onStarted: ((error?: Error) => void) | undefined
  /** Delivers the result of background work, such as disk I/O, to the actor. It is replaced at each restart. */
  post!: Post

  constructor (self: ActorId, factory: ActorFactory, host: CellHost, mailboxMax: number) {
    this.self = self
    this.factory = factory
    this.mailbox = new Mailbox(mailboxMax)
    this.#host = host
    this.nextIncarnation()
  }

  nextIncarnation (): void {
    const effectEpoch = ++this.effectEpoch
    this.post = message => this.#host.postTo(this, effectEpoch, message)
  }

  /**
   * Returns the correlation id for a new request. Ids repeat after a million requests or two thousand actor restarts.
   *
   * ```
   *  bit 30                20 19             0
   *  | incarnation (11 bits) | request, from 1 |      31 bits, so V8 stores it as a small integer
   * ```
   */
  nextCorrelation (): number {
    this.#request = this.#request % requestsMax + 1
    return (this.incarnation & incarnationMask) << requestBits | this.#request
  }

  tell (to: ActorId, message: Message): void {
    this.#host.tellFrom(to, message)
  }

  ask (to: ActorId, body: Message, deadlineMs: number): number {
    return this.#host.askFrom(this, to, body, deadlineMs)
  }

  timer (delayMs: number, message: Message): TimerId {
    return this.#host.timerFrom(this, delayMs, message)
  }

  tick (periodMs: number, message: Message): TimerId {
    return this.#host.tickFrom(this, periodMs, message)
  }

  cancel (timer: TimerId): void {
    this.#host.cancelFrom(this, timer)
  }

  turnEnd (): void {
    this.#host.turnEndFrom(this)
  }

  reportProgress (): void {
    this.#host.reportProgress()
  }

  effect (effect: Effect): void {
    this.#host.effectFrom(this, effect)
  }
}
