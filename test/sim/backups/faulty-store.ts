/** A store as one process reaches it: requests take time, and some fail, hang, are repeated or take effect late. */
import { BackupError } from '../../../src/storage/objects/backup-error.ts'
import type { ListedObject, Store } from '../../../src/storage/objects/store.ts'
import type { RandomSource } from '../../../src/base/prng.ts'
import type { Incarnation } from '../incarnation.ts'
import type { World } from '../world.ts'
import type { Count } from './pipeline.ts'

export interface StoreWeather {
  /** The mean time of a request. */
  readonly latencyMs: number
  /** The share of requests that meet a fault. */
  readonly faultShare: number
}

export interface FaultyStoreOptions {
  readonly world: World
  /** Holds the objects, and responds at once. */
  readonly store: Store
  /** It gets no response after its end, but its requests in flight still take effect. */
  readonly process: Incarnation
  readonly weather: StoreWeather
  readonly count: Count
  /** A request is sent when this has resolved. */
  readonly before?: (method: string, name: string) => Promise<void>
}

/** A real store retries by itself, so most faults show as a delay or a repetition. */
const faults = ['refusal', 'lost-response', 'late-effect', 'hang', 'hang', 'repeat', 'repeat', 'repeat'] as const
export const lateMsMax = 1000

export class FaultyStore implements Store {
  readonly url = 'simulated'
  readonly #options: FaultyStoreOptions
  readonly #random: RandomSource

  constructor (options: FaultyStoreOptions) {
    this.#options = options
    this.#random = options.world.random(`store-${options.process.broker}-${options.process.number}`)
  }

  async put (name: string, parts: readonly Uint8Array[]): Promise<void> {
    // The caller may reuse its buffers once it has a response, which can be before a late effect.
    const bytes = Buffer.concat(parts)
    await this.#request('put', name, store => store.put(name, [bytes]))
  }

  async get (name: string): Promise<Uint8Array | undefined> {
    return await this.#request('get', name, store => store.get(name))
  }

  async *list (folder: string): AsyncIterable<ListedObject> {
    const objects = await this.#request('list', folder, store => Array.fromAsync(store.list(folder)))
    yield* this.#random.next() < 0.5 ? objects : objects.reverse()
  }

  async remove (name: string): Promise<void> {
    await this.#request('remove', name, store => store.remove(name))
  }

  close (): void {}

  async #request<Result> (method: string, name: string, effect: (store: Store) => Promise<Result>): Promise<Result> {
    const { world, store, process, weather, count, before } = this.#options
    await before?.(method, name)
    const what = `${method} ${name}`
    const random = this.#random
    const fault = random.next() < weather.faultShare ? faults[Math.floor(random.next() * faults.length)] : undefined
    const [upMs, downMs] = [weather.latencyMs * random.next(), weather.latencyMs * random.next()]
    const lateMs = upMs + lateMsMax * random.next()
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    const land = (delayMs: number, responds: boolean): void => {
      world.plan(delayMs, 'store', undefined, () => {
        world.tell('store', process.broker, () => `run ${process.number}: ${what} ${fault ?? ''}`)
        const result = effect(store)
        if (responds) world.plan(downMs, 'store-response', process, () => resolve(result))
      })
    }
    if (fault !== undefined) count(`store-${fault}s`)
    if (fault === 'repeat' || fault === 'late-effect') land(lateMs, false)
    if (fault === 'lost-response') land(upMs, false)
    if (fault === undefined || fault === 'repeat' || fault === 'hang') land(fault === 'hang' ? lateMs : upMs, true)
    else {
      world.plan(upMs + downMs, 'store-error', process, () => reject(new BackupError('unreachable', `${what} failed`)))
    }
    return await promise
  }
}
