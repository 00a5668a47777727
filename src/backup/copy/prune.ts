/** Removes a cluster's old backups, and then the objects that no backup and no unfinished run needs. */
import { BackupError } from '../backup-error.ts'
import { listBackups, readManifest } from '../catalog.ts'
import type { Manifest } from '../manifest.ts'
import { damageSuffix, dataFolder, draftsFolder, manifestName, manifestsFolder } from '../names.ts'
import { checkPresent, getDocument, objectsOf, sizeOf } from '../objects.ts'
import type { ListedObject, Store } from '../stores/store.ts'
import { forEach } from './concurrency.ts'
import { type DraftContent, isDocument, namesIn } from './draft.ts'
import { copyTuning } from './tuning.ts'

const roundsMax = 10

export interface Pruned {
  /** The ids of the removed backups. */
  readonly removed: readonly string[]
  readonly freedBytes: number
}

/**
 * Prunes a full store, in which no backup can succeed first. The cluster's newest backup takes the place of a new one.
 * Returns undefined if there is none.
 * @throws BackupError  `damaged` if that backup lacks an object; nothing has then been removed
 */
export async function makeRoom (
  store: Store,
  clusterId: string,
  keep: number,
  wallMs: number,
  signal?: AbortSignal
): Promise<Pruned | undefined> {
  for (const listed of (await listBackups(store)).filter(other => other.clusterId === clusterId).reverse()) {
    const manifest = await readManifest(store, listed)
    if (manifest.origin !== 'cluster' || manifest.createdMs > wallMs) continue
    await checkPresent(store, manifest)
    // An empty file usually still fits, and tells the store's time. Later pruning removes it like any temporary file.
    const probe = `${listed.name}.tmp`
    const lastWritten = await store.put(probe, []).then(() => probe, () => listed.name)
    return await new Pruning(store, manifest, signal).run(keep, lastWritten)
  }
  return undefined
}

export class Pruning {
  readonly #store: Store
  readonly #backup: Pick<Manifest, 'id' | 'clusterId'>
  readonly #signal: AbortSignal | undefined
  readonly #readDocuments = new Set<string>()
  readonly #needed = new Set<string>()

  /**
   * @param backup  the backup that has just succeeded. Only its cluster is pruned, so the empty cluster that starts
   *   after a disaster cannot displace the backups of the lost one.
   */
  constructor (store: Store, backup: Pick<Manifest, 'id' | 'clusterId'>, signal?: AbortSignal) {
    this.#store = store
    this.#backup = backup
    this.#signal = signal
  }

  /**
   * Keeps the given backup and the `keep - 1` before it. Later backups are neither removed nor counted, because two
   * overlapping runs could otherwise remove each other's.
   * @param lastWritten  the object in the manifests' folder from whose time the ages of the others are measured
   * @throws BackupError  if a remaining manifest or draft cannot be read; no data has then been removed
   */
  async run (keep: number, lastWritten = manifestName(this.#backup.clusterId, this.#backup.id)): Promise<Pruned> {
    const { id, clusterId } = this.#backup
    const surplus = (await listBackups(this.#store)).filter(other => other.clusterId === clusterId && other.id < id)
    for (let kept = 1; kept < keep && surplus.length > 0;) {
      // A salvage may lack data, so it does not count as one of the backups to keep.
      if ((await getDocument<Manifest>(this.#store, surplus.pop()!.name))?.origin === 'cluster') kept++
    }
    for (const { name } of surplus) await this.#remove(name)
    const unused = await this.#findUnused(lastWritten)
    await forEach(unused, copyTuning.partitionsMax, async ({ name }) => await this.#remove(name))
    return { removed: surplus.map(({ id }) => id), freedBytes: sizeOf(unused) }
  }

  async readDrafts (): Promise<void> {
    await this.#read<DraftContent>(
      draftsFolder(this.#backup.clusterId),
      ({ copies, dropped }) => [...copies.flatMap(namesIn), ...dropped]
    )
  }

  get #manifestsFolder (): string {
    return `${manifestsFolder}${this.#backup.clusterId}/`
  }

  async #findUnused (lastWritten: string): Promise<ListedObject[]> {
    const manifests = await Array.fromAsync(this.#store.list(this.#manifestsFolder))
    // Ages are measured by the store's clock alone, which may differ from this machine's.
    const nowMs = manifests.find(({ name }) => name === lastWritten)?.modifiedMs ?? -Infinity
    const isOld = ({ modifiedMs }: ListedObject): boolean => nowMs - modifiedMs > copyTuning.abandonedMs
    await this.#findNeeded()
    const unused = manifests.filter(object => object.name.endsWith('.tmp') && isOld(object))
    for await (const object of this.#store.list(dataFolder(this.#backup.clusterId))) {
      if (isOld(object) && !this.#needed.has(object.name.replace(damageSuffix, ''))) unused.push(object)
    }
    return unused
  }

  /**
   * Other runs pass objects on meanwhile, from a manifest to a draft and from a draft to a manifest. One round of
   * reading could miss both documents, so the rounds repeat until one finds nothing new.
   */
  async #findNeeded (): Promise<void> {
    for (let round = 0; round < roundsMax; round++) {
      const countBefore = this.#readDocuments.size
      await this.readDrafts()
      await this.#read<Manifest>(this.#manifestsFolder, manifest => objectsOf(manifest).map(({ name }) => name))
      if (this.#readDocuments.size === countBefore) return
    }
    throw new BackupError('failed', `other backups keep starting in ${this.#store.url}`)
  }

  async #read<Content> (folder: string, namesOf: (content: Content) => readonly string[]): Promise<void> {
    for (const { name } of (await Array.fromAsync(this.#store.list(folder))).filter(isDocument)) {
      if (this.#readDocuments.has(name)) continue
      this.#readDocuments.add(name)
      const content = await getDocument<Content>(this.#store, name)
      for (const needed of content === undefined ? [] : namesOf(content)) this.#needed.add(needed)
    }
  }

  async #remove (name: string): Promise<void> {
    this.#signal?.throwIfAborted()
    await this.#store.remove(name)
  }
}
