/** Downloads and checks a backup. It marks damaged objects in the store, so that the next backup replaces them. */
import { CheckedReader } from './assembly/checked-reader.ts'
import { ObjectArchived } from '../storage/objects/backup-error.ts'
import { manifestProblem, readManifest } from './catalog.ts'
import { forEach } from '../base/overlap.ts'
import { copyTuning } from './copy/tuning.ts'
import { archivedChunks, type Manifest, type PartitionCopy } from './manifest.ts'
import type { Chunk } from '../storage/objects/batches.ts'
import type { StoredObject } from '../storage/objects/objects.ts'
import { archiveSuffix, damageSuffix, dataFolder } from './names.ts'
import { objectsOf } from './manifest-objects.ts'
import type { Store } from '../storage/objects/store.ts'

export interface Verification {
  /** A sentence for each damaged or missing part. The backup is intact if there is none. */
  readonly problems: readonly string[]
  /** Why a damaged object could not be marked, for example because the store is read-only. */
  readonly markFailure: string | undefined
}

/**
 * @param onChecked  is called with the size of each object after its check
 * @throws BackupError  `notFound` if pruning has removed the backup meanwhile, or {@link ObjectArchived}
 */
export async function verifyBackup (
  store: Store,
  manifest: Manifest,
  onChecked?: (bytes: number) => void
): Promise<Verification> {
  const ofManifest = await manifestProblem(store, manifest)
  const problems = ofManifest === undefined ? [] : [`the manifest: ${ofManifest}`]
  const parts: Array<[owner: string, object: StoredObject | Chunk]> = [['the metadata', manifest.metadata]]
  for (const copy of manifest.partitions) {
    const owner = `partition ${copy.partition} of ${copy.topic}`
    if (!isCovered(copy)) problems.push(`${owner}: its chunks do not cover offsets ${copy.firstOffset} to ${copy.end}`)
    for (const object of [copy.state, ...copy.chunks, ...archivedChunks(copy)]) parts.push([owner, object])
  }
  const marks = new Set<string>()
  for await (const { name, isArchived } of store.list(dataFolder(manifest.clusterId))) {
    if (name.endsWith(damageSuffix) || name.endsWith(archiveSuffix)) marks.add(name)
    else if (isArchived === true) marks.add(name + archiveSuffix)
  }
  const reader = new CheckedReader(store, onChecked)
  const archived: string[] = []
  await forEach(parts, copyTuning.chunksMax, async ([owner, object]) => {
    let problem: string | undefined
    try {
      problem = await reader.problemOf(object)
    } catch (error) {
      if (!(error instanceof ObjectArchived)) throw error
      archived.push(object.name)
      // Listings do not show every archive, such as those of Amazon's Intelligent-Tiering.
      const mark = object.name + archiveSuffix
      if (marks.has(mark)) return
      return await store.put(mark, []).catch((error: Error) => {
        reader.markFailure = error.message
      })
    }
    if (problem !== undefined) problems.push(`${owner}: ${problem}`)
    // The object has been put back, so backups may share it again.
    else if (marks.has(object.name + damageSuffix)) await store.remove(object.name + damageSuffix).catch(() => {})
  })
  if (problems.length > 0) await readManifest(store, manifest.id)
  if (archived.length > 0) {
    const damage = problems.length > 0 ? `, and ${problems.length} damaged` : ''
    throw new ObjectArchived(
      `backup ${manifest.id} has ${archived.length} of its ${parts.length} objects archived${damage}; bring back ` +
        `those like ${store.url}/${archived[0]} with your provider's tools, or make a new backup` +
        (reader.markFailure === undefined ? ', which will not use them' : ' with --full')
    )
  }
  return { problems: problems.sort(), markFailure: reader.markFailure }
}

/** Returns the sizes of a cluster's objects and marks, by their names. */
export async function listSizes (store: Store, clusterId: string): Promise<Map<string, number>> {
  const sizes = new Map<string, number>()
  for await (const { name, bytes } of store.list(dataFolder(clusterId))) sizes.set(name, bytes)
  return sizes
}

/** Counts the objects of a backup that are missing, marked or of a wrong size. */
export const countDamaged = (manifest: Manifest, sizes: ReadonlyMap<string, number>): number =>
  objectsOf(manifest).filter(({ name, bytes }) => sizes.get(name) !== bytes || sizes.has(name + damageSuffix)).length

function isCovered ({ chunks, firstOffset, end }: PartitionCopy): boolean {
  if (chunks.length === 0) return firstOffset === end
  return chunks[0]!.start <= firstOffset && chunks.every((chunk, i) => chunk.end === (chunks[i + 1]?.start ?? end))
}
