/** One partition's folder in an archive, as a command finds it without the cluster. Damaged objects count as absent. */
import {
  type ArchiveChunk,
  type ArchiveIndex,
  type ArchiveExtent,
  generationFolder,
  partitionFolder,
  partsOfName
} from '../protocol/domain/archive.ts'
import { getIndex } from '../storage/objects/archive-index.ts'
import { readArchiveManifests } from '../storage/objects/archive-manifests.ts'
import { ifDamaged } from '../storage/objects/backup-error.ts'
import { getObject } from '../storage/objects/objects.ts'
import { type Candidate, chainOf, describeChunk } from '../storage/objects/rebuilt-index.ts'
import type { Store } from '../storage/objects/store.ts'
import type { PartitionName } from './manifest.ts'

export type ArchivedObject = Candidate & { readonly isIndex: boolean, readonly modifiedMs: number }
/** Without its index, only the name of a chunk is known. */
export type FoundChunk = ArchiveChunk | Candidate
export type ReadChunk = ArchiveChunk & { readonly batches: Uint8Array }

const absent = ifDamaged(() => undefined)

/**
 * Takes the place of the random part in the name of an extent that stands for offsets which a salvage has not found.
 */
export const unknownMark = 'unknown'
export const isLostExtent = ({ row: extent }: Pick<ArchiveIndex, 'row'>): boolean => extent.index.includes(unknownMark)

export class ArchivedPartition {
  readonly #store: Store
  readonly #cluster: string
  readonly #folder: string
  readonly #folders: readonly string[]
  #objects: Promise<ArchivedObject[]> | undefined

  constructor (store: Store, clusterId: string, { topicId, partition }: PartitionName, generation: number) {
    const folder = partitionFolder(topicId, generation, partition)
    this.#store = store
    this.#cluster = `${clusterId}/`
    this.#folder = this.#cluster + folder
    this.#folders = [folder, `${generationFolder(topicId, generation)}all/`]
  }

  /** Returns the chunks and indexes, the newest first. The folder is listed only once. */
  async objects (): Promise<ArchivedObject[]> {
    return await (this.#objects ??= Array.fromAsync(this.#store.list(this.#folder), ({ name: path, modifiedMs }) => {
      const name = path.slice(this.#folder.length)
      const parts = partsOfName(name)
      return parts === undefined ? [] : { ...parts, name, modifiedMs }
    }).then(found => found.flat().sort((a, b) => b.modifiedMs - a.modifiedMs)))
  }

  async index (name: string): Promise<ArchiveIndex | undefined> {
    return await getIndex(this.#store, this.#folder, name).catch(absent)
  }

  /** Returns an extent's chunks in order. If its index is lost, some may be missing. */
  async chunksOf (extent: ArchiveExtent): Promise<readonly FoundChunk[]> {
    if (isLostExtent({ row: extent })) return []
    const isInExtent = ({ isIndex, end }: ArchivedObject): boolean =>
      !isIndex && end > extent.start && end <= extent.end
    return (await this.index(extent.index))?.chunks ??
      chainOf(extent, extent.start, (await this.objects()).filter(isInExtent)).chain
  }

  /** The result's `aborting` is valid only if the chunk comes from an index. */
  async read (chunk: FoundChunk): Promise<ReadChunk | undefined> {
    const name = this.#folder + chunk.name
    const reading = 'sha256' in chunk
      ? getObject(this.#store, { ...chunk, name }).then(batches => ({ ...chunk, batches }))
      : this.#store.get(name).then(batches => batches && { ...describeChunk(chunk.name, batches), batches })
    return await reading.catch(absent)
  }

  /**
   * Returns the offset below which the manifests call the messages deleted. A manifest does not count if one of the
   * extents that it covers is newer, because a rollback has then undone that deletion.
   * Without manifests, deleted messages return as far as their objects exist.
   * @param sinceMs  older manifests do not count either
   */
  async deletedEnd (extents: readonly ArchiveIndex[], sinceMs = 0): Promise<number> {
    const manifests = await Promise.all(
      this.#folders.map(only => readArchiveManifests(this.#store, this.#cluster, only))
    )
    return manifests.flat().flatMap(({ ended, deletions }) => [ended ?? [], ...deletions.values()].flat())
      .filter(({ end, atMs }) =>
        atMs >= sinceMs && !extents.some(({ row: extent }) => extent.end <= end && extent.newestMs > atMs)
      )
      .reduce((max, { end }) => Math.max(max, end), 0)
  }
}
