/** Starts, restarts, moves and stops the actors of one thread. */
import { backOffMs } from '../../base/back-off.ts'
import { assert } from '../../base/assert.ts'
import type { Message } from '../../base/effect.ts'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'
import { isError } from '../../base/host/realms.ts'
import type { Actor, Undeliverable } from '../actor.ts'
import { type ActorContext, type Cell, Postponed, Reopening, Unstartable } from './cell.ts'
import { ActorState, stateOf, versionOf, type Placement } from './placement.ts'
import type { OnRuntimeEvent } from '../runtime-event.ts'
import { afterRunningFor, type Scheduler } from './scheduler.ts'
import type { SystemLimits } from './system-options.ts'

/** The maximum number of actors that close concurrently when the thread shuts down. */
const closingMax = 64
const postponedMs = 1000
/** The message of the error with which a start fails if the actor is stopped meanwhile. */
export const stoppedBeforeStart = 'actor was stopped before it ran'

export interface LifecycleHost {
  readonly thread: ThreadIndex
  readonly placement: Placement
  readonly scheduler: Scheduler
  readonly limits: SystemLimits
  readonly onEvent: OnRuntimeEvent
  /** Marks the start of an event loop turn, if not yet marked. Returns the turn's time in monotonic milliseconds. */
  begin(): number
  /** Calls `started` on an actor that has just become `running`. */
  runStarted(cell: Cell): void
  /** Calls `leaving` on an actor that has just become `moving`. */
  runLeaving(cell: Cell): void
  /**
   * Cleans up after an actor has crashed, stopped or moved. Cancels its own timers and requests, and fails the requests
   * that were sent to it while its version in the placement table was older than `version`.
   */
  forget(cell: Cell, version: number, reason: Undeliverable['reason']): void
  /** Returns whether every connected thread is in `marks`, the threads that have stopped sending to an actor. */
  allMarked(marks: ReadonlySet<ThreadIndex>): boolean
}

/**
 * An actor that is moving away from this thread. `marks` holds the threads that have sent an end mark, which says that
 * they will send the actor nothing more here. A mark may arrive before the supervisor's command to leave.
 */
interface Leaving {
  readonly marks: Set<ThreadIndex>
  /**
   * The actor's version in the placement table at the start of the move, when senders began to buffer their messages.
   * Requests sent before then fail if they are still unanswered when the actor stops on this thread.
   */
  version: number
  finish: (() => void) | undefined
}

export class ActorLifecycle {
  /** The record (instance, mailbox and state) of each actor on this thread, indexed by actor id. */
  readonly cells: (Cell | undefined)[] = []
  readonly #host: LifecycleHost
  readonly #leaving = new Map<ActorId, Leaving>()
  #onCloseStep: (() => void) | undefined

  constructor (host: LifecycleHost) {
    this.#host = host
  }

  async start (cell: Cell, handover: unknown): Promise<void> {
    const { placement, thread } = this.#host
    assert(this.cells[cell.self] === undefined, 'actor id is taken on this thread')
    this.cells[cell.self] = cell
    // An actor that moves here stays `moving` until it runs, so that senders keep buffering their messages for it.
    const moving = stateOf(placement.lookup(cell.self)) === ActorState.moving
    placement.set(cell.self, thread, moving ? ActorState.moving : ActorState.starting)
    await new Promise<void>((resolve, reject) => {
      cell.onStarted = error => error === undefined ? resolve() : reject(error)
      cell.launching = this.#launch(cell, handover)
    })
  }

  async stop (id: ActorId): Promise<void> {
    const cell = this.cells[id]
    if (cell === undefined) return
    this.#end(cell, ActorState.dead, 'dead')
    await this.#close(cell)
    if (this.cells[id] === cell) this.cells[id] = undefined
  }

  /**
   * Ends message delivery to all actors, then closes a limited number of them at a time. Closing a log syncs it to
   * disk, and if thousands of logs synced together, each would exceed the time limit for closing.
   * @param onStep  called for each actor that has closed, and for each step that a closing one reports
   * @returns whether all actors have closed without an error, including those that were waiting for a restart
   */
  async stopAll (onStep: () => void): Promise<boolean> {
    this.#onCloseStep = onStep
    const cells = this.cells.filter(cell => cell !== undefined)
    for (const cell of cells) this.#end(cell, ActorState.dead, 'dead')
    const left = cells.values()
    await Promise.all(Array.from({ length: closingMax }, async () => {
      for (const cell of left) {
        await this.#close(cell)
        if (this.cells[cell.self] === cell) this.cells[cell.self] = undefined
        onStep()
      }
    }))
    return !cells.some(cell => cell.isUnclosed)
  }

