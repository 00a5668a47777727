/** The store that the brokers share for their archive. Each reaches it through a `FaultyStore`, and may be told lies. */
import { manifestsFolder } from '../../../src/storage/objects/archive-manifests.ts'
import { BackupError } from '../../../src/storage/objects/backup-error.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import { FaultyStore, type StoreWeather } from '../backups/faulty-store.ts'
import type { Count } from '../backups/pipeline.ts'
import { beginningMs } from '../broker-clock.ts'
import type { StoreFault } from '../faults/store-faults.ts'
import type { Incarnation } from '../incarnation.ts'
import type { World } from '../world.ts'

export const [bucketUrl, folderUrl] = ['s3://history/ringmq', '/mnt/history']

/** What an operator's mistake does to one broker's requests. */
export type AccessFault = 'wrong-key' | 'read-only-key' | 'unmounted'

/** The parts of the name of a chunk or an index. */
export interface ObjectPlace {
  readonly cluster: string
  readonly topicId: string
  readonly generation: number
  readonly partition: number
  readonly file: string
}

/** Returns undefined for the store's other objects. */
export function placeOf (name: string): ObjectPlace | undefined {
  const [, cluster, topicId, generation, partition, file] = /^(.+)\/([0-9a-f]{32})-(\d+)\/(\d+)\/(.+)$/.exec(name) ?? []
  if (file === undefined || name.includes(`/${manifestsFolder}`)) return undefined
  return { cluster: cluster!, topicId: topicId!, generation: Number(generation), partition: Number(partition), file }
}

type Matcher = (method: string, name: string, broker: number) => boolean

/** Keeps requests from reaching the store. */
export interface Hold {
  /** The objects of the requests that wait. */
  readonly names: string[]
  release(): void
}

/** The share of the requests that a lying store lies about. */
const lieShare = 0.5

export class Bucket extends MemoryStore {
  readonly weather: { -readonly [Name in keyof StoreWeather]: number }
  /** The objects that a listing has left out. No broker can know that they remain. */
  readonly unlisted = new Set<string>()
  /** The full name of each chunk and index that was ever stored, by its last part. */
  readonly names = new Map<string, string>()
  lastRequest = { atMs: 0, what: '' }
  onRemove: ((name: string) => void) | undefined
  readonly #world: World
  readonly #url: string
  /** The stores that brokers reach by mistake, which begin empty. */
  readonly #wrongStores = new Map<string, MemoryStore>()
  readonly #count: Count
  readonly #holds = new Set<{ matches: Matcher, limit: number, names: string[], released: Promise<void> }>()

  constructor (world: World, url: string, weather: StoreWeather, count: Count) {
    super(() => beginningMs + world.nowMs)
    this.weather = { ...weather }
    this.#world = world
    this.#url = url
    this.#count = count
  }

  override async put (name: string, parts: readonly Uint8Array[]): Promise<void> {
    const place = placeOf(name)
    if (place !== undefined) this.names.set(place.file, name)
    await super.put(name, parts)
  }

  override async remove (name: string): Promise<void> {
    if (this.objects.delete(name)) this.onRemove?.(name)
  }

  /** Fills another store with the present objects. */
  copyTo (url: string): void {
    for (const [name, object] of this.objects) this.#storeAt(url).objects.set(name, object)
  }

  /** Holds up to `limit` requests for the partitions' objects. */
  hold (matches: Matcher, limit = Infinity): Hold {
    const { promise: released, resolve } = Promise.withResolvers<void>()
    const hold = { matches, limit, names: [], released }
    this.#holds.add(hold)
    return {
      names: hold.names,
      release: () => {
        this.#holds.delete(hold)
        resolve()
      }
    }
  }

  /** Returns the store as one run of a broker sees it. @param faults  those that the broker has at any moment */
  open (process: Incarnation, url: string, faults: ReadonlyArray<StoreFault | AccessFault>): Store {
    const [world, count, unlisted] = [this.#world, this.#count, this.unlisted]
    const random = world.random(`lies-${process.broker}-${process.number}`)
    const meets = (fault: StoreFault | AccessFault, share = lieShare): boolean => {
      const isMet = faults.includes(fault) && random.next() < share
      if (isMet) count(`requests-while-${fault}`)
      return isMet
    }
    const changed = (bytes: Uint8Array): Uint8Array => {
      const at = Math.floor(random.next() * bytes.length)
      return random.next() < 0.3 ? bytes.subarray(0, at) : bytes.map((byte, index) => index === at ? byte ^ 1 : byte)
    }
    const sleep = (ms: number) => new Promise<void>(resolve => world.plan(ms, 'store-wait', process, resolve))
    const before = async (method: string, name: string): Promise<void> => {
      // Brokers look for their markers even at rest.
      if (!name.includes('/brokers/') || method === 'put') {
        this.lastRequest = { atMs: world.nowMs, what: `${method} ${name} by broker ${process.broker}` }
      }
      for (const { matches, limit, names, released } of this.#holds) {
        if (names.length === limit || placeOf(name) === undefined || !matches(method, name, process.broker)) continue
        names.push(name)
        await released
      }
      if (meets('wrong-key', 1) || (['put', 'remove'].includes(method) && meets('read-only-key', 1))) {
        await sleep(this.weather.latencyMs)
        throw new BackupError('denied', `${method} ${name} was denied`)
      }
      if (meets('store-hangs')) await new Promise(() => {})
      if (!meets('store-down', 1) && !(method === 'put' && meets('store-refuses-writes', 1))) return
      await sleep(this.weather.latencyMs)
      throw new BackupError('unreachable', `${method} ${name} failed`)
    }
    const [named, mountPoint] = [url, `mount point ${process.broker}`].map(place =>
      new FaultyStore({ world, store: this.#storeAt(place), process, weather: this.weather, count, before })
    )
    const store = (): Store => meets('unmounted', 1) ? mountPoint! : named!
    return {
      url,
      put: async (name, parts) => {
        if (meets('store-drops-writes')) await sleep(this.weather.latencyMs)
        else await store().put(name, meets('store-changes-writes') ? [changed(Buffer.concat(parts))] : parts)
      },
      get: async name => {
        const bytes = await store().get(name)
        if (bytes === undefined || meets('store-hides-objects')) return undefined
        return meets('store-changes-reads') ? changed(bytes) : bytes
      },
      list: async function* (folder, _signal, span) {
        for await (const object of store().list(folder)) {
          if (span !== undefined && (object.name <= span.after || object.name >= span.before)) continue
          if (meets('store-hides-objects')) unlisted.add(object.name)
          else yield object
        }
      },
      remove: name => store().remove(name),
      close: () => {}
    }
  }

  #storeAt (url: string): MemoryStore {
    if (url === this.#url) return this
    if (!this.#wrongStores.has(url)) this.#wrongStores.set(url, new MemoryStore(() => beginningMs + this.#world.nowMs))
    return this.#wrongStores.get(url)!
  }
}
