/**
 * The objects of a run's store.
 *
 * ManifestsWhole: at every moment, the store has all objects that its manifests name. The exception is a manifest that
 * was pruned and has returned, because a repetition of its put arrived late. No client of a store can prevent that.
 */
import type { Manifest } from '../../../src/backup/manifest.ts'
import { manifestsFolder } from '../../../src/backup/names.ts'
import { getDocument } from '../../../src/storage/objects/objects.ts'
import { objectsOf } from '../../../src/backup/manifest-objects.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import type { World } from '../world.ts'
import type { Count } from './pipeline.ts'

export class WatchedStore extends MemoryStore {
  /** By name, in the order of their arrival. */
  readonly manifests = new Map<string, Manifest>()
  /** Called once for each manifest that arrives whole. */
  onManifest: ((manifest: Manifest) => void) | undefined
  readonly #pruned = new Set<string>()
  readonly #world: World
  readonly #count: Count

  constructor (world: World, wallMs: () => number, count: Count) {
    super(wallMs)
    this.#world = world
    this.#count = count
  }

  override async put (name: string, parts: readonly Uint8Array[]): Promise<void> {
    await super.put(name, parts)
    if (!name.startsWith(manifestsFolder) || this.#pruned.has(name) || this.manifests.has(name)) return
    this.manifests.set(name, (await getDocument<Manifest>(this, name))!)
    this.#check()
    if (this.#world.violation === undefined) this.onManifest?.(this.manifests.get(name)!)
  }

  override async remove (name: string): Promise<void> {
    if (this.objects.has(name)) this.#count(`removed-from-${name.split('/')[0]}`)
    await super.remove(name)
    if (this.manifests.delete(name)) this.#pruned.add(name)
    this.#check()
  }

  #check (): void {
    for (const manifest of this.manifests.values()) {
      const missing = objectsOf(manifest).find(({ name }) => !this.objects.has(name))
      if (missing !== undefined) this.#world.violate('ManifestsWhole', `backup ${manifest.id} lacks ${missing.name}`)
    }
  }
}
