/** What the actor system keeps for one actor: the actor itself across its incarnations, its mailbox, and the outbox it sees. */
import type { Effect, Message, Post } from '../base/effect.ts'
import type { ActorId } from '../base/domain/ids.ts'
import type { Actor, Outbox, TimerId } from './actor.ts'
import { Mailbox } from './mailbox.ts'
import { ActorState } from './placement.ts'

/** What a factory is told about the actor that it makes. */
export interface ActorContext {
  readonly self: ActorId
  /**
   * Counts the lives of the actor in this process, up by one or two each time. Correlations contain it: an answer meant for an
   * earlier incarnation matches no open request of this one.
   */
  readonly incarnation: number
  /** Crashes and failed starts since the actor last ran well. */
  readonly attempt: number
  /** It has not run before in this process, here or on another thread. */
  readonly fresh: boolean
}

/** What a factory throws when trying again would not help: its actor is given up. */
export class Unstartable extends Error {
  override name = 'Unstartable'
}

/** Makes an actor, reading what it needs first. May be called again after a crash; a rejection is tried again later, unless it is {@link Unstartable}. */
export type ActorFactory = (context: ActorContext) => Promise<Actor>

/** The part of the actor system that outboxes reach. */
export interface CellHost {
  tellFrom(to: ActorId, message: Message): void
  askFrom(cell: Cell, to: ActorId, body: Message, deadlineMs: number): number
  timerFrom(cell: Cell, delayMs: number, message: Message): TimerId
  tickFrom(cell: Cell, periodMs: number, message: Message): TimerId
  cancelFrom(cell: Cell, timer: TimerId): void
  turnEndFrom(cell: Cell): void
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
  /** As in the placement table, and `moving` only on the thread that the actor leaves. */
  state: ActorState = ActorState.starting
  /** Counted up at each crash and stop: results of effects of an earlier one are dropped. */
  effectEpoch = 0
  /** See {@link ActorContext.incarnation}. */
  incarnation = 0
  /** Number of the newest request, from 1. */
  #request = 0
  /** Crashes and failed starts in a row. */
  attempt = 0
  /** When the present incarnation began to run. */
  runningSince = 0
  /** In the run queue. */
  queued = false
  wantsTurnEnd = false
  /** Prevents the restart that is planned. */
  cancelRestart: (() => void) | undefined
  /** The end of the last run of the factory: until then it may have files open. */
  launching: Promise<void> | undefined
  /** The end of the last `close`. */
  closing: Promise<void> | undefined
  /** Settles the promise that `start` returned. */
  onStarted: ((error?: Error) => void) | undefined
  /** One per incarnation, shared by all its effects. */
  post!: Post

  constructor (self: ActorId, factory: ActorFactory, host: CellHost, mailboxMax: number) {
    this.self = self
    this.factory = factory
    this.mailbox = new Mailbox(mailboxMax)
    this.#host = host
    this.nextIncarnation()
  }

  nextIncarnation (): number {
    const effectEpoch = ++this.effectEpoch
    this.post = message => this.#host.postTo(this, effectEpoch, message)
    return effectEpoch
  }

  /**
   * Returns the correlation that follows the last one. It comes again after a million requests, or two thousand lives.
   *
   * ```
   *  bit 30           20 19               0
   *  | life (11 bits)   | request, from 1 |      a small integer, for V8 too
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

  effect (effect: Effect): void {
    this.#host.effectFrom(this, effect)
  }
}
