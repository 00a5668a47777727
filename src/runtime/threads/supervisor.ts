/**
 * The supervisor is the only task of the main thread. It starts the worker threads with ring buffers between each pair,
 * places actors on them, watches their heartbeats and the process's memory, and replaces threads that die.
 *
 * A thread whose heartbeat stops for too long is reported with the actor it last ran, and then terminated. It is
 * replaced only after its worker has exited, because until then one of its writes may still land. New rings then
 * replace the old ones at both ends, a new worker starts, and the thread's actors restart on it.
 *
 * A thread that starts on demand takes the same steps. Until it runs, no other thread depends on it, so it may be slow
 * or fail without harm.
 */
import { availableParallelism } from 'node:os'
import type { MessagePort, ResourceLimits } from 'node:worker_threads'
import { ActorCounts } from './actor-counts.ts'
import { backOffMs } from '../../base/back-off.ts'
import type { NodeFlags } from '../../base/node-flags.ts'
import { systemClock } from '../../base/clock.ts'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'
import { ActorNames } from '../actors/actor-names.ts'
import { ActorState, actorsMax, createPlacement, Placement, threadsMax } from '../actors/placement.ts'
import type { ActorSpec } from '../program.ts'
import type { LinkEnds } from '../rings/link.ts'
import { meshSizesFor, RingMesh } from '../rings/ring-mesh.ts'
import type { OnRuntimeEvent } from '../runtime-event.ts'
import { afterRunningFor, nodeScheduler, type Scheduler } from '../actors/scheduler.ts'
import type { SystemLimits } from '../actors/system-options.ts'
import { goneError, Thread, ThreadGone, type ThreadEnd, type ThreadHandle } from './thread.ts'
import {
  CallExpired,
  type RemoteControl,
  type SupervisorControl,
  type ThreadInit,
  type ThreadStats,
  transferred
} from './thread-control.ts'
import { beatMsOf, ThreadWatchdog } from './thread-watchdog.ts'

export const supervisorDefaults = {
  ringFirstSequence: 0,
  /** Each thread's event loop increments a heartbeat counter. If that stops for this long, the thread is terminated. */
  silentMs: 5000,
  /** The timeout for quick control calls. */
  callMs: 10_000,
  /**
   * The time that a terminated thread has to exit. Some loops cannot be interrupted; such a thread is reported as
   * stuck.
   */
  terminateMs: 5000,
  /**
   * How many threads load the program at a time. With more threads than cores, all of them would finish late, and each
   * would compile modules that it could otherwise take from the compile cache of an earlier thread.
   */
  loadingMax: Math.max(2, availableParallelism()),
  /** The timeout for loading the program on a thread, and again for opening it. */
  openMs: 60_000,
  /** The timeout for starting an actor, which may read a whole log first. */
  startMs: 600_000,
  /** The timeout for an actor to leave a thread, which is then terminated. It exceeds the time to settle and close. */
  leaveMs: 120_000,
  /**
   * The timeout for the first step of shutdown, which completes the requests in flight. The second step, which closes
   * the actors, is abandoned when no actor closes or reports progress for this long.
   */
  closeMs: 8000,
  restartFirstMs: 50,
  restartMsMax: 5000,
  /** Once a thread has run this long, earlier crashes no longer count towards its restart delay or restart limit. */
  restartStableMs: 60_000,
  restartAttemptsMax: 20,
  /** How long a caller waits for threads that start on demand. It then goes on without them. */
  demandMs: 5000,
  /** The pause after such a start was refused or has failed. It doubles, up to a quarter of an hour. */
  demandPauseMs: 5000
}

const closeCheckMs = 100
const demandPauseMsMax = 900_000

/** A thread ended while it loaded its code, so the program has not been opened on any thread. */
export class LoadFailed extends ThreadGone {}

