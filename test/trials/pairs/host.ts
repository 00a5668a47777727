/**
 * Runs the SDK and a whole broker of one checkout in the simulator's virtual time. It replaces the SDK's timers, clock,
 * sockets and randomness for the rest of the process, and must do so before any module of the SDK is loaded.
 */
import { EventEmitter } from 'node:events'
import { globSync } from 'node:fs'
import { registerHooks, syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { join } from 'node:path'
import { scheduler } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type * as Sdk from '../../../src/client/index.ts'
import type * as Jobs from '../../../src/jobs/index.ts'
import { watchInterruptions } from '../../client/attempts/interruptions.ts'
import { beginningMs } from '../../sim/broker-clock.ts'
import type { ClientConnection, ClientNetwork } from '../../sim/client-network.ts'
import type { Planned } from '../../sim/event-queue.ts'
import { fromLoop } from '../../sim/microtasks.ts'
import type { SimBroker } from '../../sim/sim-broker.ts'
import type { World } from '../../sim/world.ts'

/** What a program can use. Times are milliseconds since the broker's start. */
export interface Host {
  readonly sdk: typeof Sdk
  readonly jobs: typeof Jobs
  readonly nowMs: number
  /** The process warnings so far. */
  readonly warnings: readonly string[]
  connect(): Sdk.RingMQ
  sleep(ms: number, signal?: AbortSignal): Promise<void>
  /** Returns the signal that a stop or rebalance aborts, for a message of a retrying or share consumer. */
  interruptionOf(message: object): AbortSignal | undefined
  /** Lets the SDK repeat the warnings that it gives only once in a process. */
  forgetWarnings(): void
  /** Ends the network's occasional long delays, for a program whose model needs exact times. */
  steadyNetwork(): void
}

/** Starts a new broker, and lets time pass until `work` has ended. @throws Error  if either has a defect or hangs */
export type Simulate = (seed: number, work: (host: Host) => Promise<void>) => Promise<void>

/** A turn of the event loop takes time, so that a busy loop cannot stop the clock. */
const turnMs = 0.01
const runMsMax = 4 * 3_600_000
const eventsMax = 1_000_000

let stage: { readonly world: World, readonly network: ClientNetwork, readonly broker: SimBroker } | undefined

class Timer {
  #planned: Planned

  constructor (fire: () => void, ms: number, repeats = false) {
    const plan = (): Planned =>
      stage!.world.plan(ms, 'sdk', undefined, () => {
        if (repeats) this.#planned = plan()
        fire()
      })
    this.#planned = plan()
  }

  unref (): this {
    return this
  }

  clear (): void {
    this.#planned.work = undefined
  }
}

/** The part of `net.Socket` that the SDK uses. */
class Socket extends EventEmitter {
  readonly writableLength = 0
  readonly #connection: ClientConnection
  #corked: Uint8Array[] = []

  constructor () {
    super()
    this.#connection = stage!.network.connect(stage!.broker, {
      received: bytes => this.emit('data', Buffer.from(bytes)),
      closed: () => this.emit('close')
    })
    stage!.world.plan(stage!.network.latency(), 'connected', undefined, () => this.emit('connect'))
  }

  setNoDelay = (): this => this
  setKeepAlive = (): this => this
  cork (): void {}

  write (bytes: Uint8Array, written?: () => void): void {
    this.#corked.push(bytes)
    if (written !== undefined) stage!.world.plan(turnMs, 'written', undefined, written)
  }

  uncork (): void {
    this.#connection.send(Buffer.concat(this.#corked))
    this.#corked = []
  }

  destroy (): void {
    this.#connection.close()
  }
}

/** Like `scheduler.wait`. */
const wait = (ms: number, { signal }: { signal?: AbortSignal | undefined } = {}): Promise<void> =>
  new Promise((resolve, reject) => {
    const abort = (): void => reject(new DOMException('The operation was aborted', 'AbortError'))
    if (signal?.aborted === true) return abort()
    signal?.addEventListener('abort', abort)
    stage!.world.plan(Math.max(1, ms), 'sdk', undefined, () => {
      signal?.removeEventListener('abort', abort)
      resolve()
    })
  })

