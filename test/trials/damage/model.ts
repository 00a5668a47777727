/**
 * The plain model of a recovery. It compares the damaged files with the whole ones to find the intact batches, and
 * follows the rules of docs/internals/backup.md to say which of them must return. It uses no code of the product.
 */
import { gunzipSync } from 'node:zlib'
import type { Manifest } from '../../../src/backup/manifest.ts'
import { type Batch, batchesIn } from './batches.ts'
import { type Files, type Log, purgedTopic, type Scene, type Source, type Transaction } from './scene.ts'

export type Method = 'repair' | 'salvage'

/** One source's copy of one log, before the damage. */
interface Copy {
  readonly source: Source
  readonly batches: readonly StoredBatch[]
  /** The backup whose copy this one has extended, according to its manifest. */
  readonly extended?: { readonly backup: string, readonly end: number } | undefined
}

interface StoredBatch extends Batch {
  /** Its segment, or all chunks that have the same content as its own. */
  readonly paths: readonly string[]
}

export interface Expected {
  /** The moment to which the recovery returns. Later transactions count as aborted. */
  readonly atMs: number
  /** For each log, the end below which everything must return or be listed, and the batches that must be used. */
  readonly logs: ReadonlyMap<Log, { readonly end: number, readonly usable: readonly Batch[] }>
  /** The group's progress at that moment, and in the newest intact snapshot. */
  readonly progress: { readonly whole: number, readonly least: number }
  /** Whether what is left proves the outcome of the transaction that wrote at this offset. */
  isProven(transaction: Transaction, log: Log, offset: number): boolean
}

export class Model {
  readonly #scene: Scene
  readonly #manifests: ReadonlyMap<Source, Manifest>
  readonly #copies: ReadonlyMap<Log, Copy[]>

  constructor (scene: Scene) {
    const { files, backups, survivors, logs } = this.#scene = scene
    this.#manifests = new Map(backups.map(backup => [backup, JSON.parse(String(files.get(backup.path))).content]))
    this.#copies = new Map(logs.map(log => [log, [...backups, ...survivors].map(source => this.#copyOf(log, source))]))
  }

