/** Downloads and checks a backup. It marks damaged objects in the store, so that the next backup replaces them. */
import { BackupError } from './backup-error.ts'
import { checkChunk } from './batches.ts'
import { readManifest } from './catalog.ts'
import { forEach } from './copy/concurrency.ts'
import { copyTuning } from './copy/tuning.ts'
import type { Chunk, Manifest, PartitionCopy, StoredObject } from './manifest.ts'
import { damageSuffix, dataFolder } from './names.ts'
import { getObject } from './objects.ts'
import type { Store } from './stores/store.ts'

export interface Verification {
  /** A sentence for each damaged or missing part. The backup is intact if there is none. */
  readonly problems: readonly string[]
  /** The names of the damaged and missing objects. */
  readonly damaged: ReadonlySet<string>
  /** Why a damaged object could not be marked, for example because the store is read-only. */
  readonly markFailure: string | undefined
}

/**
 * @param onChecked  is called with the size of each object after its check
 * @throws BackupError  `notFound` if pruning has removed the backup meanwhile
 */
export async function verifyBackup (
  store: Store,
  manifest: Manifest,
  onChecked?: (bytes: number) => void
): Promise<Verification> {
  const problems: string[] = []
  const parts: Array<[owner: string, object: StoredObject | Chunk]> = [['the metadata', manifest.metadata]]
  for (const copy of manifest.partitions) {
    const owner = `partition ${copy.partition} of ${copy.topic}`
    if (!isCovered(copy)) problems.push(`${owner}: its chunks do not cover offsets ${copy.firstOffset} to ${copy.end}`)
    for (const object of [copy.state, ...copy.chunks]) parts.push([owner, object])
  }
  const listed = new Set(await Array.fromAsync(store.list(dataFolder(manifest.clusterId)), ({ name }) => name))
  const damaged = new Set<string>()
  let markFailure: string | undefined
  await forEach(parts, copyTuning.chunksMax, async ([owner, object]) => {
    const mark = object.name + damageSuffix
    try {
      const bytes = await getObject(store, object)
      if ('start' in object) checkChunk(bytes, object)
      // The object has been repaired. With its mark, a salvage would go on ignoring the whole partition.
      if (listed.has(mark)) await store.remove(mark).catch(() => {})
    } catch (error) {
      if (!(error instanceof BackupError) || error.problem !== 'damaged') throw error
      problems.push(`${owner}: ${error.message}`)
      damaged.add(object.name)
      // A missing object needs no mark, and may still arrive if the store is being copied.
      if (listed.has(object.name)) {
        await store.put(mark, []).catch((error: Error) => {
          markFailure = error.message
        })
      }
    }
    onChecked?.(object.bytes)
  })
  if (problems.length > 0) await readManifest(store, manifest.id)
  return { problems: problems.sort(), damaged, markFailure }
}

function isCovered ({ chunks, firstOffset, end }: PartitionCopy): boolean {
  if (chunks.length === 0) return firstOffset === end
  return chunks[0]!.start <= firstOffset && chunks.every((chunk, i) => chunk.end === (chunks[i + 1]?.start ?? end))
}
