/** Repairs and salvages as the commands do. Only the losses that the stored manifest keeps count as listed. */
import { CheckedReader } from '../../../src/backup/assembly/checked-reader.ts'
import { findRecoverable, readManifest } from '../../../src/backup/catalog.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { repairBackup } from '../../../src/backup/salvage/repair.ts'
import type { MemoryStore } from '../../backup/memory-store.ts'
import { type Recovered, salvageInto, storeOf } from './recovery.ts'
import type { Files } from './scene.ts'

export { contentOf, restore } from './recovery.ts'

export async function repair (files: Files): Promise<Recovered> {
  const store = storeOf(files)
  await repairBackup(new CheckedReader(store), await findRecoverable(store, undefined), () => {}, seededRandom(1))
  return await newestIn(store)
}

export async function salvage (files: Files): Promise<Recovered> {
  const store = storeOf(files)
  await salvageInto(store, files)
  return await newestIn(store)
}

async function newestIn (store: MemoryStore): Promise<Recovered> {
  const manifest = await readManifest(store)
  return { store, manifest, losses: manifest.losses ?? [] }
}