  /** @param recovered  tells only where each log ends, because a salvage can have a choice */
  expect (method: Method, files: Files, recovered: Manifest): Expected {
    const { survivors, files: whole } = this.#scene
    const isWhole = (path: string): boolean => files.get(path) === whole.get(path)
    // A chunk that is cut between two batches may equal another, shorter chunk.
    const isDisguised = (path: string): boolean =>
      path.startsWith('store/') &&
      whole.entries().some(([other, bytes]) => other.startsWith('store/') && bytes.equals(files.get(path)!))
    const isIntact = ({ paths, position, bytes }: StoredBatch): boolean =>
      paths.some(path =>
        isWhole(path) ||
        (files.get(path)?.subarray(position, position + bytes.length).equals(bytes) === true && !isDisguised(path))
      )
    const backups = this.#scene.backups.filter(({ path, isUndone }) =>
      (isWhole(path) || hasSpare(files, path)) && isUndone !== true
    )
    const candidates = [backups.at(-1)!, ...method === 'salvage' ? survivors : []]
    const sources = [...backups, ...candidates].sort((a, b) => a.atMs - b.atMs)
    const logs = new Map(
      this.#copies.entries().map(([log, all]) => {
        const copies = all.filter(({ source }) => sources.includes(source))
        const electable = copies.filter(({ source }) => candidates.includes(source))
        const end = Math.max(...electable.map(({ batches }) => endOf(batches)))
        const options = electable.map(copy => ({
          // A manifest states where its copy ends, even if the last chunk is lost.
          reach: endOf(survivors.includes(copy.source) ? copy.batches.filter(isIntact) : copy.batches),
          usable: usableBatches(log, copy, copies, isIntact)
        })).sort((a, b) => b.reach - a.reach || countOf(b.usable) - countOf(a.usable))
        // The copy that reaches furthest may give way only to one that has at least as many offsets.
        const chosen = options.find(({ reach, usable }) =>
          reach === copyIn(recovered, log)?.end && countOf(usable) >= countOf(options[0]!.usable)
        )
        return [log, { end, usable: (chosen ?? options[0]!).usable }]
      })
    )
    const newestOf = (topic: string) => sources.findLast(source => this.#stateOf(topic, source).every(isWhole))
    const coordinatorMs = newestOf('__transactions')?.atMs ?? 0
    return {
      atMs: sources.at(-1)!.atMs,
      logs,
      progress: { whole: sources.at(-1)!.progress, least: newestOf('__consumer_offsets')?.progress ?? 0 },
      isProven: (transaction, log, offset) => this.#isProven(transaction, log, offset, logs, coordinatorMs)
    }
  }

  #isProven (transaction: Transaction, log: Log, offset: number, logs: Expected['logs'], coordinatorMs: number) {
    const has = (log: Log, batch: Batch | undefined): boolean =>
      batch !== undefined && logs.get(log)!.usable.some(({ start, end }) => start <= batch.start && batch.end <= end)
    const isMarkedIn = (log: Log, one = transaction): boolean => has(log, markerOf(one, log))
    const upToMarker = log.batches.filter(({ start }) => start >= offset && start <= markerOf(transaction, log)!.start)
    if (upToMarker.every(batch => has(log, batch))) return true
    const own = this.#scene.transactions.filter(({ producerId }) => producerId === transaction.producerId)
    const [previous, next] = [own[own.indexOf(transaction) - 1], own[own.indexOf(transaction) + 1]]
    // Markers are numbered, so no other transaction fits between those of two consecutive ones.
    if (transaction.protocol === 1) return isMarkedIn(log) && (previous === undefined || isMarkedIn(log, previous))
    const isRemembered = transaction.endedMs <= coordinatorMs && coordinatorMs < (next?.begunMs ?? Infinity)
    return isRemembered ||
      logs.entries().some(([other, { usable }]) => usable.some(({ id }) => id === markerOf(transaction, other)?.id))
  }

  #copyOf (log: Log, source: Source): Copy {
    const { files } = this.#scene
    const read = (paths: string[]): StoredBatch[] =>
      batchesIn(files.get(paths[0]!)!).map(batch => ({ ...batch, paths }))
    const inFolder = [...files.keys()].filter(path => path.includes(`/${log.folder}/`)).sort()
    const manifest = this.#manifests.get(source)
    if (manifest === undefined) {
      const segments = inFolder.filter(path => path.startsWith(source.path) && path.endsWith('.log'))
      const isCommitted = ({ start, term }: Batch) => log.batches.some(one => one.start === start && one.term === term)
      return { source, batches: segments.flatMap(path => read([path])).filter(isCommitted) }
    }
    const copy = copyIn(manifest, log)
    const batches = (copy?.chunks ?? []).flatMap(({ name }) =>
      read(inFolder.filter(path => path.startsWith('store/') && files.get(path)!.equals(files.get(`store/${name}`)!)))
    )
    return { source, batches, extended: copy?.extended }
  }

  /** Returns the files from which a source's state of a coordinator comes. */
  #stateOf (topic: string, source: Source): string[] {
    const manifest = this.#manifests.get(source)
    const { state, topicId } = (manifest ?? [...this.#manifests.values()].at(-1)!).partitions
      .find(copy => copy.topic === topic)!
    if (manifest !== undefined) return [`store/${state.name}`]
    const folder = `${source.path}/topics/${topicId}`
    return [...this.#scene.files.keys()].filter(path => path.startsWith(folder) && /\.(log|snapshot)$/.test(path))
  }
}

/** Some bytes of a compressed file do not matter, so a changed spare may still be readable. */
function hasSpare (files: Files, manifest: string): boolean {
  try {
    return gunzipSync(files.get(`${manifest.replace('/backups/', '/spares/')}.gz`) ?? '').length > 0
  } catch {
    return false
  }
}

/** Returns the intact batches of a copy, and those of other copies that provably fill its holes. */
function usableBatches (
  log: Log,
  chosen: Copy,
  copies: readonly Copy[],
  isIntact: (batch: StoredBatch) => boolean
): Batch[] {
  const own = chosen.batches.filter(isIntact)
  const fillers = copies.flatMap(copy => {
    const intact = copy.batches.filter(isIntact)
    const sharedEnd = endOf(intact.filter(({ id }) => own.some(batch => batch.id === id)))
    const { backup, end: extendedEnd = 0 } = chosen.extended ?? {}
    const provenEnd = Math.max(sharedEnd, copy.source.path.endsWith(`/${backup}.json`) ? extendedEnd : 0)
    const safeStart = log.topic === purgedTopic ? safeStartOf(log, chosen, copy) : 0
    return intact.filter(({ start, end }) => start >= safeStart && end <= provenEnd)
  })
  return [...own, ...fillers]
}

/** Copies that were compacted differently can be mixed only above the tombstones and markers that either has purged. */
function safeStartOf ({ batches, entries }: Log, ...copies: [Copy, Copy]): number {
  const isRemovedFrom = (copy: Copy, { id, end }: Batch): boolean =>
    end <= endOf(copy.batches) && !copy.batches.some(batch => batch.id === id)
  if (batches.every(batch => isRemovedFrom(copies[0], batch) === isRemovedFrom(copies[1], batch))) return 0
  const purgeable = batches.filter(({ kind, names }) =>
    kind === 'marker' || entries.some(({ name, isTombstone }) => isTombstone === true && names.includes(name))
  )
  return endOf(purgeable.filter(batch => copies.some(copy => isRemovedFrom(copy, batch))))
}

/** Returns undefined if the transaction has not written to the log, or has not ended. */
function markerOf (transaction: Transaction, { entries, batches }: Log): Batch | undefined {
  const name = entries.find(entry => entry.transaction === transaction)?.name
  if (name === undefined) return undefined
  return batches.slice(batches.findIndex(({ names }) => names.includes(name)))
    .find(({ kind, producerId }) => kind === 'marker' && producerId === transaction.producerId)
}

const copyIn = ({ partitions }: Manifest, { folder }: Log) =>
  partitions.find(({ topicId, partition }) => `${topicId}-${partition}` === folder)

const countOf = (batches: readonly Batch[]): number =>
  new Set(batches.flatMap(({ start, end }) => Array.from({ length: end - start }, (_, index) => start + index))).size

const endOf = (batches: readonly Batch[]): number => batches.at(-1)?.end ?? 0
