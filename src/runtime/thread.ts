/**
 * Both sides of a reactor thread: {@link Thread} is the supervisor's handle, and {@link serveThread} runs inside the
 * worker. They use comlink for control calls only. Every call is raced against a deadline and the worker's exit.
 */
import * as Comlink from 'comlink'
import nodeEndpoint from 'comlink/dist/umd/node-adapter.js'
import { getCompileCacheDir } from 'node:module'
import { dirname } from 'node:path'
import { getHeapStatistics } from 'node:v8'
import { MessageChannel, resourceLimits, Worker, type MessagePort, type ResourceLimits } from 'node:worker_threads'
import type { ActorId, ThreadIndex } from '../base/domain/ids.ts'
import { ActorSystem } from './actor-system.ts'
import { Codecs } from './codec.ts'
import { HeapGuard } from './heap-guard.ts'
import type { LinkEnds } from './link.ts'
import { Placement } from './placement.ts'
import type { ActorSpec, Placer, Program, RunningProgram, ThreadContext } from './program.ts'
import type { SystemLimits, SystemStats } from './system-options.ts'
import { collectStartGarbage, FirstRest } from './start-garbage.ts'
import { beatWord, closedWord, currentActorWord, utilizationWord } from './thread-words.ts'

/** The cast is needed because the package's types describe a different module shape from the one that Node loads. */
const endpointOf = nodeEndpoint as unknown as (port: MessagePort | Worker) => Comlink.Endpoint

/** The data that a thread receives at startup. */
export interface ThreadInit {
  readonly thread: ThreadIndex
  readonly threads: number
  readonly placement: SharedArrayBuffer
  readonly words: SharedArrayBuffer
  readonly links: readonly LinkEnds[]
  /** URL of a module that exports a `program`. */
  readonly program: string
  readonly beatMs: number
  readonly placeMs: number
  readonly limits: Partial<SystemLimits>
}

interface WorkerData extends ThreadInit {
  readonly placer: MessagePort
}

export interface ThreadStats {
  readonly thread: ThreadIndex
  readonly system: SystemStats
  readonly heapUsedBytes: number
  /** The program's own statistics. */
  readonly program: unknown
}

/** The methods that the supervisor calls on a thread. */
export interface ThreadControl {
  /** Resolves when the program has been opened. `init` is plain data for it. */
  open(init: unknown): Promise<void>
  start(id: ActorId, spec: ActorSpec): Promise<void>
  stop(id: ActorId): Promise<void>
  leave(id: ActorId): Promise<void>
  markEnd(id: ActorId, to: ThreadIndex): Promise<void>
  connect(ends: LinkEnds): Promise<void>
  disconnect(thread: ThreadIndex): Promise<void>
  stats(): Promise<ThreadStats>
  setLogLevel(level: string): Promise<void>
  /** Does nothing before `open`, whose own `init` is at least as new. */
  update(init: unknown): Promise<void>
  drain(): Promise<void>
  /** @returns whether all actors have closed without an error */
  close(): Promise<boolean>
}

export type RemoteControl = Comlink.Remote<ThreadControl>

/** The called thread exited before or during the call. */
export class ThreadGone extends Error {
  override name = 'ThreadGone'
}

/** A call timed out. */
export class CallExpired extends Error {
  override name = 'CallExpired'
}

