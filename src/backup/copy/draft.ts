/**
 * A draft records what a run has copied or taken over so far. The next run resumes from it, and pruning leaves its
 * objects alone. docs/internals/backup.md explains why that needs no lock.
 */
import type { Term } from '../../base/ids.ts'
import type { StoreNote } from '../../protocol/domain/backup-note.ts'
import { keyOf } from '../assembly/holdings.ts'
import { BackupError, unlessUnusable } from '../../storage/objects/backup-error.ts'
import { listBackups } from '../catalog.ts'
import { archivedChunks, type PartitionCopy, type PartitionName, type Pass } from '../manifest.ts'
import { getDocument, putDocument, type StoredObject } from '../../storage/objects/objects.ts'
import { dataFolder, draftsFolder, isOwnName, newBackupId, withoutMark } from '../names.ts'
import { formatFor } from '../manifest-objects.ts'
import type { ClusterIo } from '../source.ts'
import type { ListedObject, Store } from '../../storage/objects/store.ts'
import { isDocument, listVersions, type Version, versionName } from '../versions.ts'
import { findBase } from './base.ts'
import { copyTuning } from './tuning.ts'

/** How many drafts a run reads in search of one that it can extend. */
const candidatesMax = 8
const openAttemptsMax = 5
/** While the store refuses to remove a draft's versions, each of them lengthens the interval by this factor. */
const intervalGrowth = 1.25
const intervalMsMax = 3_600_000
/** A run stops removing dead drafts after this many refusals, because a locked bucket may hold thousands. */
const refusalsMax = 4

/** The part of one log that is in the store. */
export interface LogCopy
  extends PartitionName, Pick<PartitionCopy, 'chunks' | 'cleanEnd' | 'purgeEnd' | 'lastTerm' | 'lastCrc' | 'extended'>
{
  readonly state?: StoredObject | undefined
  readonly history?: PartitionCopy['history']
  readonly pass?: Pass | undefined
}

export interface DraftContent {
  readonly source: string
  /** The name of the manifest that was the newest when the run began. A newer one makes this draft obsolete. */
  readonly after: string | undefined
  readonly copies: readonly LogCopy[]
  /** Objects that this run no longer needs. They stay protected, because another run may be taking them over. */
  readonly dropped: readonly string[]
  /** Whether the run has stopped, and will write no manifest. */
  readonly hasEnded: boolean
}

export interface DraftOptions {
  readonly store: Store
  readonly clusterId: string
  readonly io: Pick<ClusterIo, 'clock' | 'random'>
  readonly notes?: readonly StoreNote[]
  /** Names what is copied, if that is not the running cluster. A run resumes only from drafts of the same source. */
  readonly source?: string
  /** Takes over nothing from earlier runs. */
  readonly full?: boolean | undefined
}

export const namesIn = ({ state, chunks, history }: LogCopy): string[] =>
  [...state === undefined ? [] : [state], ...chunks, ...archivedChunks({ history })].map(({ name }) => name)

export function emptyCopy (earlier: PartitionName & Pick<LogCopy, 'state' | 'history'>): LogCopy {
  const { topic, topicId, partition, state, history } = earlier
  return { topic, topicId, partition, state, history, chunks: [], cleanEnd: 0, lastTerm: 0 as Term }
}

export class Draft {
  readonly store: Store
  readonly clusterId: string
  readonly #io: DraftOptions['io']
  readonly #source: string
  readonly #stem: string
  /** The versions from `#oldestVersion` to `#newestVersion` may be in the store. */
  #oldestVersion = 1
  #newestVersion = 0
  readonly #dropped: string[] = []
  #copies = new Map<string, LogCopy>()
  #after: string | undefined
  #backedUp: readonly LogCopy[] = []
  #noted = new Set<string>()
  #dueMs = 0
  /** When the draft was opened, by the store's clock. */
  #openedMs = -Infinity

  private constructor ({ store, clusterId, io, source = 'cluster' }: DraftOptions) {
    this.store = store
    this.clusterId = clusterId
    this.#io = io
    this.#source = source
    this.#stem = draftsFolder(clusterId) + newBackupId(io.clock.wallMs(), io.random)
  }

