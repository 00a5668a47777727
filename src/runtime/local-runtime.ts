/** Runs a program and all its actors on this thread, without workers, for embedding, tests and simulation. */
import type { ActorId, ThreadIndex } from '../base/ids.ts'
import { ActorSystem } from './actors/actor-system.ts'
import { ActorNames } from './actors/actor-names.ts'
import { Codecs } from './codec.ts'
import { actorsMax, createPlacement, Placement } from './actors/placement.ts'
import type { ActorSpec, Placer, Program, RunningProgram } from './program.ts'
import { nodeScheduler, type Scheduler } from './actors/scheduler.ts'
import type { SystemLimits } from './actors/system-options.ts'
import { factoryOf } from './threads/serve-thread.ts'

export interface LocalRuntimeOptions<Init> {
  readonly program: Program<Init>
  readonly init: Init
  /** The thread's network actor, with id 0. */
  readonly gateway?: ActorSpec
  readonly scheduler?: Scheduler
  readonly limits?: Partial<SystemLimits>
  readonly actorsMax?: number
}

const thread = 0 as ThreadIndex
/** The time after which `followDate` fails if the actors are still busy. */
const followMsMax = 60_000

export class LocalRuntime implements Placer {
  readonly system: ActorSystem
  readonly #names: ActorNames
  readonly #running: RunningProgram
  readonly #scheduler: Scheduler
  /** The last operation queued for each name. It serializes the starts and stops of that name. */
  readonly #last = new Map<string, Promise<unknown>>()
  readonly #placed = new Set<string>()

  private constructor (system: ActorSystem, names: ActorNames, running: RunningProgram, scheduler: Scheduler) {
    this.system = system
    this.#names = names
    this.#running = running
    this.#scheduler = scheduler
  }

  static async start<Init> (options: LocalRuntimeOptions<Init>): Promise<LocalRuntime> {
    const slots = options.actorsMax ?? actorsMax
    const scheduler = options.scheduler ?? nodeScheduler
    // These two objects are created further down, but the callbacks that use them must exist first, because the program
    // may start actors during `open`.
    const late: { running?: RunningProgram, runtime?: LocalRuntime } = {}
    const system = new ActorSystem({
      thread,
      placement: new Placement(createPlacement(slots)),
      codecs: new Codecs(options.program.codecs),
      onEvent: event => late.running?.onEvent?.(event),
      scheduler,
      ...(options.limits === undefined ? {} : { limits: options.limits })
    })
    const placer: Placer = {
      place: async (name, spec) => await late.runtime!.place(name, spec),
      remove: async name => await late.runtime!.remove(name),
      move: async () => {}
    }
    const running = late.running = await options.program.open({
      system,
      thread,
      threads: 1,
      init: options.init,
      placer
    })
    const runtime = late.runtime = new LocalRuntime(
      system,
      new ActorNames({ first: 1, max: slots }),
      running,
      scheduler
    )
    if (options.gateway !== undefined) await system.start(0 as ActorId, factoryOf(running, options.gateway))
    return runtime
  }

  async place (name: string, spec: ActorSpec): Promise<ActorId> {
    const id = this.#names.idOf(name)
    await this.#serialize(name, async () => {
      if (this.#placed.has(name)) return
      await this.system.start(id, factoryOf(this.#running, spec))
      this.#placed.add(name)
    })
    return id
  }

  async remove (name: string): Promise<void> {
    await this.#serialize(name, async () => {
      if (!this.#placed.delete(name)) return
      await this.system.stop(this.#names.idOf(name))
      this.#names.retire(name)
    })
  }

  async move (): Promise<void> {}

  /** Passes the running program new data in place of the `init` that it was started with. */
  async update (init: unknown): Promise<void> {
    this.#running.update?.(init)
  }

  /**
   * Resolves when the actors have finished all work that became due when a test set the clock.
   * @throws Error  the actors are still busy after a minute; they continue their work
   */
  async followDate (): Promise<void> {
    const { clock } = this.#scheduler
    const end = clock.monotonicMs() + followMsMax
    while (this.system.followDate()) {
      if (clock.monotonicMs() >= end) {
        throw new Error(
          `the broker has the new date, but the work that became due is unfinished after ${
            followMsMax / 1000
          } s; it continues`
        )
      }
      await new Promise<void>(resolve => {
        this.#scheduler.later(1, resolve)
      })
    }
  }

  /** @returns whether all actors have closed without an error */
  async close (): Promise<boolean> {
    await this.#running.drain?.()
    const clean = await this.system.close()
    await this.#running.close?.()
    return clean
  }

  async #serialize (name: string, work: () => Promise<void>): Promise<void> {
    const turn = (this.#last.get(name) ?? Promise.resolve()).then(work)
    const settled = turn.catch(() => {})
    this.#last.set(name, settled)
    await settled.then(() => {
      if (this.#last.get(name) === settled) this.#last.delete(name)
    })
    await turn
  }
}
