/**
 * A draft records what a run has copied or taken over so far. The next run resumes from it, and pruning leaves its
 * objects alone. docs/internals/backup.md explains why that needs no lock.
 */
import { groupOf, type Term } from '../../base/ids.ts'
import { BackupError } from '../backup-error.ts'
import { listBackups } from '../catalog.ts'
import type { PartitionCopy, PartitionName, StoredObject } from '../manifest.ts'
import { damageSuffix, dataFolder, draftsFolder, newBackupId } from '../names.ts'
import { getDocument, putDocument } from '../objects.ts'
import type { ClusterPort } from '../source.ts'
import type { ListedObject, Store } from '../stores/store.ts'
import { findBase, type History } from './base.ts'
import { copyTuning } from './tuning.ts'

/** How many drafts a run reads in search of one that it can extend. */
const candidatesMax = 8
const openAttemptsMax = 5
/** A large draft is saved less often, so that saving takes at most this share of the time. */
const savingShareMax = 0.05

/** The part of one log that is in the store. */
export interface LogCopy
  extends
    PartitionName,
    Pick<PartitionCopy, 'chunks' | 'cleanEnd' | 'purgeEnd' | 'lastTerm' | 'lastCrc' | 'checkedIn' | 'extended'>
{
  readonly state?: StoredObject | undefined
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

export interface DraftOptions extends History {
  readonly store: Store
  readonly clusterId: string
  readonly port: Pick<ClusterPort, 'clock' | 'random'>
  /** Names what is copied, if that is not the running cluster. A run resumes only from drafts of the same source. */
  readonly source?: string
  /** Takes over nothing from earlier runs. */
  readonly full?: boolean | undefined
}

export const isDocument = ({ name }: ListedObject): boolean => name.endsWith('.json')

export const namesIn = ({ state, chunks }: LogCopy): string[] =>
  [...state === undefined ? [] : [state], ...chunks].map(({ name }) => name)

export function emptyCopy ({ topic, topicId, partition, state }: PartitionName & Pick<LogCopy, 'state'>): LogCopy {
  return { topic, topicId, partition, state, chunks: [], cleanEnd: 0, lastTerm: 0 as Term }
}

const keyOf = ({ topicId, partition }: PartitionName): string => groupOf(topicId, partition)

export class Draft {
  readonly store: Store
  readonly clusterId: string
  readonly #port: DraftOptions['port']
  readonly #source: string
  readonly #name: string
  readonly #dropped: string[] = []
  #copies = new Map<string, LogCopy>()
  #after: string | undefined
  #noted = new Set<string>()
  #dueMs = 0

  private constructor ({ store, clusterId, port, source = 'cluster' }: DraftOptions) {
    this.store = store
    this.clusterId = clusterId
    this.#port = port
    this.#source = source
    this.#name = `${draftsFolder(clusterId)}${newBackupId(port.clock.wallMs(), port.random)}.json`
  }

  /** Saves a new draft, which takes over the intact copies of the newest backup or unfinished run. */
  static async open (options: DraftOptions): Promise<Draft> {
    const draft = new Draft(options)
    for (let attempt = 0; attempt < openAttemptsMax; attempt++) {
      if (await draft.#takeOver(options.full === true, options)) return draft
    }
    throw new BackupError('failed', `other runs keep replacing the newest backup in ${options.store.url}`)
  }

  get ({ topic, topicId, partition }: PartitionName): LogCopy {
    return this.#copies.get(groupOf(topicId, partition)) ?? emptyCopy({ topic, topicId, partition })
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
    if (this.#port.clock.monotonicMs() >= this.#dueMs) await this.save()
  }

  /** @param hasEnded  allows the next run to remove this draft as soon as it has taken over */
  async save (hasEnded = false): Promise<void> {
    const startMs = this.#port.clock.monotonicMs()
    const copies = [...this.#copies.values()]
    const content: DraftContent = { source: this.#source, after: this.#after, copies, dropped: this.#dropped, hasEnded }
    this.#dueMs = Infinity
    await putDocument(this.store, this.#name, content)
    const tookMs = this.#port.clock.monotonicMs() - startMs
    this.#dueMs = startMs + Math.max(copyTuning.draftIntervalMs, tookMs / savingShareMax)
  }

  /** Call this once a manifest names the run's objects. A draft that cannot be removed is left to a later run. */
  async remove (): Promise<void> {
    await this.store.remove(this.#name).catch(() => {})
  }

  /** Returns false if the document that it extends was removed meanwhile, because its objects may be next. */
  async #takeOver (isFull: boolean, history: History): Promise<boolean> {
    const backup = await findBase(this.store, this.clusterId, history, this.#port.clock.wallMs())
    this.#noted = new Set(backup?.isNoted === true ? backup.copies.flatMap(namesIn) : [])
    this.#after = backup?.name
    const resumed = await this.#newestDraft()
    const base = isFull ? undefined : resumed ?? backup
    this.#copies = new Map(base?.copies.map(copy => [keyOf(copy), copy]))
    await this.save()
    const drafts = await this.#listDrafts()
    if (base !== undefined) {
      const present = base === backup ? await listBackups(this.store) : drafts
      if (!present.some(({ name }) => name === base.name)) return false
      await this.#dropDamaged()
    }
    const storeNowMs = drafts.find(({ name }) => name === this.#name)?.modifiedMs ?? -Infinity
    for (const { name, modifiedMs } of drafts) {
      const isDead = (name === resumed?.name && resumed.hasEnded) || storeNowMs - modifiedMs > copyTuning.abandonedMs
      // A backup without pruning must also work with credentials that may not remove anything.
      if (isDead) await this.store.remove(name).catch(() => {})
    }
    return true
  }

  async #newestDraft (): Promise<DraftContent & { readonly name: string } | undefined> {
    const drafts = (await this.#listDrafts()).filter(draft => isDocument(draft) && draft.name !== this.#name)
    drafts.sort((a, b) => b.modifiedMs - a.modifiedMs || (a.name < b.name ? 1 : -1))
    for (const { name } of drafts.slice(0, candidatesMax)) {
      const content = await this.#readIntact<DraftContent>(name)
      if (content?.source === this.#source && content.after === this.#after) return { ...content, name }
    }
    return undefined
  }

  async #listDrafts (): Promise<ListedObject[]> {
    return await Array.fromAsync(this.store.list(draftsFolder(this.clusterId)))
  }

  async #readIntact<Content> (name: string): Promise<Content | undefined> {
    return await getDocument<Content>(this.store, name).catch((error: unknown) => {
      if (error instanceof BackupError && error.problem === 'damaged') return undefined
      throw error
    })
  }

  async #dropDamaged (): Promise<void> {
    const sizes = new Map<string, number>()
    for await (const { name, bytes } of this.store.list(dataFolder(this.clusterId))) sizes.set(name, bytes)
    const isIntact = ({ name, bytes }: StoredObject): boolean =>
      sizes.get(name) === bytes && !sizes.has(name + damageSuffix)
    for (const copy of this.#copies.values()) {
      const state = copy.state !== undefined && isIntact(copy.state) ? copy.state : undefined
      this.set({ ...copy.chunks.every(isIntact) ? copy : emptyCopy(copy), state })
    }
  }
}