export interface SupervisorOptions extends Partial<typeof supervisorDefaults> {
  readonly threads: number
  /** How many threads start at once; by default all. The others wait for {@link Placer.startThreads}. */
  readonly firstThreads?: number
  /**
   * Throws if a thread must not start now. It is called before a later worker loads its code, and again afterwards.
   * @param starting  how many threads are starting on demand, including this one; 0 if it replaces a lost one
   */
  readonly checkStart?: (starting: number) => void
  /** The threads' entry point, which passes the program to `serveThread`. */
  readonly program: URL
  /** The program's start-up data, copied to each thread. If it is a promise, threads load their code meanwhile. */
  readonly init: unknown
  /**
   * The spec of each thread's network actor, which has the thread's index as its id and starts before all other actors.
   */
  readonly gateway?: ActorSpec
  /** The sizes of a ring buffer (a power of two) and a thread's overflow memory. Defaults: {@link meshSizesFor}. */
  readonly ringBytes?: number
  readonly spillBytes?: number
  readonly actorsMax?: number
  readonly limits?: Partial<SystemLimits>
  readonly resourceLimits?: ResourceLimits
  readonly flags?: NodeFlags
  readonly onEvent?: OnRuntimeEvent
  /** Serves the threads' calls of `ThreadContext.askMain`. */
  onRequest?(request: object): Promise<unknown>
  /** The simulator's replacements for worker threads and real time. Its threads have no heartbeat to watch. */
  readonly spawn?: (init: ThreadInit, supervisor: SupervisorControl) => ThreadHandle
  readonly scheduler?: Scheduler
}

/** The supervisor's record of an actor. */
interface Placed {
  readonly id: ActorId
  readonly spec: ActorSpec
  /** Whether the caller chose the thread. Such an actor does not count towards the thread's load. */
  readonly given: boolean
  thread: ThreadIndex
  /** Whether the actor is being stopped. Until it has stopped, no other actor may start in its place. */
  ending: boolean
}

/** The state of one thread index. It outlives the worker, which is replaced after a crash. */
interface Slot {
  readonly index: ThreadIndex
  thread: ThreadHandle | undefined
  /** Whether the thread accepts actors and calls. */
  running: boolean
  /** Whether other threads have rings to it. */
  connected: boolean
  /** Whether it has ever run, and so is replaced when it is lost. */
  hasRun: boolean
  /** The start on demand that is under way. */
  starting: Promise<void> | undefined
  /** Resolves when the latest such start has led to a running thread, or has failed. */
  decided: PromiseWithResolvers<void>
  attempt: number
  runningSince: number
  givenUp: boolean
}

export class Supervisor implements SupervisorControl {
  readonly placement: Placement
  readonly #options: SupervisorOptions & typeof supervisorDefaults
  readonly #onEvent: OnRuntimeEvent
  readonly #scheduler: Scheduler
  readonly #slots: Slot[] = []
  readonly #mesh: RingMesh
  readonly #names: ActorNames
  readonly #placed = new Map<ActorId, Placed>()
  readonly #counts = new ActorCounts()
  /** The last operation queued for each actor. It serializes the starts, moves and stops of that actor. */
  readonly #last = new Map<ActorId, Promise<unknown>>()
  #init: unknown
  #watchdog: ThreadWatchdog | undefined
  #demandPause = { failures: 0, untilMs: -Infinity }
  #started = false
  #startFailure: ThreadGone | undefined
  #closing = false
  /** Whether the threads were told to close their actors. An actor started after that would never be closed. */
  #closesActors = false

  private constructor (options: SupervisorOptions) {
    this.#options = { ...supervisorDefaults, ...options }
    this.#onEvent = options.onEvent ?? (() => {})
    this.#scheduler = options.scheduler ?? nodeScheduler
    this.#mesh = new RingMesh({ ...meshSizesFor(options.threads), ...this.#options })
    const slots = options.actorsMax ?? actorsMax
    this.placement = new Placement(createPlacement(slots))
    this.#names = new ActorNames({ first: options.threads, max: slots })
  }

  /**
   * Starts the first threads, and resolves when their programs and network actors run.
   * @throws if one of them cannot start
   */
  static async start (options: SupervisorOptions): Promise<Supervisor> {
    if (!(options.threads >= 1 && options.threads <= threadsMax)) {
      throw new RangeError(`threads must be 1 to ${threadsMax}`)
    }
    const supervisor = new Supervisor(options)
    try {
      await supervisor.#startAll()
    } catch (error) {
      await supervisor.close()
      throw error
    }
    return supervisor
  }