  /** Saves a new draft, which takes over the copies of the newest backup or unfinished run. */
  static async open (options: DraftOptions): Promise<Draft> {
    for (let attempt = 0; attempt < openAttemptsMax; attempt++) {
      // Pruning reads each draft only once, so other objects need another draft.
      const draft = new Draft(options)
      if (await draft.#takeOver(options)) return draft
      await draft.remove()
    }
    throw new BackupError('failed', `other runs keep replacing the newest backup in ${options.store.url}`)
  }

  get ({ topic, topicId, partition }: PartitionName): LogCopy {
    return this.#copies.get(keyOf({ topicId, partition })) ?? emptyCopy({ topic, topicId, partition })
  }

  /** Returns a log's chunks in the previous backup. They may be damaged, or belong to an undone history. */
  previousChunks (name: PartitionName): LogCopy['chunks'] {
    return this.#backedUp.find(copy => keyOf(copy) === keyOf(name))?.chunks ?? []
  }

  /** Whether an object belongs to a backup that the cluster remembers. */
  isNoted ({ name }: StoredObject): boolean {
    return this.#noted.has(name)
  }

  set (copy: LogCopy): void {
    const kept = new Set(namesIn(copy))
    for (const name of namesIn(this.get(copy))) if (!kept.has(name)) this.#dropped.push(name)
    this.#copies.set(keyOf(copy), copy)
  }

  async saveIfDue (): Promise<void> {
    if (this.#io.clock.monotonicMs() >= this.#dueMs) await this.save()
  }

  /** @param hasEnded  allows the next run to remove this draft as soon as it has taken over */
  async save (hasEnded = false): Promise<void> {
    const startMs = this.#io.clock.monotonicMs()
    const copies = [...this.#copies.values()]
    const content: DraftContent = { source: this.#source, after: this.#after, copies, dropped: this.#dropped, hasEnded }
    this.#dueMs = Infinity
    const version = ++this.#newestVersion
    await putDocument(this.store, versionName(this.#stem, version), content, formatFor(copies))
    await this.#removeBefore(version)
    const tookMs = this.#io.clock.monotonicMs() - startMs
    const growth = intervalGrowth ** (version - this.#oldestVersion)
    const intervalMs = Math.min(copyTuning.draftIntervalMs * growth, intervalMsMax)
    this.#dueMs = startMs + Math.max(intervalMs, tookMs / copyTuning.savingShareMax)
  }

  /**
   * Lists the cluster's data, and drops what is missing, marked or archived, to be uploaded again under new names.
   * @param wanted  the objects of the manifest that the run is about to write
   * @returns the other objects that are old enough to be pruned, or undefined if a wanted one is unusable
   */
  async dropUnusable (wanted: readonly StoredObject[] = []): Promise<ListedObject[] | undefined> {
    const wantedNames = new Set(wanted.map(({ name }) => name))
    const used = new Set([...wantedNames, ...this.#copies.values().flatMap(namesIn)])
    const [sizes, unusable, old] = [new Map<string, number>(), new Set<string>(), [] as ListedObject[]]
    for await (const object of this.store.list(dataFolder(this.clusterId))) {
      const { name, bytes, modifiedMs, isArchived } = object
      if (isArchived === true || withoutMark(name) !== name) unusable.add(withoutMark(name))
      else if (used.has(name)) sizes.set(name, bytes)
      if (!wantedNames.has(name) && this.#openedMs - modifiedMs > copyTuning.abandonedMs) old.push(object)
    }
    const isIntact = ({ name, bytes }: StoredObject): boolean => sizes.get(name) === bytes && !unusable.has(name)
    for (const copy of this.#copies.values()) {
      const state = copy.state !== undefined && isIntact(copy.state) ? copy.state : undefined
      const extents = copy.history?.rows.map(({ row: extent, chunks }) => ({
        row: extent,
        chunks: chunks.filter(isIntact)
      }))
      const history = extents && { ...copy.history!, rows: extents }
      this.set({ ...copy.chunks.every(isIntact) ? copy : emptyCopy(copy), state, history })
    }
    return wanted.every(isIntact) ? old : undefined
  }

  /** Call this once a manifest names the run's objects. A draft that cannot be removed is left to a later run. */
  async remove (): Promise<void> {
    await this.#removeBefore(this.#newestVersion + 1)
  }

  async #removeBefore (end: number): Promise<void> {
    while (this.#oldestVersion < end && await this.#tryRemove([versionName(this.#stem, this.#oldestVersion)])) {
      this.#oldestVersion++
    }
  }

  /** Returns false at the first failure. A backup must also work where nothing may be removed. */
  async #tryRemove (names: readonly string[]): Promise<boolean> {
    try {
      for (const name of names.filter(isOwnName)) await this.store.remove(name)
      return true
    } catch {
      return false
    }
  }

  /** Returns false if the document that it extends was removed meanwhile, because its objects may be next. */
  async #takeOver ({ full = false, notes = [] }: DraftOptions): Promise<boolean> {
    const backup = await findBase(this.store, this.clusterId, notes, this.#io.clock.wallMs())
    this.#noted = new Set(backup?.isNoted === true ? backup.copies.flatMap(namesIn) : [])
    this.#after = backup?.name
    this.#backedUp = backup?.copies ?? []
    const resumed = await this.#newestDraft()
    const base = full ? undefined : resumed ?? backup
    this.#copies = new Map(base?.copies.map(copy => [keyOf(copy), copy]))
    await this.save()
    const drafts = await listVersions(this.store, draftsFolder(this.clusterId))
    this.#openedMs = drafts.get(this.#stem)?.[0]!.modifiedMs ?? -Infinity
    if (base !== undefined) {
      const isPresent = 'stem' in base
        ? drafts.get(base.stem)?.some(({ number }) => number >= base.number) === true
        : (await listBackups(this.store)).some(({ name }) => name === base.name)
      if (!isPresent) return false
    }
    // A salvage removes nothing that it has found in the store.
    if (this.#source === 'cluster') {
      await this.#removeDead(drafts, resumed?.hasEnded === true ? resumed.stem : undefined)
    }
    return true
  }

  /** Begins with the oldest drafts, because their locks expire first. */
  async #removeDead (drafts: ReadonlyMap<string, readonly Version[]>, endedStem: string | undefined): Promise<void> {
    let refusals = 0
    for (const versions of [...drafts.values()].sort((a, b) => a[0]!.modifiedMs - b[0]!.modifiedMs)) {
      const { stem, modifiedMs } = versions[0]!
      if (stem !== endedStem && this.#openedMs - modifiedMs <= copyTuning.abandonedMs) continue
      if (!await this.#tryRemove(versions.map(({ name }) => name).reverse()) && ++refusals === refusalsMax) return
    }
  }

  async #newestDraft (): Promise<DraftContent & Version | undefined> {
    const all = await listVersions(this.store, draftsFolder(this.clusterId))
    const drafts = Array.from(all.values(), versions => versions[0]!).filter(isDocument)
    drafts.sort((a, b) => b.modifiedMs - a.modifiedMs || (a.name < b.name ? 1 : -1))
    for (const version of drafts.slice(0, candidatesMax)) {
      const content = await getDocument<DraftContent>(this.store, version.name).catch(unlessUnusable)
      if (content?.source === this.#source && content.after === this.#after) return { ...content, ...version }
    }
    return undefined
  }
}
