/** The control calls between the supervisor and a worker thread. Unlike actor messages, they use comlink for RPC. */
import * as Comlink from 'comlink'
import nodeEndpoint from 'comlink/dist/umd/node-adapter.js'
import type { MessagePort, Worker } from 'node:worker_threads'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'
import type { LinkEnds } from '../rings/link.ts'
import type { ActorSpec, Placer } from '../program.ts'
import type { SystemLimits, SystemStats } from '../actors/system-options.ts'

/** The cast is needed because the package's types describe a different module shape from the one that Node loads. */
const endpointOf = nodeEndpoint as unknown as (port: MessagePort | Worker) => Comlink.Endpoint

/** Lets the other side of the port call the methods of `target`. */
export const expose = (target: object, port: MessagePort): void => Comlink.expose(target, endpointOf(port))

/** Returns a proxy for the object that the other side exposes. */
export const remoteOf = <T>(port: MessagePort | Worker): Comlink.Remote<T> => Comlink.wrap<T>(endpointOf(port))

/** Marks a port that is the argument of a call, so that it is transferred instead of copied. */
export const transferred = (port: MessagePort): MessagePort => Comlink.transfer(port, [port as never])

/** The methods that a thread calls on the supervisor. */
export interface SupervisorControl extends Required<Placer> {
  /** Passes a port to the program of a thread, or closes it if that fails. */
  passPort(port: MessagePort, thread: ThreadIndex): Promise<void>
  askMain(request: object): Promise<unknown>
}

export interface ThreadInit {
  readonly thread: ThreadIndex
  readonly threads: number
  readonly placement: SharedArrayBuffer
  readonly words: SharedArrayBuffer
  readonly links: readonly LinkEnds[]
  readonly beatMs: number
  readonly placeMs: number
  readonly limits: Partial<SystemLimits>
}

export interface WorkerData extends ThreadInit {
  readonly placer: MessagePort
}

export interface ThreadStats {
  readonly thread: ThreadIndex
  readonly system: SystemStats
  /** The program's own statistics. */
  readonly program: unknown
}

/** The methods that the supervisor calls on a thread. */
export interface ThreadControl {
  /** Opens the program on this thread with the start-up data `init`, and resolves when it is open. */
  open(init: unknown): Promise<void>
  start(id: ActorId, spec: ActorSpec, handover?: unknown): Promise<void>
  stop(id: ActorId): Promise<void>
  leave(id: ActorId): Promise<unknown>
  markEnd(id: ActorId, to: ThreadIndex): Promise<void>
  connect(ends: LinkEnds): Promise<void>
  disconnect(thread: ThreadIndex): Promise<void>
  stats(): Promise<ThreadStats>
  /** Replaces the program's start-up data. Ignored before `open()`, which will be given the same or newer data. */
  update(init: unknown): Promise<void>
  acceptPort(port: MessagePort): Promise<void>
  drain(): Promise<void>
  /** @returns whether all actors have closed without an error */
  close(): Promise<boolean>
}

export type RemoteControl = Comlink.Remote<ThreadControl>

export class CallExpired extends Error {
  override name = 'CallExpired'
}
