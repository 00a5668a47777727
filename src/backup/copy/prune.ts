/**
 * Removes a cluster's old backups, and then the objects that no backup and no unfinished run needs.
 *
 * The lists in `removed` normally protect a removed backup's objects for a day. Pruning a full store ignores them, or
 * backups would fail for that day.
 *
 * A version of a draft may be superseded while pruning reads it, and pruning then looks for its successor. Reading any
 * one version is enough, because later ones add only uploads that their age protects.
 *
 * Pruning fails if a removal is denied, because a missing right would let the bucket grow forever. If a repeated write
 * of a manifest arrives after that backup was pruned, the backup is listed again and may lack objects. A restore
 * refuses it, and the next pruning removes it.
 */
import { cryptoRandom, type RandomSource, uuidHex } from '../../base/prng.ts'
import {
  BackupError,
  ifArchived,
  ifDenied,
  ObjectLocked,
  StoreFull,
  unlessUnusable
} from '../../storage/objects/backup-error.ts'
import { backupsOf, getManifest, type ListedBackup, readManifest } from '../catalog.ts'
import { isOriginal, type Manifest } from '../manifest.ts'
import {
  dataFolder,
  draftsFolder,
  isOwnName,
  manifestName,
  manifestsFolder,
  removedFolder,
  spareOf,
  sparesFolder,
  withoutMark
} from '../names.ts'
import { getDocument, putDocument } from '../../storage/objects/objects.ts'
import { checkPresent, objectsOf } from '../manifest-objects.ts'
import type { ListedObject, Store } from '../../storage/objects/store.ts'
import { isDocument, listVersions } from '../versions.ts'
import { forEach } from '../../base/overlap.ts'
import { type DraftContent, namesIn } from './draft.ts'
import {
  type Contents,
  documentKey,
  type Entry,
  KnownDocuments,
  readSummary,
  type Summary,
  summaryEnding,
  summaryNamesMax
} from './summary.ts'
import { copyTuning } from './tuning.ts'

const roundsMax = 10
/** Pruning passes this many locked backups, which a legal hold may keep forever. A bucket may have thousands. */
const refusalsMax = 8

export interface Pruned {
  /** The ids of the removed backups. */
  readonly removed: readonly string[]
  /** The surplus backups that stay, because each is the last with some excluded topics, or the last final import. */
  readonly spared: ReadonlyArray<{ readonly id: string, readonly topics: readonly string[] }>
  /** How many surplus backups stay until the bucket's locks expire. */
  readonly lockedCount: number
  readonly freedBytes: number
  /** Names an archived document. It may need any object, so none was removed. */
  readonly archived: string | undefined
}

export interface PruningOptions {
  readonly signal?: AbortSignal | undefined
  readonly random?: RandomSource
  /** Gives the objects of removed backups no day of grace. */
  readonly isStoreFull?: boolean
  /** The data that may be removed if it is unused. By default, pruning lists all of the cluster's data. */
  readonly oldObjects?: readonly ListedObject[] | undefined
}

/** The objects of a removed backup, which a restore may still be reading. */
interface RemovedList {
  readonly names: readonly string[]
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
  for (const listed of (await backupsOf(store, clusterId)).reverse()) {
    const manifest = await readManifest(store, listed)
    if (!isOriginal(manifest) || manifest.createdMs > wallMs) continue
    await checkPresent(store, manifest)
    // An empty file usually still fits, and tells the store's time. Later pruning removes it like any temporary file.
    const probe = `${listed.name}.${uuidHex(cryptoRandom)}.tmp`
    const lastWritten = await store.put(probe, []).then(() => probe, () => listed.name)
    return await new Pruning(store, manifest, { signal, isStoreFull: true }).run(keep, lastWritten)
  }
  return undefined
}

export class Pruning {
  readonly #store: Store
  readonly #backup: Manifest
  readonly #options: PruningOptions
  readonly #readDocuments = new Set<string>()
  readonly #needed = new Set<string>()

  /**
   * @param backup  the backup that has just succeeded. Only its cluster is pruned, so the empty cluster that starts
   *   after a disaster cannot displace the backups of the lost one.
   */
  constructor (store: Store, backup: Manifest, options: PruningOptions = {}) {
    this.#store = store
    this.#backup = backup
    this.#options = options
  }

