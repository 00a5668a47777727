/** The supervisor's handle on a worker thread. A call to the thread fails if it times out or the worker exits. */
// The command's bundle must load on Deno, whose `node:module` lacks the named export.
import module from 'node:module'
import { dirname } from 'node:path'
import { MessageChannel, Worker, type ResourceLimits } from 'node:worker_threads'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'
import { isError } from '../../base/host/realms.ts'
import type { NodeFlags } from '../../base/node-flags.ts'
import { afterRunningFor } from '../actors/scheduler.ts'
import {
  CallExpired,
  expose,
  type RemoteControl,
  remoteOf,
  type SupervisorControl,
  type ThreadControl,
  type ThreadInit,
  type WorkerData
} from './thread-control.ts'
import { type ThreadTimes, threadTimes } from './thread-times.ts'
import { beatWord, closedWord, currentActorWord, taskIdWord, utilizationWord } from '../rings/thread-words.ts'

/** The called thread exited before or during the call. */
export class ThreadGone extends Error {
  override name = 'ThreadGone'
}

export interface ThreadEnd {
  readonly code: number
  readonly error: Error | undefined
}

export const goneError = (thread: ThreadIndex, { code, error }: ThreadEnd): ThreadGone =>
  new ThreadGone(`thread ${thread} ended: ${error?.message ?? `exit code ${code}`}`, { cause: error })

export type ThreadHandle = Pick<Thread, keyof Thread>

export class Thread {
  readonly thread: ThreadIndex
  /** Resolves when the worker has exited. After that none of its code runs, and none of its writes can land. */
  readonly exited: Promise<ThreadEnd>
  readonly #worker: Worker
  readonly #control: RemoteControl
  readonly #words: Int32Array
  /**
   * The callbacks that fail the calls in flight when the worker exits. A `Promise.race` of each call against `exited`
   * would leak, because that long-lived promise would retain every race.
   */
  readonly #callsInFlight = new Set<(error: Error) => void>()
  #end: ThreadEnd | undefined
  #error: Error | undefined

  constructor (
    entry: URL,
    init: ThreadInit,
    placer: SupervisorControl,
    limits?: ResourceLimits,
    flags: NodeFlags = { env: process.env }
  ) {
    this.thread = init.thread
    this.#words = new Int32Array(init.words)
    const { port1, port2 } = new MessageChannel()
    expose(placer, port1)
    // The ports must not keep a process alive whose worker has ended.
    port1.unref()
    const workerData: WorkerData = { ...init, placer: port2 }
    // The environment variable enables the compile cache for the worker's very first module.
    const compileCache = module.getCompileCacheDir()
    const env = compileCache === undefined ? flags.env : { ...flags.env, NODE_COMPILE_CACHE: dirname(compileCache) }
    this.#worker = new Worker(entry, {
      ...flags,
      workerData,
      env,
      transferList: [port2],
      name: `reactor-${init.thread}`,
      ...(limits === undefined ? {} : { resourceLimits: limits })
    })
    this.#control = remoteOf<ThreadControl>(this.#worker)
    this.#worker.on('error', error => {
      this.#error = isError(error) ? error : new Error(String(error))
    })
    this.exited = new Promise(resolve => this.#worker.once('exit', code => {
      this.#end = { code, error: this.#error }
      port1.close()
      for (const end of this.#callsInFlight) end(goneError(this.thread, this.#end))
      this.#callsInFlight.clear()
      resolve(this.#end)
    }))
  }

  /** A counter that rises as long as the thread's event loop runs. */
  get beat (): number {
    return Atomics.load(this.#words, beatWord)
  }

  readTimes (): ThreadTimes | undefined {
    return threadTimes(Atomics.load(this.#words, taskIdWord))
  }

  /** The actor that runs now or ran last, or -1. */
  get currentActor (): ActorId | -1 {
    return Atomics.load(this.#words, currentActorWord) as ActorId | -1
  }

  /** The steps that the thread has made in closing its actors at shutdown. */
  get closeSteps (): number {
    return Atomics.load(this.#words, closedWord)
  }

  /** The share of the time between its last two heartbeats in which the thread was busy, from 0 to 1. */
  get utilization (): number {
    return Atomics.load(this.#words, utilizationWord) / 1000
  }

  /**
   * Calls the thread.
   * @throws ThreadGone  the thread exited before it responded
   * @throws CallExpired  the thread did not respond within `deadlineMs`
   */
  async call<T> (deadlineMs: number, work: (control: RemoteControl) => Promise<T>): Promise<T> {
    if (this.#end !== undefined) throw goneError(this.thread, this.#end)
    return await new Promise<T>((resolve, reject) => {
      const end = (error: Error): void => {
        cancel()
        this.#callsInFlight.delete(end)
        reject(error)
      }
      const cancel = afterRunningFor(
        deadlineMs,
        () => end(new CallExpired(`thread ${this.thread} did not respond within ${deadlineMs} ms`))
      )
      this.#callsInFlight.add(end)
      work(this.#control).then(value => {
        cancel()
        this.#callsInFlight.delete(end)
        resolve(value)
      }, end)
    })
  }

  /** Terminates the thread, whatever it is doing. {@link exited} reports the result. */
  terminate (): void {
    this.#worker.terminate().catch(() => {})
  }
}