  async leave (id: ActorId): Promise<unknown> {
    const cell = this.cells[id]
    assert(cell !== undefined, 'no such actor to leave this thread')
    if (cell.state === ActorState.running) cell.state = ActorState.moving
    const { placement, thread } = this.#host
    const leaving = this.#leavingOf(id)
    leaving.version = versionOf(placement.lookup(id))
    await new Promise<void>(resolve => {
      leaving.finish = resolve
      if (cell.state === ActorState.moving) this.#host.runLeaving(cell)
      this.#maybeLeft(id)
    })
    await this.#settle(cell)
    // If the actor has restarted since the move began, senders have stopped holding their messages.
    if (stateOf(placement.lookup(id)) !== ActorState.moving) {
      leaving.version = versionOf(placement.set(id, thread, ActorState.moving))
    }
    let handover: unknown
    try {
      handover = cell.actor?.exportState?.()
    } catch (error) {
      // The move must go on, or senders would hold their messages for ever. The actor then starts as after a crash.
      this.#host.onEvent({ kind: 'actor-close-failed', actor: id, error: error as Error })
    }
    this.#end(cell, ActorState.moving, 'moved')
    this.#leaving.delete(id)
    await this.#close(cell)
    if (this.cells[id] === cell) this.cells[id] = undefined
    return cell.isUnclosed ? undefined : handover
  }

  /** Records that thread `from` will send nothing more here for an actor that is moving to another thread. */
  mark (id: ActorId, from: ThreadIndex): void {
    this.#leavingOf(id).marks.add(from)
    this.#maybeLeft(id)
  }

  /**
   * Records, for every actor that is leaving this thread, that no more messages will come from thread `from`. This is
   * true of a thread that has just connected or disconnected, because it has no earlier messages in flight.
   */
  markAll (from: ThreadIndex): void {
    for (const id of this.#leaving.keys()) this.mark(id, from)
  }

  crash (cell: Cell, thrown: unknown): void {
    if (this.#host.begin() - cell.runningSince >= this.#host.limits.restartStableMs) cell.attempt = 0
    // An actor that crashes while moving to another thread is not restarted here, because it will start there.
    const leaves = cell.state === ActorState.moving
    this.#end(cell, leaves ? ActorState.moving : ActorState.restarting, leaves ? 'moved' : 'restarting')
    const { effectEpoch } = cell
    this.#close(cell).then(() => {
      if (!leaves && cell.effectEpoch === effectEpoch) return this.#retry(cell, thrown)
      // The actor has been moved or stopped, but its error must still reach the log.
      this.#reportRestart(cell.self, errorOf(thrown), cell.attempt + 1, 0)
    })
  }

