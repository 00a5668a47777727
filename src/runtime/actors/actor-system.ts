/**
 * Runs the actors of one thread, and moves messages between them and to other threads.
 *
 * ```
 *  socket, disk, timer callbacks --> tell / post --> mailboxes --> receive --> outbox: tells, effects, timers
 *                                                        ^                        |
 *                                     incoming rings ----+                        +--> outgoing rings
 *
 *  end of a loop turn:  due timers, incoming rings, requested turn-ends, publish outgoing rings, ring doorbells, sleep
 * ```
 *
 * A message from outside any actor is received before `tell` returns, so its bytes need not outlive the call. Only
 * messages between threads are encoded. Their ring buffers are polled and published at most once per event loop turn.
 *
 * Every `ask` gets a reply. The requester's thread tracks it until the reply arrives. It fails with
 * {@link Undeliverable} when its deadline passes, or when the target's thread reports that the target crashed, stopped
 * or moved (one broadcast per such event, nothing per message). A request sent with a plain `tell` gets
 * {@link Undeliverable} only if it cannot be put into a mailbox.
 */
import { assert } from '../../base/assert.ts'
import { emptyList } from '../../base/collections/empty-list.ts'
import type { Effect, Message } from '../../base/effect.ts'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'
import {
  type Actor,
  isReply,
  isResponse,
  turnEnd,
  undeliverable,
  type Request,
  type TimerId,
  type Undeliverable
} from '../actor.ts'
import { Asks } from './asks.ts'
import { Cell, type ActorFactory, type CellHost } from './cell.ts'
import { Codecs } from '../codec.ts'
import { Doorbell } from '../rings/doorbell.ts'
import { HeldMessages } from './held-messages.ts'
import type { LinkEnds } from '../rings/link.ts'
import { Links } from '../rings/links.ts'
import { ActorLifecycle } from './actor-lifecycle.ts'
import { Mailbox } from '../mailbox.ts'
import { ActorState, type Place, Placement, stateOf, threadOf } from './placement.ts'
import { memoryOf } from '../rings/ring.ts'
import { nodeScheduler, type Scheduler } from './scheduler.ts'
import { type ActorDown, endMark, reasonOf, systemId, type SystemMessage } from './system-messages.ts'
import { systemLimits, type ActorSystemOptions, type SystemLimits, type SystemStats } from './system-options.ts'
import { beatWord, createThreadWords, currentActorWord } from '../rings/thread-words.ts'
import { nextTick, Timers } from './timers.ts'
import { TurnEnds } from './turn-ends.ts'
import { Turns } from './turns.ts'

const heldPollMs = 5
/** The length of the current turn is checked once in this many messages. */
const receivesPerCheck = 32

export class ActorSystem implements CellHost {
  readonly thread: ThreadIndex
  readonly placement: Placement
  /** Called repeatedly, between messages or steps of work, while a turn keeps the thread from reading its sockets. */
  readonly onLongTurn = new Map<'links' | 'memory' | 'moves', () => void>()
  readonly #codecs: Codecs
  readonly scheduler: Scheduler
  readonly #limits: SystemLimits
  readonly #words: Int32Array
  readonly #lifecycle: ActorLifecycle
  /** The record of each actor on this thread, indexed by actor id. {@link ActorLifecycle} maintains the array. */
  readonly #cells: readonly (Cell | undefined)[]
  readonly #links: Links
  readonly #runQueue = new Mailbox<Cell>(1 << 20, 64)
  readonly #timers: Timers<Cell>
  readonly #asks: Asks
  readonly #held: HeldMessages
  readonly #effects: Effect[] = []
  readonly #turns: Turns
  readonly #turnEnds: TurnEnds
  readonly #onTurnEnd: ((now: number) => void) | undefined
  #doorbell: Pick<Doorbell, keyof Doorbell> | undefined
  #running = false
  #closed = false
  #turnReceives = 0
  #turnCount = 0
  #receives = 0
  #framesReceived = 0
  #rejected = 0
  #crashes = 0