  /**
   * Keeps the given backup and the `keep - 1` before it. Later backups are neither removed nor counted, because two
   * overlapping runs could otherwise remove each other's.
   * @param lastWritten  the object in the manifests' folder from whose time the ages of the others are measured
   * @throws BackupError  if a remaining manifest or draft cannot be read; no data has then been removed
   */
  async run (keep: number, lastWritten = manifestName(this.#backup.clusterId, this.#backup.id)): Promise<Pruned> {
    const earlier = await readSummary(this.#store, await this.#listIfAllowed(removedFolder(this.#backup.clusterId)))
    const { surplus, spared } = await this.#choose(keep, earlier)
    for (const { name } of objectsOf(this.#backup)) this.#needed.add(name)
    const removed: string[] = []
    let refusals = 0
    for (const backup of surplus) {
      if (this.#options.isStoreFull !== true) await this.leaveList(backup)
      if (await this.#remove(backup.name)) {
        await this.#remove(spareOf(backup.name))
        removed.push(backup.id)
      } else if (++refusals === refusalsMax) break
    }
    let freedBytes = 0
    let archived: string | undefined
    const { unused, summary } = await this.#findUnused(lastWritten, earlier).catch(ifArchived(({ message }) => {
      archived = message
      return { unused: [], summary: undefined }
    }))
    await forEach(unused, copyTuning.partitionsMax, async ({ name, bytes }) => {
      if (await this.#remove(name)) freedBytes += bytes
    })
    if (summary !== undefined && this.#options.isStoreFull !== true && this.#needed.size <= summaryNamesMax) {
      await this.#leave(this.#backup.id, summaryEnding, summary)
      if (earlier.name !== undefined) await this.#store.remove(earlier.name).catch(() => {})
    }
    return { removed, spared, lockedCount: surplus.length - removed.length, freedBytes, archived }
  }

  /** Protects a backup's objects for a day. Those that a later backup shares get their day when that one is removed. */
  async leaveList ({ id, name }: ListedBackup): Promise<void> {
    const manifest = await getManifest(this.#store, name).catch(unlessUnusable)
    if (manifest === undefined) return
    const names = objectsOf(manifest).map(({ name }) => name).filter(name => !this.#needed.has(name))
    for (const name of names) this.#needed.add(name)
    await this.#leave(id, '.json', { names })
  }

  async #leave (id: string, ending: string, content: RemovedList | Summary): Promise<void> {
    const name = `${removedFolder(this.#backup.clusterId)}${id}-${uuidHex(this.#options.random ?? cryptoRandom)}`
    await putDocument(this.#store, name + ending, content).catch(ifDenied(() => {})).catch((error: unknown) => {
      // A full store needs its pruning most.
      if (!(error instanceof StoreFull)) throw error
    })
  }

  async readDrafts (): Promise<void> {
    await this.#read(draftsFolder(this.#backup.clusterId), async ({ name }) => {
      const draft = await getDocument<DraftContent>(this.#store, name)
      if (draft === undefined) return false
      for (const needed of [...draft.copies.flatMap(namesIn), ...draft.dropped]) this.#needed.add(needed)
      return true
    })
  }

  get #manifestsFolder (): string {
    return `${manifestsFolder}${this.#backup.clusterId}/`
  }

  async #choose (
    keep: number,
    summary: Summary
  ): Promise<Pick<Pruned, 'spared'> & { readonly surplus: readonly ListedBackup[] }> {
    const { id, clusterId, excluded, excludedIds } = this.#backup
    const older = (await backupsOf(this.#store, clusterId)).filter(other => other.id < id)
    const listed = await Array.fromAsync(this.#store.list(this.#manifestsFolder))
    const names = new Map(listed.map(object => [documentKey(object), object.name]))
    const knownExclusions = new Map(summary.manifests.map(entry => [names.get(entry.key), entry.excludedIds]))
    const sought = new Set(excludedIds ?? excluded)
    const key = excludedIds === undefined ? 'topic' : 'topicId'
    const surplus: ListedBackup[] = []
    const spared: Array<Pruned['spared'][number]> = []
    let kept = 1
    // A forgotten schedule of rehearsals must not remove the import from which the new cluster is restored.
    let seeksFinal = this.#backup.isFinal === false
    for (const backup of older.reverse()) {
      const isWanted = kept < keep
      const lacked = knownExclusions.get(backup.name)
      if (isWanted && !seeksFinal && lacked !== undefined && sought.isSubsetOf(new Set(lacked))) {
        kept++
        continue
      }
      const manifest = isWanted || seeksFinal || sought.size > 0
        ? await getManifest(this.#store, backup.name).catch(ifArchived(() => null))
        : undefined
      // An archived backup counts, so that it becomes surplus in its turn. It stays if it may be a topic's last one.
      if (manifest === null) {
        kept++
        continue
      }
      const lastCopies = manifest?.partitions.filter(copy => sought.has(copy[key])) ?? []
      const isLastFinal = seeksFinal && manifest?.isFinal === true
      if (!isWanted && !isLastFinal && lastCopies.length === 0) surplus.push(backup)
      else if (!isWanted) spared.push({ id: backup.id, topics: [...new Set(lastCopies.map(({ topic }) => topic))] })
      // A salvage may lack data, so it counts neither as one of the backups to keep, nor as a topic's last one.
      if (manifest === undefined || !isOriginal(manifest)) continue
      kept++
      if (isLastFinal) seeksFinal = false
      for (const copy of lastCopies) sought.delete(copy[key])
    }
    return { surplus: surplus.reverse(), spared }
  }

  async #findUnused (lastWritten: string, earlier: Summary): Promise<{ unused: ListedObject[], summary: Summary }> {
    const manifests = await Array.fromAsync(this.#store.list(this.#manifestsFolder))
    // Ages are measured by the store's clock alone, which may differ from this machine's.
    const nowMs = manifests.find(({ name }) => name === lastWritten)?.modifiedMs ?? -Infinity
    const mayGo = ({ name, modifiedMs }: ListedObject): boolean =>
      nowMs - modifiedMs > copyTuning.abandonedMs && isOwnName(name)
    const known = new KnownDocuments(earlier.manifests, manifests)
    await this.#findNeeded(known)
    // A list is written before its manifest is removed, so reading the lists last misses no backup.
    const summary = { manifests: known.entries(), lists: await this.#readLists(earlier.lists, mayGo) }
    for (const { names } of [...summary.manifests, ...summary.lists]) for (const name of names) this.#needed.add(name)
    const unused = manifests.filter(object => object.name.endsWith('.tmp') && mayGo(object))
    for (const { name } of manifests) this.#needed.add(spareOf(name))
    const spares = await this.#listIfAllowed(`${sparesFolder}${this.#backup.clusterId}/`)
    for (const objects of [spares, this.#options.oldObjects ?? this.#store.list(dataFolder(this.#backup.clusterId))]) {
      for await (const object of objects) {
        if (mayGo(object) && !this.#needed.has(withoutMark(object.name))) unused.push(object)
      }
    }
    return { unused, summary }
  }

  /** Also removes the expired lists. A locked bucket may keep those for much longer than the objects that they name. */
  async #readLists (saved: readonly Entry[], mayGo: (list: ListedObject) => boolean): Promise<Entry[]> {
    const all = await this.#listIfAllowed(removedFolder(this.#backup.clusterId))
    let refusals = 0
    for (const { name } of all.filter(mayGo).sort((a, b) => a.modifiedMs - b.modifiedMs)) {
      if (refusals < refusalsMax) await this.#store.remove(name).catch(() => refusals++)
    }
    if (this.#options.isStoreFull === true) return []
    const lists = all.filter(list => !mayGo(list) && isOwnName(list.name) && isDocument(list))
    const known = new KnownDocuments(saved, lists)
    await forEach(lists, copyTuning.partitionsMax, async list => {
      await known.learn(list, () => getDocument<RemovedList>(this.#store, list.name))
    })
    return known.entries()
  }

  /**
   * Other runs pass objects on meanwhile, from a manifest to a draft and from a draft to a manifest. One round of
   * reading could miss both documents, so the rounds repeat until one finds nothing new.
   */
  async #findNeeded (known: KnownDocuments): Promise<void> {
    for (let round = 0; round < roundsMax; round++) {
      const countBefore = this.#readDocuments.size
      await this.readDrafts()
      await this.#read(this.#manifestsFolder, object => known.learn(object, () => this.#contentsOf(object)))
      if (this.#readDocuments.size === countBefore) return
    }
    throw new BackupError('failed', `other backups keep starting in ${this.#store.url}`)
  }

  async #contentsOf ({ name }: ListedObject): Promise<Contents | undefined> {
    const manifest = await getManifest(this.#store, name)
    return manifest && {
      names: objectsOf(manifest).map(({ name }) => name),
      excludedIds: isOriginal(manifest) ? manifest.excludedIds ?? [] : undefined
    }
  }

  /** @param read  returns false if the document has vanished */
  async #read (folder: string, read: (document: ListedObject) => Promise<boolean>): Promise<void> {
    for (const [stem, [newest]] of await listVersions(this.#store, folder)) {
      if (!isDocument(newest!) || this.#readDocuments.has(stem)) continue
      // A version that has vanished causes another round, which looks for its successor.
      this.#readDocuments.add(await read(newest!) ? stem : newest!.name)
    }
  }

  /** A key may be limited to the folders that versions before 0.4.0 used. */
  async #listIfAllowed (folder: string): Promise<ListedObject[]> {
    return await Array.fromAsync(this.#store.list(folder)).catch(ifDenied(() => []))
  }

  /** Returns false if the object is still locked. A later run then removes it. */
  async #remove (name: string): Promise<boolean> {
    this.#options.signal?.throwIfAborted()
    return await this.#store.remove(name).then(() => true, (error: unknown) => {
      if (error instanceof ObjectLocked) return false
      if (name.startsWith(sparesFolder)) return ifDenied(() => false)(error)
      throw error
    })
  }
}