  get threads (): number {
    return this.#options.threads
  }

  // ---- Actors

  async place (name: string, spec: ActorSpec, thread?: ThreadIndex): Promise<ActorId> {
    const id = this.#names.idOf(name)
    await this.#serialize(id, async () => {
      const former = this.#placed.get(id)
      if (former?.ending === false) return
      if (former !== undefined) await this.#endActor(former)
      const placed = { id, spec, given: thread !== undefined, thread: thread ?? this.#leastLoaded(spec), ending: false }
      if (this.#slots[placed.thread]?.givenUp !== false) {
        throw new ThreadGone(`thread ${placed.thread} is down permanently`)
      }
      this.#placed.set(id, placed)
      this.#counts.add(placed, 1)
      try {
        await this.#startActor(placed)
      } catch (error) {
        // After a timeout the actor may still be starting on its thread, so it is stopped there.
        await this.#endActor(placed).catch(() => {})
        throw error
      }
    })
    return id
  }

  /** @throws CallExpired  the actor did not stop in time; calling `remove` again keeps waiting for it to stop */
  async remove (name: string): Promise<void> {
    const id = this.#names.find(name)
    if (id === undefined) return
    await this.#serialize(id, async () => {
      const placed = this.#placed.get(id)
      if (placed === undefined) return
      await this.#endActor(placed)
      this.#names.retire(name)
    })
  }

  async move (name: string, to: ThreadIndex): Promise<void> {
    const id = this.#names.find(name)
    if (id === undefined || this.#closing) return
    await this.#serialize(id, async () => {
      const placed = this.#placed.get(id)
      if (placed === undefined || placed.ending || placed.thread === to || !this.#slots[to]!.running) return
      await this.#moveActor(placed, to).catch((error: unknown) => {
        if (!this.#closesActors) throw error
      })
    })
  }

  threadOf (name: string): ThreadIndex | undefined {
    const id = this.#names.find(name)
    return id === undefined ? undefined : this.#placed.get(id)?.thread
  }

  // ---- Threads

  async startThreads (count: number, atOnce: number): Promise<void> {
    const late = Promise.withResolvers<void>()
    const cancel = this.#scheduler.later(this.#options.demandMs, late.resolve)
    const starts = this.#inTurns(this.#slots.slice(0, count), atOnce, async slot => {
      if (slot.hasRun || this.#scheduler.clock.monotonicMs() < this.#demandPause.untilMs) return await slot.starting
      await (slot.starting ??= this.#startOnDemand(slot).finally(() => (slot.starting = undefined)))
    })
    await Promise.race([starts, late.promise]).finally(cancel)
  }

  /** Returns the statistics of each running thread. A thread that does not respond in time is omitted. */
  async stats (): Promise<ThreadStats[]> {
    const requested = this.#slots.filter(slot => slot.running).map(async ({ index }) => {
      return await this.#call(index, this.#options.callMs, control => control.stats()).catch(() => undefined)
    })
    return (await Promise.all(requested)).filter(stats => stats !== undefined)
  }

  async passPort (port: MessagePort, thread: ThreadIndex): Promise<void> {
    if (this.#slots[thread]?.running !== true) return port.close()
    await this.#call(thread, this.#options.callMs, control => control.acceptPort(transferred(port)))
      .catch(() => port.close())
  }

  /** Replaces the program's start-up data on all threads, including those that are starting or start later. */
  async update (init: unknown): Promise<void> {
    this.#init = init
    // Failures are harmless: a timed-out call still runs later, and a dead thread's replacement gets the new data.
    await Promise.allSettled(
      this.#slots.map(async ({ index }) =>
        await this.#call(index, this.#options.callMs, control => control.update(init))
      )
    )
  }

  /**
   * Shuts down in two steps: all threads complete their requests in flight, then all close their actors. Threads that
   * make no progress are terminated.
   * @param extraMs  further time for the first step
   * @returns whether all actors have closed without an error
   */
  async close (extraMs = 0): Promise<boolean> {
    if (this.#closing) return false
    this.#closing = true
    this.#watchdog?.close()
    await Promise.allSettled(this.#slots.map(async ({ index, running }) => {
      if (running) await this.#call(index, this.#options.closeMs + extraMs, control => control.drain())
    }))
    const clean = await this.#closeActors()
    await Promise.all(this.#slots.map(async ({ thread }) => {
      if (thread !== undefined) await this.#terminate(thread)
    }))
    return clean
  }

  /** Closes all actors. Syncing their files can take a long time, so this times out only if progress stops. */
  async #closeActors (): Promise<boolean> {
    const { closeMs, startMs } = this.#options
    this.#closesActors = true
    // A thread that is being replaced is not asked to close its actors, and makes the shutdown count as unclean.
    const ended = Promise.all(
      this.#slots.filter(({ hasRun }) => hasRun).map(async ({ index, running }) =>
        running && await this.#call(index, startMs, control => control.close()).catch(() => false)
      )
    )
    return await new Promise<boolean>(resolve => {
      let [seenSteps, idleMs] = [-1, 0]
      // Count timer runs instead of elapsed time, so that a stall of this thread is not taken for a lack of progress.
      const check = (): void => {
        cancel = this.#scheduler.later(closeCheckMs, check)
        const steps = this.#slots.reduce((sum, { thread }) => sum + (thread?.closeSteps ?? 0), 0)
        idleMs = steps > seenSteps ? 0 : idleMs + closeCheckMs
        if (steps > seenSteps) this.#onEvent({ kind: 'close-progressed' })
        seenSteps = steps
        if (idleMs >= closeMs) end(false)
      }
      let cancel = this.#scheduler.later(closeCheckMs, check)
      const end = (clean: boolean): void => {
        cancel()
        resolve(clean)
      }
      ended.then(results => end(results.every(clean => clean)))
    })
  }

  async askMain (request: object): Promise<unknown> {
    return await this.#options.onRequest?.(request)
  }

  // ---- Starting threads

  async #startAll (): Promise<void> {
    const { threads, firstThreads = threads, loadingMax } = this.#options
    for (let index = 0; index < threads; index++) {
      this.#slots.push({
        index: index as ThreadIndex,
        thread: undefined,
        running: false,
        connected: index < firstThreads,
        hasRun: index < firstThreads,
        starting: undefined,
        decided: Promise.withResolvers(),
        attempt: 0,
        runningSince: Infinity,
        givenUp: false
      })
    }
    const first = this.#slots.slice(0, firstThreads)
    const loading = this.#inTurns(first, loadingMax, async slot => {
      await this.#load(slot, this.#mesh.allEndsOf(slot.index, first.length))
    }).catch((error: unknown) => {
      throw error instanceof ThreadGone ? new LoadFailed(error.message, { cause: error.cause }) : error
    })
    const [init] = await Promise.all([this.#options.init, loading])
    this.#init = init
    await this.#inTurns(first, loadingMax, async slot => await this.#open(slot))
    await Promise.all(first.map(async slot => await this.#startGateway(slot)))
    if (this.#startFailure !== undefined) throw this.#startFailure
    this.#started = true
    for (const slot of first) this.#becomeRunning(slot)
    const { silentMs, spawn } = this.#options
    if (spawn !== undefined) return
    this.#watchdog = new ThreadWatchdog({
      silentMs,
      onEvent: this.#onEvent,
      threads: () => this.#slots.flatMap(({ running, thread }) => running && thread !== undefined ? [thread] : []),
      onSilent: thread => {
        this.#lose(this.#slots[thread.thread]!)
        this.#terminate(thread)
      }
    })
  }

  /** Runs one startup step for each of these threads, on at most `atOnce` at a time. */
  async #inTurns (slots: readonly Slot[], atOnce: number, step: (slot: Slot) => Promise<void>): Promise<void> {
    const waiting = [...slots]
    await Promise.all(Array.from({ length: atOnce }, async () => {
      while (waiting.length > 0 && !this.#closing) await step(waiting.shift()!)
    }))
  }

  async #load (slot: Slot, links: readonly LinkEnds[]): Promise<void> {
    const { threads, program, limits = {}, resourceLimits, flags, silentMs, startMs, spawn } = this.#options
    const init = {
      thread: slot.index,
      threads,
      placement: this.placement.shared,
      words: this.#mesh.wordsOf(slot.index),
      links,
      beatMs: beatMsOf(silentMs),
      placeMs: startMs,
      limits
    }
    slot.thread = spawn?.(init, this) ?? new Thread(program, init, this, resourceLimits, flags)
    slot.runningSince = Infinity
    const { thread } = slot
    thread.exited.then(end => this.#onExit(slot, thread, end))
    // A thread responds to its first call when it has loaded the program.
    await this.#call(slot.index, this.#options.openMs, control => control.stats())
  }

  async #open (slot: Slot): Promise<void> {
    await this.#call(slot.index, this.#options.openMs, control => control.open(this.#init))
  }

  #becomeRunning (slot: Slot): void {
    slot.running = slot.hasRun = true
    slot.decided.resolve()
    slot.runningSince = systemClock.monotonicMs()
  }

  async #startGateway ({ index }: Slot): Promise<void> {
    const spec = this.#options.gateway
    if (spec === undefined) return
    const placed: Placed = { id: index as number as ActorId, spec, given: true, thread: index, ending: false }
    this.#placed.set(placed.id, placed)
    await this.#call(index, this.#options.startMs, control => control.start(placed.id, spec))
  }

  // ---- Watching and replacing threads

  /** Terminates a thread, whatever it is doing. Resolves when the thread has exited or turned out to be stuck. */
  async #terminate (thread: ThreadHandle): Promise<void> {
    const stuck = Promise.withResolvers<void>()
    const cancel = afterRunningFor(this.#options.terminateMs, () => {
      this.#onEvent({ kind: 'thread-stuck', thread: thread.thread, actor: thread.currentActor })
      stuck.resolve()
    }, this.#scheduler)
    thread.terminate()
    await Promise.race([thread.exited, stuck.promise])
    cancel()
  }

  /** Marks a lost thread's actors as unreachable and disconnects the other threads from it, so no request hangs. */
  #lose (slot: Slot): void {
    slot.running = slot.connected = false
    for (const { id, thread, ending } of this.#placed.values()) {
      const state = slot.givenUp || ending ? ActorState.dead : ActorState.restarting
      if (thread === slot.index) this.placement.set(id, thread, slot.hasRun ? state : ActorState.free)
    }
    if (this.#closing) return
    for (const other of this.#slots) {
      if (other.connected) {
        this.#call(other.index, this.#options.callMs, control => control.disconnect(slot.index)).catch(error => {
          // A busy thread handles the call later, and a hung one is found by its heartbeat.
          if (!(error instanceof CallExpired)) ignoreGone(error)
        })
      }
    }
  }

  #onExit (slot: Slot, thread: ThreadHandle, { code, error }: ThreadEnd): void {
    slot.thread = undefined
    if (this.#closing) return
    if (!slot.hasRun) return this.#lose(slot)
    this.#onEvent({ kind: 'thread-exited', thread: slot.index, code, actor: thread.currentActor, error })
    // If a thread dies during the initial startup, `start` fails and its caller handles that.
    if (!this.#started) {
      this.#startFailure ??= goneError(slot.index, { code, error })
      return
    }
    if (systemClock.monotonicMs() - slot.runningSince >= this.#options.restartStableMs) slot.attempt = 0
    this.#replaceLater(slot)
  }

  #replaceLater (slot: Slot): void {
    slot.attempt++
    slot.givenUp = slot.attempt > this.#options.restartAttemptsMax
    this.#lose(slot)
    if (slot.givenUp) {
      this.#onEvent({ kind: 'thread-given-up', thread: slot.index, attempt: slot.attempt })
      return
    }
    const delayMs = backOffMs(
      { firstMs: this.#options.restartFirstMs, msMax: this.#options.restartMsMax },
      slot.attempt
    )
    this.#scheduler.later(delayMs, () => {
      if (this.#closing) return
      this.#startThread(slot).catch((error: Error) => {
        if (slot.thread !== undefined) this.#terminate(slot.thread)
        if (error instanceof ThreadGone || this.#closing) return
        this.#onEvent({ kind: 'thread-not-started', thread: slot.index, reason: error.message })
        // Otherwise the worker's exit leads to the next attempt.
        if (slot.thread === undefined) this.#replaceLater(slot)
      })
    })
  }

  async #startOnDemand (slot: Slot): Promise<void> {
    slot.decided = Promise.withResolvers()
    try {
      await this.#startThread(slot)
      this.#demandPause.failures = 0
    } catch (error) {
      slot.decided.resolve()
      const nowMs = this.#scheduler.clock.monotonicMs()
      if (!this.#closing && nowMs >= this.#demandPause.untilMs) {
        const failures = this.#demandPause.failures + 1
        const pauseMs = backOffMs({ firstMs: this.#options.demandPauseMs, msMax: demandPauseMsMax }, failures)
        this.#demandPause = { failures, untilMs: nowMs + pauseMs }
        this.#onEvent({ kind: 'thread-not-started', thread: slot.index, reason: (error as Error).message })
      }
      const { thread } = slot
      thread?.terminate()
      await thread?.exited
    }
  }

  /** Starts a worker beside running ones, and then the actors that were placed on it. */
  async #startThread (slot: Slot): Promise<void> {
    const { index, hasRun: isReplacement } = slot
    const check = (others: number): void => {
      if (this.#closing) throw new ThreadGone('the threads are stopping')
      this.#options.checkStart?.(isReplacement ? 0 : 1 + others)
    }
    check(this.#slots.filter(other => other !== slot && other.starting !== undefined && !other.hasRun).length)
    this.#mesh.renew(index)
    await this.#load(slot, [])
    check(0)
    await this.#open(slot)
    const { thread } = slot
    // A move waits for every connected thread, so one that is still loading its code must not be among them.
    await this.#connect(slot)
    await this.#startGateway(slot)
    // The threads that have run are always the first ones, so their number says which they are.
    const previous = this.#slots[index - 1]
    if (previous?.hasRun === false && previous.starting !== undefined) await previous.decided.promise
    if (previous?.hasRun === false) throw new ThreadGone(`thread ${previous.index} has not started`)
    if (slot.thread !== thread || this.#closing) throw new ThreadGone(`thread ${index} has ended`)
    // Actors placed on this thread from now on are started by `place`. Those placed earlier are started below.
    this.#becomeRunning(slot)
    const actors = [...this.#placed.values()].filter(placed =>
      placed.thread === index && !placed.ending && placed.id >= this.#options.threads
    )
    this.#onEvent(
      isReplacement
        ? { kind: 'thread-replaced', thread: index, attempt: slot.attempt, actors: actors.length }
        : { kind: 'thread-started', thread: index }
    )
    await Promise.all(actors.map(async placed => {
      await this.#serialize(placed.id, async () => {
        if (
          this.#placed.get(placed.id) === placed && !placed.ending && placed.thread === index && slot.thread === thread
        ) await this.#startActor(placed)
      }).catch(error => this.#closing || this.#onEvent({ kind: 'actor-lost', actor: placed.id, error }))
    }))
  }

  async #connect (slot: Slot): Promise<void> {
    const others = this.#slots.filter(({ connected }) => connected)
    slot.connected = true
    const connect = async ({ index }: Slot, to: Slot): Promise<void> =>
      await this.#call(index, this.#options.openMs, control => control.connect(this.#mesh.endsOf(index, to.index)))
    // A thread that is lost meanwhile connects once it is replaced.
    await Promise.all(others.flatMap(other => [connect(slot, other), connect(other, slot).catch(ignoreGone)]))
  }

  // ---- Starting and moving actors

  /** Starts an actor on its thread. If the thread is being replaced, does nothing: the new one will start the actor. */
  async #startActor ({ id, spec, thread }: Placed, handover?: unknown): Promise<void> {
    if (!this.#slots[thread]!.running) return
    await this.#call(thread, this.#options.startMs, control => control.start(id, spec, handover)).catch(ignoreGone)
  }

  /**
   * Stops an actor. The actor stays in `#placed` until it has stopped or its thread has exited, because a new instance
   * must not run while the old one is still opening or closing files.
   */
  async #endActor (placed: Placed): Promise<void> {
    const { id, thread } = placed
    placed.ending = true
    await this.#call(thread, this.#options.callMs * 2, control => control.stop(id)).catch(ignoreGone)
    if (this.#placed.delete(id)) this.#counts.add(placed, -1)
    this.placement.set(id, thread, ActorState.dead)
  }

  /**
   * Stops an actor on its thread and starts it on another.
   *
   * Once the placement table shows `moving`, every thread buffers its messages for the actor, and sends an end mark
   * through its ring to the old thread. When all marks have arrived, all earlier messages have been received. The actor
   * then closes, starts on the new thread, and receives the buffered messages there.
   */
  async #moveActor (placed: Placed, to: ThreadIndex): Promise<void> {
    const { id, thread: from } = placed
    const { leaveMs } = this.#options
    this.placement.set(id, from, ActorState.moving)
    const left = this.#call(from, leaveMs, control => control.leave(id))
    const marked = this.#slots.map(async ({ index, connected }) => {
      // Have every other thread tell the old thread that no more messages for the actor will follow. Ignore
      // failures, because nobody waits for a dead thread.
      if (connected && index !== from) {
        await this.#call(index, leaveMs, control => control.markEnd(id, from)).catch(() => {})
      }
    })
    try {
      await Promise.all([left, ...marked])
    } catch (error) {
      // If the move timed out, terminate the actor's old thread. The actor then restarts on that thread's replacement.
      const { thread } = this.#slots[from]!
      if (error instanceof CallExpired && thread !== undefined) this.#terminate(thread)
      throw error
    }
    this.#counts.add(placed, -1)
    placed.thread = to
    this.#counts.add(placed, 1)
    this.placement.set(id, to, ActorState.moving)
    if (!this.#closesActors) await this.#startActor(placed, await left)
  }

  #leastLoaded ({ family, packing }: ActorSpec): ThreadIndex {
    // Choose the thread with the fewest actors of the same family, such as a topic's partitions. Load only breaks ties:
    // it counts idle actors like busy ones, so on its own it could put a whole topic on one thread.
    const load = ({ index, thread }: Slot): number => (this.#counts.actors(index) + 1) * (1 + thread!.utilization)
    const running = this.#slots.filter(slot => slot.running)
    const packed = running.filter(({ index }) => this.#counts.actors(index) < (packing?.actorsMax ?? 0))
    const [best] = (packed.length > 0 ? packed.slice(0, packing!.threads) : running).sort((a, b) =>
      this.#counts.relatives(a.index, family) - this.#counts.relatives(b.index, family) || load(a) - load(b)
    )
    if (best === undefined) throw new ThreadGone('no thread is running')
    return best.index
  }

  // ---- Calls

  async #call<T> (index: ThreadIndex, deadlineMs: number, work: (control: RemoteControl) => Promise<T>): Promise<T> {
    const { thread } = this.#slots[index]!
    if (thread === undefined) throw this.#startFailure ?? new ThreadGone(`thread ${index} is being replaced`)
    return await thread.call(deadlineMs, work)
  }

  async #serialize (id: ActorId, work: () => Promise<void>): Promise<void> {
    const turn = (this.#last.get(id) ?? Promise.resolve()).then(work)
    const settled = turn.catch(() => {})
    this.#last.set(id, settled)
    settled.then(() => {
      if (this.#last.get(id) === settled) this.#last.delete(id)
    })
    await turn
  }
}

/** Ignores {@link ThreadGone}, because `#onExit` handles the exit of a thread. */
function ignoreGone (error: unknown): void {
  if (!(error instanceof ThreadGone)) throw error
}
