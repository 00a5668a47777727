/**
 * Knows which batches the store holds, and which objects it has lost.
 *
 * - LastCopyStays: if the store has lost a chunk, each of its batches that a replica still has stays in some log until
 *   the store has it again, or the agreed retention ends.
 */
import type { ArchiveIndex, ArchiveExtent } from '../../../src/protocol/domain/archive.ts'
import { sha256Of } from '../../../src/storage/objects/objects.ts'
import { entriesIn } from '../entries.ts'
import type { Entry } from '../group-view.ts'
import { visibleIn } from '../offset-view.ts'
import type { World } from '../world.ts'
import type { Bucket } from './bucket.ts'
import type { History } from './history.ts'

/** A file may go this long after an existence check. No broker can know of a loss in between. */
export const existenceCheckMs = 600

/** A chunk or an index, by the last part of its name. */
export interface ExtentObject {
  readonly name: string
  readonly start: number
  readonly end: number
}

interface Loss extends ExtentObject {
  readonly history: History
  readonly bytes: Uint8Array
  readonly atMs: number
  /** The offset from which on some replica had the messages when the loss could be known. */
  keptFrom: number
}

const localStartOf = ({ group }: History): number =>
  Math.min(...group.replicas.values().map(({ log }) => log.wantedStartOffset))

export class Copies {
  readonly #world: World
  readonly #bucket: Bucket
  readonly #batches = new WeakMap<Uint8Array, readonly Entry[]>()
  readonly #indexes = new WeakMap<Uint8Array, ArchiveIndex | undefined>()
  #loss: Loss | undefined

  constructor (world: World, bucket: Bucket) {
    this.#world = world
    this.#bucket = bucket
  }

  /** The lost object, while a live extent needs it and the store lacks it. */
  get missing (): Readonly<Loss> | undefined {
    const loss = this.#loss
    if (loss === undefined || this.#stored(loss.name) !== undefined) return undefined
    return this.objectsOf(loss.history).some(({ name }) => name === loss.name) ? loss : undefined
  }

  /** Returns the objects that the live extents need. */
  objectsOf ({ rows: extents, start }: Pick<History, 'rows' | 'start'>): ExtentObject[] {
    return extents.flatMap(extent => [{ ...extent, name: extent.index }, ...this.#indexOf(extent)?.chunks ?? []])
      .filter(({ end }) => end > start)
  }

  /** Returns the batches in a row's intact chunks. The lost object counts, since no broker is to blame for it. */
  batchesOf (extent: ArchiveExtent): Entry[] {
    return this.#indexOf(extent)?.chunks.flatMap(({ name, sha256 }) => {
      const bytes = this.#bytesOf(name)
      if (bytes === undefined) return []
      if (!this.#batches.has(bytes)) {
        const entries = sha256Of([bytes]) === sha256 ? entriesIn(bytes, bytes.length, false) : []
        this.#batches.set(bytes, typeof entries === 'number' ? [] : entries)
      }
      return this.#batches.get(bytes)!
    }) ?? []
  }

  lose (history: History, object: ExtentObject): void {
    const bytes = this.#stored(object.name)!
    this.#loss = { ...object, history, bytes, atMs: this.#world.nowMs, keptFrom: localStartOf(history) }
    this.#bucket.objects.delete(this.#bucket.names.get(object.name)!)
    this.#world.note('object-lost', 0, () => object.name)
  }

  /** Puts the lost object back if it is still missing, as from the bucket's versions. */
  async putBack (): Promise<void> {
    const { missing } = this
    if (missing !== undefined) await this.#bucket.put(this.#bucket.names.get(missing.name)!, [missing.bytes])
  }

  /** Call it when a replica has given up files. @param start  the offset below which messages may be gone */
  checkLastCopy (history: History, start: number): void {
    const loss = this.#loss
    if (loss?.history !== history || !loss.name.endsWith('.log') || this.missing === undefined) return
    const localStart = localStartOf(history)
    if (this.#world.nowMs < loss.atMs + existenceCheckMs) loss.keptFrom = localStart
    const [gone] = visibleIn(history.group, Math.max(start, loss.start, loss.keptFrom), Math.min(loss.end, localStart))
    if (gone === undefined) return
    const what = `the batch at ${gone.base} has left the last log, although the store has lost ${loss.name}`
    this.#world.violate('LastCopyStays', `${history.group.name}: ${what}`)
  }

  #stored (file: string): Uint8Array | undefined {
    return this.#bucket.objects.get(this.#bucket.names.get(file) ?? '')?.bytes
  }

  #bytesOf (file: string): Uint8Array | undefined {
    return this.#stored(file) ?? (file === this.#loss?.name ? this.#loss.bytes : undefined)
  }

  /** Returns undefined if the index is missing or damaged. */
  #indexOf ({ index }: ArchiveExtent): ArchiveIndex | undefined {
    const bytes = this.#bytesOf(index)
    if (bytes !== undefined && !this.#indexes.has(bytes)) this.#indexes.set(bytes, parseIndex(bytes))
    return bytes && this.#indexes.get(bytes)
  }
}

function parseIndex (bytes: Uint8Array): ArchiveIndex | undefined {
  try {
    const { sha256, content } = JSON.parse(new TextDecoder().decode(bytes))
    return sha256Of([JSON.stringify(content)]) === sha256 ? content : undefined
  } catch {
    return undefined
  }
}
