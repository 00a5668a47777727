/**
 * The manifests that explain an archive's objects when the cluster cannot. Brokers remove them a day after the last
 * object of their topic's generation.
 *
 * ```
 *  CLUSTER/notes/TOPIC_ID-GENERATION/topic/NUMBER-RANDOM.note        a TopicManifest
 *                                    all/NUMBER-RANDOM.note          a DeletionsManifest about the whole generation
 *                                    PARTITION/NUMBER-RANDOM.note    a DeletionsManifest about offsets
 * ```
 * A manifest never changes. Its successor gets a higher number, and is written before the manifest is removed.
 */
import { forEach } from '../../base/overlap.ts'
import type { TopicManifest } from '../../protocol/domain/archive.ts'
import { BackupError, ifDamaged } from './backup-error.ts'
import { getDocument } from './objects.ts'
import type { Store } from './store.ts'

/** `retention.ms`, `retention.bytes`, DeleteRecords or an unknown cause, a deleted topic, and tiering turned off. */
export type DeletionReason = 'age' | 'size' | 'request' | 'topic' | 'tiering'

export interface RecordedDeletion {
  readonly reason: DeletionReason
  /** The messages below this offset are deleted. It is the largest safe integer for a whole generation. */
  readonly end: number
  /** The date on which a broker noted the deletion. The grace does not depend on it. */
  readonly atMs: number
  /** The grace that applied then, and how much of it the brokers have counted since. */
  readonly graceMs: number
  readonly waitedMs: number
}

export interface DeletionsManifest {
  /** Includes the furthest deletion for each reason. Earlier ones may be omitted. */
  readonly deletions: readonly RecordedDeletion[]
  /** The objects up to this offset have been removed once. */
  readonly removedEnd: number
  /** Counts the objects that have appeared below `removedEnd` since then. */
  readonly returned?: { readonly count: number, readonly waitedMs: number } | undefined
}

export interface GenerationManifests {
  readonly topicId: string
  readonly generation: number
  /** Undefined if no broker could write it. */
  described: TopicManifest | undefined
  /** Set if the topic was deleted, or its tiering turned off. */
  ended: RecordedDeletion | undefined
  /** By partition, in the order of their ends. The last one thus gives the partition's start. */
  readonly deletions: Map<number, RecordedDeletion[]>
}

export const manifestsFolder = 'notes/'
/** Two leaders may write at once. A folder has further manifests only if the store will not remove superseded ones. */
export const currentManifestsMax = 4
const [readsMax, listingsMax] = [16, 5]

/** Returns NaN for the name of any other object. */
export const manifestNumber = (name: string): number => Number(/\/(\d{12})-\w+\.note$/.exec(name)?.[1])

/**
 * Returns the names of all objects below a folder, and the current manifests among them, the oldest first.
 * @param onDamage  is called for a damaged manifest, which is then left out. Without it, that manifest fails the call.
 */
export async function readManifestsIn<Manifest> (store: Store, folder: string, onDamage?: (name: string) => void) {
  const read = new Map<string, Manifest | undefined>()
  for (let listings = 0; listings < listingsMax; listings++) {
    const names = (await Array.fromAsync(store.list(folder), ({ name }) => name)).sort()
    const folders = Map.groupBy(names.filter(name => manifestNumber(name) >= 0), name => name.replace(/[^/]+$/, ''))
    const current = [...folders.values()].flatMap(manifests => manifests.slice(-currentManifestsMax))
    let isReplaced = false
    await forEach(current.filter(name => !read.has(name)), readsMax, async name => {
      await getDocument<Manifest>(store, name).then(manifest => {
        read.set(name, manifest)
        isReplaced ||= manifest === undefined
      }, onDamage && ifDamaged(() => onDamage(name)))
    })
    if (isReplaced) continue
    return {
      names,
      manifests: current.filter(name => read.get(name)).map(name => ({ name, manifest: read.get(name)! }))
    }
  }
  throw new BackupError('failed', `the notes in ${store.url}/${folder} keep changing; try again`)
}

/**
 * Reads what an archive has noted about its topics. One that only version 0.5.0 has used has no manifests.
 * @param cluster  the cluster's folder with its slash, or '' if the store's names are relative to that
 * @param only  a `generationFolder` or `partitionFolder`, to read only its manifests
 * @throws BackupError  `damaged` if a manifest is, because it may have recorded a deletion
 */
export async function readArchiveManifests (store: Store, cluster: string, only = ''): Promise<GenerationManifests[]> {
  const found = new Map<string, GenerationManifests>()
  for (const { name, manifest } of (await readManifestsIn(store, cluster + manifestsFolder + only)).manifests) {
    const [, topicId, number, part] = /\/(\w+)-(\d+)\/(topic|all|\d+)\/[^/]+$/.exec(name) ?? []
    if (topicId === undefined) continue
    const manifests: GenerationManifests = found.get(`${topicId}-${number}`) ??
      { topicId, generation: Number(number), described: undefined, ended: undefined, deletions: new Map() }
    found.set(`${topicId}-${number}`, manifests)
    const { deletions } = manifest as DeletionsManifest
    if (part === 'topic') manifests.described = manifest as TopicManifest
    else if (part === 'all') manifests.ended = deletions[0]
    else manifests.deletions.set(Number(part), merged([...manifests.deletions.get(Number(part)) ?? [], ...deletions]))
  }
  return [...found.values()]
}

/** Joins the deletions of several manifests, as two leaders may write at once. Of two equal ones, the later counts. */
export const merged = (deletions: readonly RecordedDeletion[]): RecordedDeletion[] =>
  [...new Map(deletions.map(one => [`${one.reason} ${one.end}`, one])).values()].sort((a, b) => a.end - b.end)
