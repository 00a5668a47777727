/**
 * The program that a reactor thread runs. It is the interface between the runtime, which knows no specific actor, and
 * the broker, which knows them all.
 */
import type { MessagePort } from 'node:worker_threads'
import type { ActorId, ThreadIndex } from '../base/ids.ts'
import type { Actor } from './actor.ts'
import type { ActorSystem } from './actors/actor-system.ts'
import type { ActorContext } from './actors/cell.ts'
import type { MessageCodec } from './codec.ts'
import type { RuntimeEvent } from './runtime-event.ts'

/**
 * Describes an actor to create; `type` selects the factory. A spec is plain data, because it is sent to threads and
 * kept for restarts.
 */
export interface ActorSpec {
  readonly type: string
  /**
   * Actors of one family, such as a topic's partitions, tend to be busy at the same time. They are therefore spread
   * evenly over the threads.
   */
  readonly family?: string
  /** Keeps the actor on the first `threads` of those that have fewer than `actorsMax` actors, if there are any. */
  readonly packing?: { readonly threads: number, readonly actorsMax: number } | undefined
}

/** Starts, stops and moves actors on any thread. It is called from effects, never inside `receive`. */
export interface Placer {
  /**
   * Starts an actor unless one with that name exists, and returns its id, which the name keeps in this process.
   * Resolves when the actor runs, or when its thread exits first, in which case the actor restarts with the thread.
   * @param thread  where to start it; by default, the least loaded of the threads with fewest actors of its `family`
   * @throws if the actor could not be started, or no id is left
   */
  place(name: string, spec: ActorSpec, thread?: ThreadIndex): Promise<ActorId>
  /** Stops an actor permanently and awaits its `close`. An unknown name is ignored. */
  remove(name: string): Promise<void>
  /**
   * Moves an actor to another thread, where it rebuilds its state from its log. Messages keep their order, and none is
   * lost.
   */
  move(name: string, thread: ThreadIndex): Promise<void>
  /**
   * Starts those of the first `count` threads that have not started yet, at most `atOnce` at a time. Resolves when they
   * and their actors run, or after a few seconds, or when it is clear that they cannot start now.
   */
  startThreads?(count: number, atOnce: number): Promise<void>
}

export interface ThreadContext<Init = unknown> {
  readonly system: ActorSystem
  readonly thread: ThreadIndex
  readonly threads: number
  /** The program's start-up data, copied from the code that started the threads. */
  readonly init: Init
  readonly placer: Placer
  /**
   * Opens a channel to {@link RunningProgram.acceptPort} of another thread, for data that cannot be sent as bytes. It
   * closes if that thread does not run, and when either thread exits. Absent if the runtime has no worker threads.
   */
  readonly openPort?: (thread: ThreadIndex) => MessagePort
  /**
   * Sends a request to the code that started the threads, and resolves with its result. Actors call it from effects,
   * never inside `receive`. Absent if the runtime has no worker threads.
   */
  readonly askMain?: <Result = void>(request: object) => Promise<Result>
}

export interface RunningProgram {
  /** One factory per actor type. A factory is called again after a crash, and on the new thread after a move. */
  readonly factories: Readonly<Record<string, (spec: any, context: ActorContext) => Promise<Actor>>>
  onEvent?(event: RuntimeEvent): void
  /** Called with the data that has replaced {@link ThreadContext.init}. */
  update?(init: any): void
  /** Takes the other end of a channel that a thread has opened with {@link ThreadContext.openPort}. */
  acceptPort?(port: MessagePort): void
  /** Called once, after the thread's first idle period, in which it collects the garbage left by its start-up. */
  readonly rested?: (() => void) | undefined
  /** Returns this thread's statistics for the supervisor. The result must be copyable between threads. */
  stats?(): unknown
  /**
   * The first step of shutdown: stops accepting requests and completes those in flight. Actors still run on all
   * threads.
   */
  drain?(): Promise<void>
  /** The last step of shutdown, after all actors have stopped. */
  close?(): Promise<void>
}

/** The application that the runtime runs on each thread. Its module must export it under the name `program`. */
export interface Program<Init = any> {
  /** The codecs of the hot-path messages. The list must be the same on every thread. */
  readonly codecs: readonly MessageCodec[]
  open(context: ThreadContext<Init>): Promise<RunningProgram>
}
