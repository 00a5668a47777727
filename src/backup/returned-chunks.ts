/** Brings an archive's lost chunks back from backups, which may hold the same offsets in chunks of other sizes. */
import { type ArchiveLoss, objectName, partsOfName } from '../protocol/domain/archive.ts'
import { cutChunk } from '../storage/objects/archive-chunks.ts'
import { getIndex } from '../storage/objects/archive-index.ts'
import { ifDamaged, unlessUnreadable } from '../storage/objects/backup-error.ts'
import type { Chunk, Range } from '../storage/objects/batches.ts'
import { getObject, replaceObject, sha256Of } from '../storage/objects/objects.ts'
import type { Store } from '../storage/objects/store.ts'
import { keyOf, overlap } from './assembly/holdings.ts'
import { getManifest, listBackups } from './catalog.ts'
import { archivedChunks, type PartitionCopy, type PartitionName } from './manifest.ts'

export interface PlacedLoss extends ArchiveLoss, PartitionName {
  /** The partition's folder below that of the cluster. */
  readonly folder: string
}

/** A chunk of a backup, and the offsets whose messages it has. */
type Piece = Range & { readonly chunk: Chunk }

const chunkBytes = 8 << 20
const orNothing = ifDamaged(() => undefined)

/** Searches the backups from the newest on, and returns the number of chunks that it has stored. */
export async function returnChunks (
  backups: Store,
  archive: Store,
  clusterId: string,
  losses: readonly PlacedLoss[]
): Promise<number> {
  const open = new Map(losses.filter(({ isHole }) => isHole).map(loss => [loss, [] as Piece[]]))
  let count = 0
  const wanted = new Set(losses.map(keyOf))
  for (const listed of (await listBackups(backups)).reverse()) {
    if (open.size === 0) break
    const isOwn = listed.clusterId === clusterId
    const manifest = await getManifest(backups, listed.name).catch(isOwn ? orNothing : unlessUnreadable)
    const copies = manifest?.partitions.filter(copy => wanted.has(keyOf(copy)))
    const held = new Map(copies?.map(copy => [keyOf(copy), piecesOf(copy)]))
    for (const [loss, pieces] of open) {
      const hasIndex = loss.name !== loss.index
      // Without an index, no checksum could expose another cluster's messages, or the holes of a repaired backup.
      if (!hasIndex && !(isOwn && manifest?.origin === 'cluster')) continue
      const range = hasIndex ? partsOfName(loss.name)! : loss
      const added = (held.get(keyOf(loss)) ?? []).filter(piece =>
        overlap(piece, range) &&
        !pieces.some(({ chunk, start }) => chunk.name === piece.chunk.name && start <= piece.start)
      )
      if (added.length === 0) continue
      pieces.unshift(...added)
      const stored = await (hasIndex ? returnChunk : fillHole)(
        backups,
        archive,
        `${clusterId}/${loss.folder}`,
        loss,
        pieces
      )
      count += stored
      if (stored > 0) open.delete(loss)
    }
  }
  return count
}

/** Only hidden batches lie between a log's visible start and its start. */
function piecesOf (copy: PartitionCopy): Piece[] {
  const piece = (chunk: Chunk, start: number): Piece => ({ chunk, start, end: chunk.end })
  return [
    ...archivedChunks(copy).map(chunk => piece(chunk, chunk.start)),
    ...copy.chunks.map((chunk, at) => piece(chunk, at === 0 ? Math.min(chunk.start, copy.visibleStart) : chunk.start))
  ]
}

/** Yields intact pieces that follow each other from `offset` on. */
async function* readFrom (backups: Store, pieces: readonly Piece[], offset: number): AsyncGenerator<Uint8Array> {
  for (const left = new Set(pieces);;) {
    const piece = left.values().find(({ start, end }) => start <= offset && offset < end)
    if (piece === undefined) return
    left.delete(piece)
    const batches = await getObject(backups, piece.chunk).catch(orNothing)
    if (batches === undefined) continue
    yield batches
    offset = piece.end
  }
}

/** Stores only bytes that have the checksum in the index. */
async function returnChunk (
  backups: Store,
  archive: Store,
  folder: string,
  loss: PlacedLoss,
  pieces: readonly Piece[]
): Promise<number> {
  const index = await getIndex(archive, folder, loss.index).catch(orNothing)
  const chunk = index?.chunks.find(({ name }) => name === loss.name)
  if (chunk === undefined) return 0
  const same = pieces.find(piece => piece.chunk.sha256 === chunk.sha256)
  const batches = (same && await getObject(backups, same.chunk).catch(orNothing)) ??
    (await cutChunk(readFrom(backups, pieces, chunk.start), chunk))?.batches
  if (batches === undefined || sha256Of([batches]) !== chunk.sha256) return 0
  await replaceObject(archive, folder + chunk.name, batches)
  return 1
}

/** Stores chunks from which a broker can rebuild the index. That broker compares them with the extent. */
async function fillHole (
  backups: Store,
  archive: Store,
  folder: string,
  loss: PlacedLoss,
  pieces: readonly Piece[]
): Promise<number> {
  let count = 0
  for (let { start } = loss; start < loss.end; count++) {
    const cut = await cutChunk(readFrom(backups, pieces, start), { start, end: loss.end }, chunkBytes)
    if (cut === undefined) break
    const name = objectName(cut.start, cut.end, partsOfName(loss.index)!.random, 'log')
    await replaceObject(archive, folder + name, cut.batches)
    start = cut.end
  }
  return count
}
