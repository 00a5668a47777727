/**
 * The threads of one run of a broker. The supervisor, the actor systems and the rings between them are the product's.
 * Only what the operating system does is replaced: each wake-up, call and response is an event with a random delay.
 */
import type { RandomSource } from '../../../src/base/prng.ts'
import type { ThreadIndex } from '../../../src/base/ids.ts'
import type { ReactorInit } from '../../../src/broker/actor-specs.ts'
import type { MainRequest } from '../../../src/broker/main-request.ts'
import { isPacking } from '../../../src/broker/main/first-threads.ts'
import { ActorSystem } from '../../../src/runtime/actors/actor-system.ts'
import { Placement } from '../../../src/runtime/actors/placement.ts'
import { afterRunningFor, type Scheduler } from '../../../src/runtime/actors/scheduler.ts'
import type { SystemLimits } from '../../../src/runtime/actors/system-options.ts'
import { Codecs } from '../../../src/runtime/codec.ts'
import type { Program, RunningProgram, ThreadContext } from '../../../src/runtime/program.ts'
import { bellWord, sleepingWord } from '../../../src/runtime/rings/thread-words.ts'
import { actorControl } from '../../../src/runtime/threads/serve-thread.ts'
import { Supervisor } from '../../../src/runtime/threads/supervisor.ts'
import {
  CallExpired,
  type RemoteControl,
  type SupervisorControl,
  type ThreadControl,
  type ThreadInit
} from '../../../src/runtime/threads/thread-control.ts'
import type { ThreadEnd, ThreadHandle } from '../../../src/runtime/threads/thread.ts'
import type { Incarnation } from '../incarnation.ts'
import type { World } from '../world.ts'
import type { ThreadsShape } from './thread-shape.ts'

export interface SimThreadsOptions {
  readonly world: World
  readonly incarnation: Incarnation
  readonly shape: ThreadsShape
  readonly random: RandomSource
  readonly scheduler: Scheduler
  readonly program: Program<ReactorInit>
  readonly init: ReactorInit
  readonly actorsMax: number
  readonly limits: Partial<SystemLimits>
  onRequest(request: MainRequest): Promise<unknown>
}

type Later = (name: string, work: () => void) => void

export async function startThreads (options: SimThreadsOptions): Promise<Supervisor> {
  const { shape: { ringBytes, spillBytes }, scheduler, init, actorsMax, limits, onRequest } = options
  const threads: SimThread[] = []
  const wakeRung = (): void => {
    for (const thread of threads) thread.wakeIfRung()
  }
  const startsLate = isPacking(init) && !options.shape.isCalm
  const supervisor = await Supervisor.start({
    threads: init.threads,
    firstThreads: startsLate ? 1 : init.threads,
    loadingMax: init.threads,
    program: new URL(import.meta.url),
    init,
    gateway: { type: 'network' },
    ringBytes,
    spillBytes,
    actorsMax,
    limits,
    onRequest,
    scheduler,
    spawn: (own, supervisor) => (threads[own.thread] = new SimThread(options, own, supervisor, wakeRung))
  })
  scheduler.later(2000 * options.random.next(), () => supervisor.startThreads(init.threads, 2))
  return supervisor
}

/** Returns a function that plans events after random delays, but in their order. */
function laneOf ({ world, incarnation, random, shape: { wakeMs, lateShare } }: SimThreadsOptions): Later {
  let last = 0
  return (name, work) => {
    const delayMs = wakeMs * (random.next() < lateShare ? 100 : 2) * random.next()
    // Rounding up must not let a later event overtake this one.
    last = world.plan(Math.max(delayMs, (last - world.now + 0.5) / 1000), name, incarnation, work).at
  }
}

