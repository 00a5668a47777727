/** Repairs and salvages as the commands of version 0.3 did. They only printed their losses. */
import { readManifest } from '../../../src/backup/catalog.ts'
import type { Loss } from '../../../src/backup/losses.ts'
// @ts-expect-error -- only the release has this file
import { repairBackup } from '../../../src/backup/repair.ts'
import { verifyBackup } from '../../../src/backup/verify.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { type Recovered, salvageInto, storeOf } from './recovery.ts'
import type { Files } from './scene.ts'

export { contentOf, restore } from './recovery.ts'

export async function repair (files: Files): Promise<Recovered> {
  const store = storeOf(files)
  const original = await readManifest(store)
  const { damaged } = await verifyBackup(store, original) as unknown as { damaged: Set<string> }
  if (damaged.size === 0) return { store, manifest: original, losses: [] }
  const { id, losses } = await repairBackup(store, original, damaged, seededRandom(1))
  const withKind = (loss: Loss): Loss => ({ ...loss, kind: loss.offsets === undefined ? 'partition' : 'offsets' })
  return { store, manifest: await readManifest(store, id), losses: losses.map(withKind) }
}

export async function salvage (files: Files): Promise<Recovered> {
  const store = storeOf(files)
  const { manifest, metadata, partitions } = await salvageInto(store, files)
  const choices = [{ ...metadata, topic: '(metadata)', partition: 0 }, ...partitions]
  const losses = choices.flatMap(({ source, lost, doubt, ...name }): Recovered['losses'] => [
    ...source === null ? [{ ...name, kind: 'partition' } as const] : [],
    ...source?.kind === 'backup' || doubt !== undefined ? [{ ...name, kind: 'newest' } as const] : [],
    ...lost.map(offsets => ({ ...name, kind: 'offsets', offsets } as const))
  ])
  return { store, manifest, losses }
}