  // These callbacks are created once, to avoid allocating closures in every event loop turn.
  readonly #plan = (): void => this.#begin()
  readonly #hasWork = (): boolean => this.#links.hasWork()
  readonly #onIncoming = (to: ActorId, message: Message): void => this.#receiveFrame(to, message)
  readonly #betweenFrames = (): number => {
    this.#checkLong()
    return this.scheduler.clock.monotonicMs()
  }
  readonly #tellTurnEnd = (cell: Cell): void => {
    if (cell.state === ActorState.running || cell.state === ActorState.moving) this.#receiveFirst(cell, turnEnd)
  }

  readonly #onTimer = (cell: Cell, message: Message): void => this.#deliver(cell, message)
  readonly #onExpired = (requester: ActorId, correlation: number): void =>
    this.#endAsk(requester, correlation, 'expired')

  constructor (options: ActorSystemOptions = {}) {
    this.thread = options.thread ?? 0 as ThreadIndex
    this.placement = options.placement ?? new Placement()
    this.#codecs = options.codecs ?? new Codecs()
    this.scheduler = options.scheduler ?? nodeScheduler
    this.#limits = { ...systemLimits, ...options.limits }
    this.#words = new Int32Array(options.words ?? createThreadWords())
    this.#links = new Links(this.#words, this.#codecs, this.#limits)
    this.#turnEnds = new TurnEnds(this.thread)
    this.#onTurnEnd = options.onTurnEnd
    this.#timers = new Timers(this.#limits.timersMax)
    this.#asks = new Asks(this.#limits.asksMax, this.#limits.lateRepliesMax)
    this.#held = new HeldMessages(this.#codecs, { bytesMax: this.#limits.heldBytesMax, waitMs: this.#limits.heldMs })
    this.#turns = new Turns(this.scheduler, this.#limits.restMs, () => this.#runTurn(), this.#plan)
    this.#lifecycle = new ActorLifecycle({
      thread: this.thread,
      placement: this.placement,
      scheduler: this.scheduler,
      limits: this.#limits,
      onEvent: options.onEvent ?? (() => {}),
      begin: () => {
        this.#begin()
        return this.now
      },
      runStarted: cell => this.#runStarted(cell),
      runLeaving: cell => {
        this.#call(cell, actor => actor.leaving?.(cell))
        this.#drain()
      },
      forget: (cell, version, reason) => this.#forget(cell, version, reason),
      allMarked: marks => this.#links.every(thread => marks.has(thread))
    })
    this.#cells = this.#lifecycle.cells
    this.#doorbell = options.openDoorbell?.(this.#plan)
    for (const ends of options.links ?? []) this.connect(ends)
  }

  /** Returns for how long messages have waited for space in the ring to another thread. */
  lagMs (nowMs: number): number {
    return this.#links.lagMs(nowMs)
  }

  dropIdleBuffers (): void {
    this.#codecs.dropIdle()
  }

  /** The monotonic time in milliseconds at which the current turn of the event loop began. */
  get now (): number {
    return this.#turns.now
  }

  /**
   * The number of the current event loop turn. Bytes that an actor passes to another on the same thread without copying
   * them are consumed before this number changes.
   */
  get turn (): number {
    return this.#turnCount
  }

  /** The number of messages that this thread's actors have received. */
  get receives (): number {
    return this.#receives
  }

  // ---- From outside: socket callbacks, programs, tests

  /**
   * Sends a message from outside any actor. When this returns, the message has been received, put into a ring or
   * rejected, and so have all messages that it caused on this thread. This does not hold for calls from within a
   * `receive` or an effect.
   */
  tell (to: ActorId, message: Message): void {
    this.#begin()
    const cell = this.#cells[to]
    if (cell?.state === ActorState.running) this.#deliverNow(cell, message)
    else this.#route(to, message)
    this.#drain()
  }

  /**
   * Like {@link tell}, but tracks the message as a request of the actor `message.replyTo` on this thread, which has
   * chosen the correlation id itself. Only the network actor does so: it encodes an array index in each id, so that the
   * hot path needs no map. Such an actor must not also call `Outbox.ask`, whose generated ids could collide with its
   * own.
   */
  ask (to: ActorId, message: Request, deadlineMs: number): void {
    this.#begin()
    this.#ask(to, message, deadlineMs)
    this.#drain()
  }

  /** Stops tracking a request. A reply that still arrives is delivered like any other message. */
  forget (requester: ActorId, correlation: number): void {
    this.#asks.settle(requester, correlation)
  }

  /** Returns an actor's current state, so that a network actor can wait instead of sending to a moving actor. */
  stateOf (id: ActorId): ActorState {
    return stateOf(this.placement.lookup(id))
  }

  // ---- Starting and stopping actors

  /**
   * Starts an actor on this thread, and resolves when it runs. Failed starts are retried with back-off.
   * @param handover  the result of {@link leave} on the actor's previous thread
   * @throws if the actor was stopped before it ran, or the runtime gave up trying to start it
   */
  async start (id: ActorId, factory: ActorFactory, handover?: unknown): Promise<void> {
    assert(!this.#closed, 'actor system is closed')
    await this.#lifecycle.start(new Cell(id, factory, this, this.#limits.mailboxMax), handover)
  }

  /** Stops an actor permanently. Requests that wait for it are rejected, and its `close` is awaited. */
  async stop (id: ActorId): Promise<void> {
    await this.#lifecycle.stop(id)
  }

  /**
   * Ends an actor on this thread so that it can start on another. The placement table already shows it as `moving`.
   * Resolves when every other thread has confirmed with {@link markEnd} that it will send the actor nothing more here,
   * and the actor's `close` has completed.
   * @returns the result of {@link Actor.exportState}
   */
  async leave (id: ActorId): Promise<unknown> {
    return await this.#lifecycle.leave(id)
  }

  /** Called while `actor` is leaving the given thread. Promises that thread no more messages for it from this one. */
  markEnd (actor: ActorId, to: ThreadIndex): void {
    if (to === this.thread) return
    this.#begin()
    this.#links.get(to)?.send(systemId, endMark(actor, this.thread), true)
  }

  /**
   * Stops every actor, cancels the thread's timer, and stops listening for wake-ups from other threads.
   * @returns whether all actors have closed without an error
   */
  async close (onStep: () => void = () => {}): Promise<boolean> {
    if (this.#closed) return true
    const clean = await this.#lifecycle.stopAll(onStep)
    this.#closed = true
    this.#turns.close()
    this.#doorbell?.close()
    return clean
  }

  // ---- Other threads

  /** Connects another thread. If it replaces a dead thread, unread messages in the old ring buffers are dropped. */
  connect (ends: LinkEnds): void {
    this.#links.connect(ends)
    // An actor that is moving to another thread waits until every thread has stopped sending to it here. The new thread
    // has sent nothing yet, so count it as having stopped.
    this.#lifecycle.markAll(ends.thread)
    this.#doorbell ??= new Doorbell(this.#words, this.#plan, this.#limits.sleepMs)
    this.#begin()
  }

  /** Disconnects a dead peer thread, and fails the requests that wait for its actors. */
  disconnect (thread: ThreadIndex): void {
    this.#begin()
    this.#links.disconnect(thread)
    this.#asks.endThread(thread, (requester, correlation) => this.#endAsk(requester, correlation, 'restarting'))
    this.#lifecycle.markAll(thread)
    this.#drain()
  }

  /**
   * Called after the date was set by hand, for example in a test. Lets each actor do the work that is now due, and
   * returns whether any actor did something or is still busy.
   */
  followDate (): boolean {
    this.#begin()
    let isBusy = false
    for (const cell of this.#cells) {
      if (cell?.state === ActorState.running) {
        this.#call(cell, actor => {
          isBusy = actor.followDate?.(cell, this.now) === true || isBusy
        })
      }
      this.#drain()
    }
    return isBusy
  }

  /** Returns the earliest {@link Actor.nextJobMs}. */
  nextJobMs (): number {
    const running = this.#cells.filter(cell => cell?.state === ActorState.running)
    return running.reduce((firstMs, cell) => Math.min(firstMs, cell!.actor!.nextJobMs?.() ?? Infinity), Infinity)
  }

  /** Calls {@link Actor.checkInvariants} of each running actor. */
  checkInvariants (): void {
    for (const cell of this.#cells) if (cell?.state === ActorState.running) cell.actor!.checkInvariants?.()
  }

  get postponedCount (): number {
    return this.#cells.filter(cell => cell?.isPostponed).length
  }

  /** The number of actors that are down because their files could not be closed or recovered, or that are postponed. */
  get unrecoveredCount (): number {
    return this.#lifecycle.cells.filter(cell => cell && (cell.isPostponed || (cell.isUnclosed && cell.attempt > 0)))
      .length
  }

  stats (): SystemStats {
    return {
      turns: this.#turnCount,
      receives: this.#receives,
      framesReceived: this.#framesReceived,
      framesSent: this.#links.sum(link => link.framesSent),
      framesWaited: this.#links.sum(link => link.framesWaited),
      doorbellRings: this.#links.sum(link => link.doorbellRings),
      rejected: this.#rejected,
      crashes: this.#crashes,
      openAsks: this.#asks.count,
      timers: this.#timers.count,
      waitingBytes: this.#links.sum(link => link.waitingBytes),
      heldBytes: this.#held.bytes
    }
  }

  // ---- Calls that actors make through their outboxes

  tellFrom (to: ActorId, message: Message): void {
    this.#begin()
    this.#route(to, message)
  }

  askFrom (cell: Cell, to: ActorId, body: Message, deadlineMs: number): number {
    this.#begin()
    let correlation = cell.nextCorrelation()
    // Skip correlation ids that are still in use. The loop is short, because ids far outnumber open requests.
    while (this.#asks.awaits(cell.self, correlation)) correlation = cell.nextCorrelation()
    this.#ask(to, { ...body, replyTo: cell.self, correlation }, deadlineMs)
    return correlation
  }

  timerFrom (cell: Cell, delayMs: number, message: Message): TimerId {
    this.#begin()
    return this.#timers.add(cell, this.now + delayMs, message)
  }

  tickFrom (cell: Cell, periodMs: number, message: Message): TimerId {
    this.#begin()
    return this.#timers.add(cell, nextTick(this.now, periodMs), message)
  }

  cancelFrom (cell: Cell, timer: TimerId): void {
    this.#timers.cancel(timer, cell)
  }

  turnEndFrom (cell: Cell): void {
    this.#begin()
    this.#turnEnds.ask(cell)
  }

  reportProgress (): void {
    assert(++this.#turnReceives <= this.#limits.receivesPerTurnMax, 'endless work in one turn')
    this.#checkLong()
  }

  effectFrom (cell: Cell, effect: Effect): void {
    if (this.#running) this.#effects.push(effect)
    else effect.run(cell.post)
  }

  postTo (cell: Cell, effectEpoch: number, message: Message): void {
    if (cell.effectEpoch !== effectEpoch || this.#closed) return
    this.#begin()
    this.#deliverNow(cell, message)
    this.#drain()
  }

  // ---- Routing

  #ask (to: ActorId, message: Request, deadlineMs: number): void {
    // The target is looked up only once, because another thread can begin to move it at any time. With two lookups, the
    // request could be recorded for the target's old instance and fail when that ends, yet be delivered to the new
    // instance. Its sender would then retry a request that is also carried out.
    const place = this.#placeOf(to)
    if (this.#asks.open(message.replyTo, message.correlation, to, place, this.now + deadlineMs)) {
      this.#route(to, message, place)
    } else this.#reject(message, 'mailbox-full')
  }

  /** An actor that runs here gets a request even if the table already says that it moves. */
  #placeOf (id: ActorId): Place {
    const cell = this.#cells[id]
    return cell?.state === ActorState.running ? cell.place : this.placement.lookup(id)
  }

  #route (to: ActorId, message: Message, place?: Place): void {
    const cell = this.#cells[to]
    if (cell !== undefined && cell.state === ActorState.running) {
      this.#deliver(cell, message)
      return
    }
    place ??= this.placement.lookup(to)
    const state = stateOf(place)
    // Messages to a moving actor are buffered. Responses go to its old instance, or are dropped if that has ended.
    if ((state === ActorState.moving || this.#held.has(to)) && !isResponse(message)) {
      const { replyTo, correlation } = message as Partial<Request>
      if (!this.#held.push(to, message, this.now)) this.#reject(message, 'moved')
      else if (replyTo !== undefined) this.#asks.hold(replyTo, correlation!, to)
    } else if (cell?.state === ActorState.moving) {
      this.#deliver(cell, message)
    } else if (state === ActorState.running || state === ActorState.moving) {
      const link = this.#links.get(threadOf(place))
      if (link === undefined) this.#reject(message, 'restarting')
      else if (!link.send(to, message, isReply(message))) {
        // The requester gets `undeliverable` in place of a reply that is too large.
        if (isReply(message)) link.send(to, undeliverable(message.correlation, 'mailbox-full'), true)
        else this.#reject(message, 'mailbox-full')
      }
    } else {
      this.#reject(message, reasonOf(state))
    }
  }

  #receiveFrame (to: ActorId, message: Message): void {
    if (to === systemId) {
      this.#handle(message as SystemMessage)
    } else {
      const cell = this.#cells[to]
      if (cell !== undefined && (cell.state === ActorState.running || cell.state === ActorState.moving)) {
        this.#deliverNow(cell, message)
      } else this.#reject(message, reasonOf(this.stateOf(to)))
    }
    // Process the message now, because it may point into the ring buffer, whose space will be reused.
    this.#drain()
  }

  #deliver (cell: Cell, message: Message): void {
    const { replyTo, correlation } = message as Partial<Request>
    if (replyTo !== undefined) {
      if (cell.mailbox.count >= this.#limits.mailboxRequestsMax) return this.#reject(message, 'mailbox-full')
    } else if (correlation !== undefined && !this.#asks.accept(cell.self, correlation)) {
      return
    }
    this.#enqueue(cell, message)
  }

  /**
   * Like `#deliver`, for a caller that drains next. If no actor has work, the message skips the mailbox, which is
   * rarely in the processor's cache when a thread has many partitions.
   */
  #deliverNow (cell: Cell, message: Message): void {
    const isTracked = (message as Partial<Request>).correlation !== undefined
    if (isTracked || this.#running || this.#runQueue.count > 0) return this.#deliver(cell, message)
    this.#receiveFirst(cell, message)
  }

  /** Runs an actor as if the message were the first in its mailbox. */
  #receiveFirst (cell: Cell, message: Message): void {
    this.#running = true
    this.#receive(cell, message)
    if (cell.queued) this.#emptyMailbox(cell)
    this.#running = false
  }

  #emptyMailbox (cell: Cell): void {
    for (let message; (message = cell.mailbox.shift()) !== undefined;) this.#receive(cell, message)
  }

  #enqueue (cell: Cell, message: Message): void {
    if (!cell.mailbox.push(message)) return this.#reject(message, 'mailbox-full')
    if (cell.queued) return
    cell.queued = true
    this.#runQueue.push(cell)
  }

  /** Replies `undeliverable` to a request that cannot be delivered. Other messages are dropped. */
  #reject (message: Message, reason: Undeliverable['reason']): void {
    const { replyTo, correlation } = message as Partial<Request>
    if (replyTo === undefined || correlation === undefined) return
    this.#rejected++
    this.#route(replyTo, undeliverable(correlation, reason))
  }

  /** Sends `undeliverable` to a requester whose request has ended without a reply. */
  #endAsk (requester: ActorId, correlation: number, reason: Undeliverable['reason']): void {
    const cell = this.#cells[requester]
    if (cell !== undefined) this.#enqueue(cell, undeliverable(correlation, reason))
  }

  #handle (message: SystemMessage): void {
    if (message.kind === 'actor-down') {
      this.#asks.endTarget(
        message.actor,
        message.version,
        (requester, correlation) => this.#endAsk(requester, correlation, message.reason)
      )
    } else {
      this.#lifecycle.mark(message.actor, message.from)
    }
  }

  // ---- Running

  /** Reads the clock and schedules `#runTurn`, once per event loop turn. Call it before adding to a mailbox. */
  #begin (): void {
    if (this.#turns.begin()) this.#doorbell?.awake()
  }

  #drain (): void {
    if (this.#running) return
    this.#running = true
    for (let cell; (cell = this.#runQueue.shift()) !== undefined;) {
      cell.queued = false
      this.#emptyMailbox(cell)
    }
    this.#running = false
  }

  #checkLong (): void {
    if (this.onLongTurn.size === 0 || !this.#turns.checkLong()) return
    // A thread that gets through its messages is busy, not hung. `receivesPerTurnMax` ends an endless exchange.
    Atomics.add(this.#words, beatWord, 1)
    for (const callback of this.onLongTurn.values()) callback()
  }

  #receive (cell: Cell, message: Message): void {
    if (++this.#receives % receivesPerCheck === 0) this.#checkLong()
    // Record which actor is running. A non-atomic store will do: it is read only to report a hung or exited thread.
    this.#words[currentActorWord] = cell.self
    try {
      assert(++this.#turnReceives <= this.#limits.receivesPerTurnMax, 'endless message loop between actors')
      cell.actor!.receive(message, cell, this.now)
      if (this.#effects.length > 0) this.#runEffects(cell)
    } catch (error) {
      this.#crash(cell, error)
    }
  }

  #crash (cell: Cell, error: unknown): void {
    try {
      cell.actor?.crashed?.(cell)
    } catch {
      // The actor's state may be broken. The first error is the one to report.
    }
    this.#effects.length = 0
    this.#crashes++
    this.#lifecycle.crash(cell, error)
  }

  #runEffects (cell: Cell): void {
    // The list cannot grow during this loop: even a result that an effect posts at once only waits in the mailbox.
    for (let i = 0; i < this.#effects.length; i++) this.#effects[i]!.run(cell.post)
    emptyList(this.#effects)
  }

  #runTurn (): void {
    if (this.#closed) return
    this.#turnCount++
    let busy = this.#turnReceives > 0
    this.#turnReceives = 0
    this.#timers.fire(this.now, this.#onTimer)
    this.#asks.expire(this.now, this.#onExpired)
    this.#drain()
    const frames = this.#links.receive(this.#onIncoming, this.#betweenFrames)
    this.#framesReceived += frames
    if (!this.#held.isEmpty) this.#releaseHeld()
    this.#endTurn()
    busy ||= frames > 0
    const { rested } = this.#turns
    this.#links.publish(busy && !rested)
    this.#turns.end()
    // A busy thread stays awake for another turn if other threads have just sent messages, because more are likely to
    // follow. Any thread does if another still has to be woken, or an actor waits for a `turn-end` message.
    const more = (frames > 0 && !rested) || this.#links.needsWakeUp || !this.#turnEnds.isEmpty
    if (more || (this.#doorbell !== undefined && !this.#doorbell.sleep(this.#hasWork))) this.#begin()
    const held = this.#held.isEmpty ? Infinity : this.now + heldPollMs
    this.#turns.arm(Math.min(this.#timers.next, this.#asks.next, held))
    this.#onTurnEnd?.(this.now)
  }

  #endTurn (): void {
    for (let left = this.#limits.turnEndRoundsMax; left > 0 && this.#turnEnds.tellRound(this.#tellTurnEnd); left--) {
      this.#drain()
    }
    this.#turnEnds.tellGateway(this.#tellTurnEnd)
    this.#drain()
  }

  #releaseHeld (): void {
    for (const [to, frames, expired] of this.#held.takeReady(this.now, id => this.stateOf(id) !== ActorState.moving)) {
      const place = this.#placeOf(to)
      const link = this.#links.get(threadOf(place))
      this.#asks.release(to, place)
      for (const { code, bytes } of frames) {
        if (
          !expired && stateOf(place) === ActorState.running && link !== undefined && link.sendEncoded(to, code, bytes)
        ) continue
        const message = this.#codecs.decode(
          code,
          memoryOf(bytes.buffer, bytes.byteOffset, bytes.byteLength),
          0,
          bytes.byteLength
        )
        if (expired) this.#reject(message, 'moved')
        else this.#route(to, message, place)
      }
      this.#drain()
    }
  }

  /** Calls the actor's `started` hook, before the actor gets its first message. */
  #runStarted (cell: Cell): void {
    this.#call(cell, actor => actor.started?.(cell, this.now))
    // Deliver the messages that were buffered during the actor's move now, so that newer ones cannot overtake them.
    if (!this.#held.isEmpty) this.#releaseHeld()
    this.#drain()
  }

  /** Calls an actor without a message, with the same handling of effects and crashes as `receive`. */
  #call (cell: Cell, step: (actor: Actor) => void): void {
    assert(!this.#running, 'actors are called between receives')
    this.#running = true
    try {
      step(cell.actor!)
      this.#runEffects(cell)
    } catch (error) {
      this.#crash(cell, error)
    }
    this.#running = false
  }

  /**
   * Drops the timers, requests and mailbox of an actor that has crashed, stopped or moved. Tells all threads to expect
   * no reply to requests that they sent while the actor's version in the placement table was older than `version`.
   */
  #forget (cell: Cell, version: number, reason: Undeliverable['reason']): void {
    this.#timers.cancelAll(cell)
    this.#asks.forgetRequester(cell.self)
    for (let message; (message = cell.mailbox.shift()) !== undefined;) this.#reject(message, reason)
    const message: ActorDown = { kind: 'actor-down', actor: cell.self, version, reason }
    this.#handle(message)
    this.#links.broadcast(systemId, message)
    this.#drain()
  }
}