/** @param root  the folder of this checkout, or of an earlier commit */
export async function openHost (root: string): Promise<Simulate> {
  const load = async (path: string) => await import(pathToFileURL(join(root, path)).href)
  Object.getPrototypeOf(scheduler).wait = wait
  Object.assign(net, { connect: () => new Socket() })
  syncBuiltinESMExports()
  const hooks = registerHooks({
    load: (url, context, next) => {
      const loaded = next(url, context)
      if (!url.endsWith('/src/client/warnings.ts')) return loaded
      return { ...loaded, source: `${loaded.source}\nexport const forget = () => warned.clear()` }
    }
  })
  const { forget: forgetWarnings } = await load('src/client/warnings.ts')
  hooks.deregister()
  // Loading takes real time, so the modules that the product loads late must be there from the start.
  const modules = await Promise.all(
    [...globSync('src/client/**/*.ts', { cwd: root }), 'src/net/kafka/lazy-routes.ts'].map(load)
  )
  const exported = Object.assign({}, ...modules)
  // In a release without these parts, each handler has that signal in its context.
  const interruptionOf = exported.MessageAttempt && watchInterruptions(undefined, exported)
  const sdk: typeof Sdk = await load('src/client/index.ts')
  await import('node:sqlite')
  const jobs: typeof Jobs = await load('src/jobs/index.ts')
  const { World }: typeof import('../../sim/world.ts') = await load('test/sim/world.ts')
  const { ClientNetwork }: typeof import('../../sim/client-network.ts') = await load('test/sim/client-network.ts')
  const { PeerNetwork }: typeof import('../../sim/peer-network.ts') = await load('test/sim/peer-network.ts')
  const { SimBroker }: typeof import('../../sim/sim-broker.ts') = await load('test/sim/sim-broker.ts')
  const { cryptoRandom } = await load('src/base/prng.ts')

  const clear = (timer: Timer | undefined): void => timer?.clear()
  Object.assign((await load('src/base/host/real-timers.ts')).realTimers, {
    setTimeout: (fire: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) =>
      new Timer(() => fire(...args), Math.max(1, ms)),
    setInterval: (fire: () => void, ms: number) => new Timer(fire, Math.max(1, ms), true),
    setImmediate: (fire: () => void) => new Timer(fire, turnMs),
    nextTick: (fire: () => void) => new Timer(fire, 0),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear
  })
  // The monotonic clock continues from one run to the next, as the SDK's `programClock` requires.
  let runs = 0
  Object.assign((await load('src/base/clock.ts')).systemClock, {
    wallMs: () => Math.floor(beginningMs + stage!.world.nowMs),
    monotonicMs: () => runs * runMsMax + stage!.world.nowMs
  })

  return async (seed, work) => {
    runs++
    const world = new World(seed)
    const network = new ClientNetwork(world, 0.2)
    const peers = new PeerNetwork(world, { latencyMs: 0.2, loses: 0, doubles: 0, delays: 0 })
    const parts = { world, clients: network, peers, founders: [], config: {}, hasDate: true }
    const broker = new SimBroker({ ...parts, number: 1, diskMs: seed % 2 === 0 ? 0.1 : 1 })
    stage = { world, network, broker }
    const warnings: string[] = []
    Object.assign(cryptoRandom, world.random('sdk'))
    process.emitWarning = warning => {
      warnings.push(String(warning))
    }
    const host: Host = {
      sdk,
      jobs,
      warnings,
      forgetWarnings,
      interruptionOf,
      steadyNetwork: () => {
        network.lateShare = 0
      },
      get nowMs () {
        return world.nowMs
      },
      connect: () => new sdk.RingMQ({ brokers: 'b1:9092' }),
      sleep: async (ms, signal) => await wait(ms, { signal }).catch(() => {})
    }
    const onRejection = (error: Error): void => world.violate('NoUncaughtError', error.stack ?? String(error))
    process.on('unhandledRejection', onRejection)
    try {
      await fromLoop(() => {
        let isDone = false
        broker.start()
        world.await('the broker listens', 10_000, () => broker.accept !== undefined)
        world.spawn(async () => await work(host).then(() => (isDone = true)))
        world.run(runMsMax, () => isDone || world.events > eventsMax)
        if (!isDone) throw new Error(`the program has not ended after ${world.nowMs} ms and ${world.events} events`)
      })
      // Node.js reports unhandled rejections only between the turns of its own loop.
      await fromLoop(() => {})
      if (world.violation !== undefined) throw world.violation
    } finally {
      process.off('unhandledRejection', onRejection)
    }
  }
}