  async #launch (cell: Cell, handover?: unknown): Promise<void> {
    const { placement, thread, onEvent } = this.#host
    const { effectEpoch } = cell
    let actor: Actor
    try {
      const version = versionOf(placement.lookup(cell.self))
      cell.incarnation = version >>> 1
      const context: ActorContext = {
        self: cell.self,
        incarnation: cell.incarnation,
        fresh: version === 1,
        handover,
        wasPostponed: cell.isPostponed,
        isStopped: () => cell.effectEpoch !== effectEpoch,
        mustRecover: () => {
          cell.isUnclosed = true
        }
      }
      actor = await cell.factory(context)
      cell.isUnclosed = cell.isPostponed = false
    } catch (error) {
      if (cell.effectEpoch === effectEpoch) this.#retry(cell, error)
      return
    }
    if (cell.effectEpoch !== effectEpoch) {
      if (actor.close !== undefined) await this.#closeActor(cell, actor)
      return
    }
    cell.runningSince = this.#host.begin()
    cell.actor = actor
    cell.state = ActorState.running
    cell.place = placement.set(cell.self, thread, ActorState.running)
    onEvent({ kind: 'actor-running', actor: cell.self, attempt: cell.attempt })
    this.#host.runStarted(cell)
    cell.onStarted?.()
    cell.onStarted = undefined
  }

  #retry (cell: Cell, thrown: unknown): void {
    const { limits, onEvent, placement, thread } = this.#host
    const error = errorOf(thrown)
    cell.isPostponed = error instanceof Postponed
    if (cell.isPostponed) {
      // The wait has no limit, and nobody could stop the actor while its start is in flight.
      cell.onStarted?.()
      cell.onStarted = undefined
      if (stateOf(placement.lookup(cell.self)) === ActorState.moving) {
        placement.set(cell.self, thread, ActorState.restarting)
      }
      return this.#launchAfter(postponedMs, cell)
    }
    const attempt = ++cell.attempt
    if (attempt > limits.restartAttemptsMax || error instanceof Unstartable) {
      cell.onStarted?.(error)
      cell.onStarted = undefined
      this.#end(cell, ActorState.dead, 'dead')
      this.cells[cell.self] = undefined
      onEvent({ kind: 'actor-given-up', actor: cell.self, attempt, error })
      return
    }
    const restartMs = backOffMs({ firstMs: limits.restartFirstMs, msMax: limits.restartMsMax }, attempt)
    this.#reportRestart(cell.self, error, attempt, restartMs)
    this.#launchAfter(restartMs, cell)
  }

  #reportRestart (actor: ActorId, error: Error, attempt: number, restartMs: number): void {
    if (error instanceof Reopening) this.#host.onEvent({ kind: 'actor-reopens', actor, reason: error.message })
    else this.#host.onEvent({ kind: 'actor-crashed', actor, attempt, restartMs, error })
  }

  #launchAfter (delayMs: number, cell: Cell): void {
    cell.cancelRestart = this.#host.scheduler.later(delayMs, () => {
      cell.cancelRestart = undefined
      cell.launching = this.#launch(cell)
    })
  }

  /** Ends the actor's current instance: drops its timers and pending I/O results, and fails the requests to it. */
  #end (cell: Cell, state: ActorState, reason: Undeliverable['reason']): void {
    const { placement, thread } = this.#host
    this.#host.begin()
    // An actor in state `moving` is still given messages, and more may arrive if it crashed during its move. Use
    // `restarting` instead, so that none is delivered to the ended instance.
    cell.state = state === ActorState.moving ? ActorState.restarting : state
    cell.nextIncarnation()
    cell.cancelRestart?.()
    cell.cancelRestart = undefined
    // Publish the actor's new state to all threads, except during a move, when only the supervisor may do that.
    const leaving = state === ActorState.moving ? this.#leaving.get(cell.self) : undefined
    const version = leaving?.version ?? versionOf(placement.set(cell.self, thread, state))
    this.#host.forget(cell, version, reason)
    if (state === ActorState.dead && cell.onStarted !== undefined) {
      cell.onStarted(new Error(stoppedBeforeStart))
      cell.onStarted = undefined
    }
  }

  /**
   * Closes the actor's ended instance, and also waits for a factory call that is still creating one. There is no
   * timeout, because two instances must never have the same files open. A caller that cannot wait ends the thread.
   */
  async #close (cell: Cell): Promise<void> {
    const { actor } = cell
    cell.actor = undefined
    if (actor?.close !== undefined) cell.closing = this.#closeActor(cell, actor)
    await cell.launching
    await cell.closing
  }

  async #closeActor (cell: Cell, actor: Actor<Message>): Promise<void> {
    const id = cell.self
    const { limits, onEvent, scheduler } = this.#host
    const cancel = afterRunningFor(
      limits.closeMs,
      () => onEvent({ kind: 'actor-close-late', actor: id, closeMs: limits.closeMs }),
      scheduler
    )
    try {
      await actor.close!(() => this.#onCloseStep?.())
    } catch (error) {
      cell.isUnclosed = true
      onEvent({ kind: 'actor-close-failed', actor: id, error: error as Error })
    }
    cancel()
  }

  #leavingOf (id: ActorId): Leaving {
    let leaving = this.#leaving.get(id)
    if (leaving === undefined) this.#leaving.set(id, leaving = { marks: new Set(), version: 0, finish: undefined })
    return leaving
  }

  /** Waits up to `settleMs` for a moving actor to reply to the requests it has accepted. It gets only responses. */
  async #settle (cell: Cell): Promise<void> {
    const { scheduler, limits } = this.#host
    const start = scheduler.clock.monotonicMs()
    const waitedMs = (): number => scheduler.clock.monotonicMs() - start
    while (waitedMs() < limits.settleMs && cell.actor?.idle?.(waitedMs()) === false) {
      await new Promise<void>(resolve => {
        scheduler.later(1, resolve)
      })
    }
  }

  #maybeLeft (id: ActorId): void {
    const { marks, finish } = this.#leavingOf(id)
    if (finish !== undefined && this.#host.allMarked(marks)) finish()
  }
}

const errorOf = (thrown: unknown): Error => isError(thrown) ? thrown : new Error(String(thrown))