export interface ThreadEnd {
  readonly code: number
  readonly error: Error | undefined
}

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
  #gone = false
  #error: Error | undefined

  constructor (init: ThreadInit, placer: Placer, limits?: ResourceLimits) {
    this.thread = init.thread
    this.#words = new Int32Array(init.words)
    const { port1, port2 } = new MessageChannel()
    Comlink.expose(placer, endpointOf(port1))
    // The ports must not keep a process alive whose worker has ended.
    port1.unref()
    const workerData: WorkerData = { ...init, placer: port2 }
    // The environment variable enables the compile cache for the worker's very first module.
    const compileCache = getCompileCacheDir()
    const env = compileCache === undefined ? process.env : { ...process.env, NODE_COMPILE_CACHE: dirname(compileCache) }
    this.#worker = new Worker(entryUrl('thread-entry'), {
      workerData,
      env,
      transferList: [port2],
      name: `reactor-${init.thread}`,
      ...(limits === undefined ? {} : { resourceLimits: limits })
    })
    this.#control = Comlink.wrap<ThreadControl>(endpointOf(this.#worker))
    this.#worker.on('error', error => {
      this.#error = error instanceof Error ? error : new Error(String(error))
    })
    this.exited = new Promise(resolve => this.#worker.once('exit', code => {
      this.#gone = true
      port1.close()
      for (const end of this.#callsInFlight) end(new ThreadGone(`thread ${this.thread} ended`, { cause: this.#error }))
      this.#callsInFlight.clear()
      resolve({ code, error: this.#error })
    }))
  }

  /** A counter that rises as long as the thread's event loop runs. */
  get beat (): number {
    return Atomics.load(this.#words, beatWord)
  }

  /** The actor that runs now or ran last, or -1. */
  get currentActor (): ActorId | -1 {
    return Atomics.load(this.#words, currentActorWord) as ActorId | -1
  }

  /** The number of actors that the thread has closed during shutdown. */
  get closedActors (): number {
    return Atomics.load(this.#words, closedWord)
  }

  /** Share of the last beat interval in which the thread was busy: 0 to 1. */
  get utilization (): number {
    return Atomics.load(this.#words, utilizationWord) / 1000
  }

  /**
   * Calls the thread.
   * @throws ThreadGone  the thread exited before it responded
   * @throws CallExpired  the thread did not respond within `deadlineMs`
   */
  async call<T> (deadlineMs: number, work: (control: RemoteControl) => Promise<T>): Promise<T> {
    if (this.#gone) throw new ThreadGone(`thread ${this.thread} ended`, { cause: this.#error })
    return await new Promise<T>((resolve, reject) => {
      const end = (error: Error): void => {
        clearTimeout(timer)
        this.#callsInFlight.delete(end)
        reject(error)
      }
      const timer = setTimeout(
        () => end(new CallExpired(`thread ${this.thread} did not respond within ${deadlineMs} ms`)),
        deadlineMs
      )
      this.#callsInFlight.add(end)
      work(this.#control).then(value => {
        clearTimeout(timer)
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

/** Runs inside the worker: loads the program and serves the supervisor's calls. */
export async function serveThread (data: unknown, port: MessagePort): Promise<void> {
  const { placer, ...init } = data as WorkerData
  const { program } = await import(init.program) as { program: Program }
  const remote = Comlink.wrap<Placer>(endpointOf(placer))
  placer.unref()
  let opening: Promise<RunningProgram> | undefined
  let running: RunningProgram | undefined
  const guard = new HeapGuard(resourceLimits.maxOldGenerationSizeMb! * 2 ** 20)
  const system = new ActorSystem({
    thread: init.thread,
    placement: new Placement(init.placement),
    codecs: new Codecs(program.codecs),
    words: init.words,
    links: init.links,
    limits: init.limits,
    onEvent: event => {
      running?.onEvent?.(event)
      // Only ending the thread reliably releases the actor's files. All its actors restart on the replacement thread.
      if (event.kind === 'actor-close-late') {
        throw new Error(`actor ${event.actor} did not close within ${event.closeMs} ms`)
      }
    },
    onTurnEnd: now => guard.check(now)
  })
  startBeat(new Int32Array(init.words), init.beatMs)
  const context: Omit<ThreadContext, 'init'> = {
    system,
    thread: init.thread,
    threads: init.threads,
    placer: {
      place: async (name, spec, thread) => await within(init.placeMs, remote.place(name, spec, thread)),
      remove: async name => await within(init.placeMs, remote.remove(name)),
      move: async (name, thread) => await within(init.placeMs, remote.move(name, thread))
    }
  }
  const control: ThreadControl = {
    open: async programInit => {
      opening = program.open({ ...context, init: programInit })
      running = await opening
    },
    update: async programInit => (await opening)?.update?.(programInit),
    ...actorControl(system, () => running!),
    markEnd: async (id, to) => {
      system.markEnd(id, to)
    },
    connect: async ends => {
      system.connect(ends)
    },
    disconnect: async thread => {
      system.disconnect(thread)
    },
    stats: async () => ({
      thread: init.thread,
      system: system.stats(),
      heapUsedBytes: getHeapStatistics().used_heap_size,
      program: running?.stats?.()
    }),
    setLogLevel: async level => {
      running?.setLogLevel?.(level)
    },
    drain: async () => {
      await running?.drain?.()
    },
    close: async () => {
      const clean = await system.close(() => Atomics.add(new Int32Array(init.words), closedWord, 1))
      await running?.close?.()
      return clean
    }
  }
  Comlink.expose(control, endpointOf(port))
}

function actorControl (
  system: ActorSystem,
  running: () => RunningProgram
): Pick<ThreadControl, 'start' | 'stop' | 'leave'> {
  return {
    start: async (id, spec) => {
      await system.start(id, factoryOf(running(), spec))
    },
    stop: async id => {
      await system.stop(id)
    },
    leave: async id => {
      await system.leave(id)
    }
  }
}

/** @throws if the program has no factory for the spec's type, which is a bug in the caller */
export function factoryOf (program: RunningProgram, spec: ActorSpec): Parameters<ActorSystem['start']>[1] {
  const factory = program.factories[spec.type]
  if (factory === undefined) throw new Error(`unknown actor type: ${spec.type}`)
  return async context => await factory(spec, context)
}

/** The beat runs on the event loop itself, so it stops when the loop does. */
function startBeat (words: Int32Array, beatMs: number): void {
  let last = performance.eventLoopUtilization()
  const rest = new FirstRest(collectStartGarbage)
  const beat = (): void => {
    Atomics.add(words, beatWord, 1)
    const now = performance.eventLoopUtilization()
    const { utilization } = performance.eventLoopUtilization(now, last)
    last = now
    Atomics.store(words, utilizationWord, Math.round(utilization * 1000))
    rest.passed(beatMs, utilization)
  }
  beat()
  setInterval(beat, beatMs).unref()
}

async function within<T> (deadlineMs: number, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(
      () => reject(new CallExpired(`the supervisor did not respond within ${deadlineMs} ms`)),
      deadlineMs
    )
  })
  try {
    return await Promise.race([work, late])
  } finally {
    clearTimeout(timer)
  }
}

/** Returns the URL of a sibling module, with this file's extension: `.ts` in a checkout, `.js` in a build. */
export function entryUrl (name: string): URL {
  return new URL(`./${name}${import.meta.url.slice(import.meta.url.lastIndexOf('.'))}`, import.meta.url)
}
