/** Compares extents with the objects that the store has. It lists only their offsets, however long the history is. */
import { inOrder } from '../../base/overlap.ts'
import {
  type ArchiveChunk,
  type ArchiveLoss,
  type ArchiveExtent,
  objectName,
  partsOfName
} from '../../protocol/domain/archive.ts'
import { getIndex } from '../objects/archive-index.ts'
import { ifArchived, ifDamaged } from '../objects/backup-error.ts'
import { getByCrc, sizeOf } from '../objects/objects.ts'
import type { ListedObject, Store } from '../objects/store.ts'
import type { ArchiveIo } from './archive-io.ts'
import type { ArchiveRequests, Comparison } from './requests.ts'

/** Its name lacks the folder. */
export type Listed = ListedObject & NonNullable<ReturnType<typeof partsOfName>>

export interface ComparedExtent {
  readonly row: ArchiveExtent
  /** Undefined if the index is lost, or was not needed. */
  readonly chunks?: readonly ArchiveChunk[]
  readonly losses: readonly ArchiveLoss[]
}

const extentsInFlight = 4

/** Returns the first loss, if there is one. */
export async function checkExistence (
  { store }: ArchiveIo,
  request: ArchiveRequests['existence']
): Promise<ArchiveLoss | null> {
  for await (const { losses } of compare(store, request)) if (losses.length > 0) return losses[0]!
  return null
}

/** Lists the chunks and indexes that begin within these offsets. */
export async function listOffsets (store: Store, folder: string, start: number, end: number): Promise<Listed[]> {
  const [after, before] = [start, end].map(offset => folder + objectName(offset, 0, '', 'log')) as [string, string]
  const listed: Listed[] = []
  for await (const object of store.list(folder, undefined, { after, before })) {
    const name = object.name.slice(folder.length)
    const parts = partsOfName(name)
    if (parts !== undefined) listed.push({ ...object, ...parts, name })
  }
  return listed.sort((a, b) => a.start - b.start)
}

export async function* compare (store: Store, request: Comparison): AsyncGenerator<ComparedExtent> {
  const { folder, rows: extents, depth } = request
  const [start, end] = [
    Math.min(...extents.map(extent => extent.start)),
    Math.max(...extents.map(extent => extent.end))
  ]
  const all = await listOffsets(store, folder, start, end)
  yield* inOrder(extents, depth === 'bytes' ? 1 : extentsInFlight, async extent => {
    const listed = all.filter(({ start, end }) => start < extent.end && end > extent.start)
    const isPlain = depth === 'names' && extent.end <= request.localStart && addsUp(extent, listed)
    return isPlain ? { row: extent, losses: [] } : await compareExtent(store, request, extent, listed)
  })
}

/** Whether the listing alone shows a complete extent, without leftovers that could pass for a lost chunk. */
function addsUp (extent: ArchiveExtent, listed: readonly Listed[]): boolean {
  const [indexes, chunks] = [listed.filter(({ isIndex }) => isIndex), listed.filter(({ isIndex }) => !isIndex)]
  const uploads = (objects: Listed[]): Set<string> => new Set(objects.map(({ random }) => random))
  return indexes.some(({ name }) => name === extent.index) && listed.every(({ isArchived }) => isArchived !== true) &&
    sizeOf(chunks) === extent.bytes && uploads(indexes).symmetricDifference(uploads(chunks)).size === 0 &&
    chunks.every(({ end }, at) => end === (chunks[at + 1]?.start ?? extent.end))
}

async function compareExtent (
  store: Store,
  { folder, start, end, localStart, depth, doubted }: Comparison,
  extent: ArchiveExtent,
  listed: readonly Listed[]
): Promise<ComparedExtent> {
  const byName = new Map(listed.map(object => [object.name, object]))
  const losses: ArchiveLoss[] = []
  const read = async <Result>(name: string, range: ArchiveExtent | ArchiveChunk, get: () => Promise<Result>) => {
    const lose = (message: string): undefined => {
      losses.push({ name, index: extent.index, start: range.start, end: range.end, message })
    }
    // Only a read tells, because Amazon S3 still lists a restored object with its cold storage class.
    const frozen = `${store.url}/${folder}${name} is in a storage class that must be restored before a read`
    return await get().catch(ifArchived(() => lose(frozen))).catch(ifDamaged(({ message }) => lose(message)))
  }
  const index = await read(extent.index, extent, () => getIndex(store, folder, extent.index))
  if (index === undefined) return { row: extent, losses }
  const indexedMs = byName.get(extent.index)?.modifiedMs ?? Infinity
  for (const chunk of index.chunks.filter(chunk => chunk.end > start && chunk.start < end)) {
    const { name, bytes, crc } = chunk
    const found = byName.get(name)
    // An upload stores its index last, so a newer chunk has been written again, perhaps with other bytes.
    const isTrusted = found?.bytes === bytes && found.isArchived !== true && depth !== 'bytes' &&
      !doubted.includes(name) && (found.modifiedMs <= indexedMs || chunk.end <= localStart)
    if (!isTrusted) await read(name, chunk, () => getByCrc(store, folder + name, crc, Buffer.allocUnsafeSlow(bytes)))
  }
  return { row: extent, chunks: index.chunks, losses }
}