/** Returns a proxy whose calls go through a message port: they keep their order, and pass copies. */
function remoteOf<T extends object> (options: SimThreadsOptions, target: T): T {
  const [there, back] = [laneOf(options), laneOf(options)]
  const call = async (name: string, parameters: unknown[]): Promise<unknown> =>
    await new Promise((resolve, reject) => {
      const copies = name === 'connect' ? parameters : structuredClone(parameters)
      there(`call-${name}`, () => {
        ;(target as Record<string, (...copies: unknown[]) => Promise<unknown>>)[name]!(...copies).then(
          result => back(`done-${name}`, resolve.bind(undefined, structuredClone(result))),
          (error: Error) => back(`failed-${name}`, () => reject(new Error(error.message)))
        )
      })
    })
  return new Proxy(target, {
    get: (_, name: string) => async (...parameters: unknown[]) => await call(name, parameters)
  })
}

class SimThread implements ThreadHandle {
  readonly thread: ThreadIndex
  readonly beat = 0
  readonly currentActor = -1
  readonly utilization = 0
  closeSteps = 0
  readonly #options: SimThreadsOptions
  readonly #words: Int32Array
  readonly #control: RemoteControl
  readonly #exit = Promise.withResolvers<ThreadEnd>()
  readonly exited = this.#exit.promise
  readonly #wakeLater: Later
  #onRing = (): void => {}
  #bell = 0
  #isDraining = false
  #hasActors = false

  constructor (options: SimThreadsOptions, own: ThreadInit, supervisor: SupervisorControl, onTurnEnd: () => void) {
    const { program, scheduler, incarnation } = options
    const { thread, threads } = own
    const words = this.#words = new Int32Array(own.words)
    this.thread = thread
    this.#options = options
    this.#wakeLater = laneOf(options)
    let running: RunningProgram | undefined
    const system = incarnation.systems[thread] = new ActorSystem({
      ...own,
      placement: new Placement(own.placement),
      codecs: new Codecs(program.codecs),
      scheduler,
      onEvent: event => running?.onEvent?.(event),
      onTurnEnd,
      // The real doorbell also polls once a second, which would conceal a lost wake-up.
      openDoorbell: onRing => {
        this.#onRing = onRing
        return {
          awake: () => Atomics.store(words, sleepingWord, 0),
          sleep: hasWork => Atomics.store(words, sleepingWord, Number(!hasWork())) === 1,
          close: () => {
            this.#onRing = () => {}
          }
        }
      }
    })
    const placer = remoteOf(options, supervisor)
    const askMain = placer.askMain as NonNullable<ThreadContext['askMain']>
    const actors = actorControl(system, () => running!)
    const control: Partial<ThreadControl> = {
      ...actors,
      start: async (id, ...rest) => {
        this.#hasActors ||= id >= threads
        await actors.start(id, ...rest)
      },
      connect: async ends => system.connect(ends),
      stats: async () => ({ thread, system: system.stats(), program: undefined }),
      open: async init => {
        running = await program.open({ system, thread, threads, init: init as ReactorInit, placer, askMain })
      },
      drain: async () => {
        this.#isDraining = true
        await running!.drain?.()
      },
      close: async () => {
        const isClean = await system.close(() => this.closeSteps++)
        await running!.close?.()
        return isClean
      }
    }
    this.#control = remoteOf(options, control) as RemoteControl
  }

  wakeIfRung (): void {
    if (this.#bell === this.#words[bellWord]) return
    this.#bell = this.#words[bellWord]!
    this.#wakeLater('wake-up', () => this.#onRing())
  }

  async call<T> (deadlineMs: number, work: (control: RemoteControl) => Promise<T>): Promise<T> {
    const late = Promise.withResolvers<never>()
    const expire = (): void => late.reject(new CallExpired(`thread ${this.thread} did not respond`))
    const cancel = afterRunningFor(deadlineMs, expire, this.#options.scheduler)
    return await Promise.race([work(this.#control), late.promise]).finally(cancel)
  }

  /** A thread that has started ends only with its process, so the supervisor must have no other reason. */
  terminate (): void {
    const { world, incarnation } = this.#options
    if (this.#isDraining || !this.#hasActors) this.#exit.resolve({ code: 1, error: undefined })
    else world.violate('ThreadsStay', `broker ${incarnation.broker}: the supervisor ends thread ${this.thread}`)
  }

  readTimes (): undefined {
    return undefined
  }
}
