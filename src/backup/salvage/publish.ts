/**
 * The last step of a repair and of a salvage, which turns the assembled logs into a backup. Both only add objects, and
 * the manifest comes last, so a killed command harms no backup. The check before the manifest fails if pruning has
 * meanwhile removed an object that fills a hole.
 */
import { listRecoverable, writeManifest } from '../../backup/catalog.ts'
import type { Manifest } from '../../backup/manifest.ts'
import { checkPresent } from '../../backup/manifest-objects.ts'
import type { Store } from '../../storage/objects/store.ts'
import { decideOutcomes } from '../outcomes/decide-outcomes.ts'

/**
 * @param manifest  its objects are intact, and its losses of the kind `offsets` name every gap that damage has left
 * @returns the manifest as it was written
 */
export async function publish (store: Store, manifest: Manifest, warn: (text: string) => void): Promise<Manifest> {
  await checkPresent(store, manifest)
  const decided = await decideOutcomes(store, manifest, await listRecoverable(store, manifest.clusterId))
  await writeManifest(store, decided, warn)
  return decided
}
