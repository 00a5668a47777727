/**
 * The notes with which an archive explains its objects when the cluster cannot. Brokers write them from feature level
 * 17 on, and remove them a day after the last object of their topic's generation.
 *
 * ```
 *  CLUSTER/notes/TOPIC_ID-GENERATION/topic/NUMBER-RANDOM.note        a TopicNote
 *                                    all/NUMBER-RANDOM.note          a DeletionsNote about the whole generation
 *                                    PARTITION/NUMBER-RANDOM.note    a DeletionsNote about offsets
 * ```
 * A note never changes. Its successor gets a higher number, and is written before the note is removed.
 */
import { forEach } from '../../base/overlap.ts'
import type { TopicNote } from '../../protocol/domain/archive.ts'
import { BackupError, ifDamaged } from './backup-error.ts'
import { getDocument } from './objects.ts'
import type { Store } from './store.ts'

/** `retention.ms`, `retention.bytes`, DeleteRecords or an unknown cause, a deleted topic, and tiering turned off. */
export type DeletionReason = 'age' | 'size' | 'request' | 'topic' | 'tiering'

export interface NotedDeletion {
  readonly reason: DeletionReason
  /** The messages below this offset are deleted. It is the largest safe integer for a whole generation. */
  readonly end: number
  /** The date on which a broker noted the deletion. The grace does not depend on it. */
  readonly atMs: number
  /** The grace that applied then, and how much of it the brokers have counted since. */
  readonly graceMs: number
  readonly waitedMs: number
}

export interface DeletionsNote {
  /** Includes the furthest deletion for each reason. Earlier ones may be omitted. */
  readonly deletions: readonly NotedDeletion[]
  /** The objects up to this offset have been removed once. */
  readonly removedEnd: number
  /** Counts the objects that have appeared below `removedEnd` since then. */
  readonly returned?: { readonly count: number, readonly waitedMs: number } | undefined
}

export interface GenerationNotes {
  readonly topicId: string
  readonly generation: number
  /** Undefined if no broker could write it. */
  described: TopicNote | undefined
  /** Set if the topic was deleted, or its tiering turned off. */
  ended: NotedDeletion | undefined
  /** By partition, in the order of their ends. The last one thus gives the partition's start. */
  readonly deletions: Map<number, NotedDeletion[]>
}

export const notesFolder = 'notes/'
/** Two leaders may write at once. A folder has further notes only if the store refuses to remove superseded ones. */
export const currentNotesMax = 4
const [readsMax, listingsMax] = [16, 5]

/** Returns NaN for the name of any other object. */
export const noteNumber = (name: string): number => Number(/\/(\d{12})-\w+\.note$/.exec(name)?.[1])

/**
 * Returns the names of all objects below a folder, and the current notes among them, the oldest first.
 * @param onDamage  is called for a damaged note, which is then left out. Without it, that note fails the call.
 */
export async function readNotesIn<Note> (store: Store, folder: string, onDamage?: (name: string) => void) {
  const read = new Map<string, Note | undefined>()
  for (let listings = 0; listings < listingsMax; listings++) {
    const names = (await Array.fromAsync(store.list(folder), ({ name }) => name)).sort()
    const folders = Map.groupBy(names.filter(name => noteNumber(name) >= 0), name => name.replace(/[^/]+$/, ''))
    const current = [...folders.values()].flatMap(notes => notes.slice(-currentNotesMax))
    let isReplaced = false
    await forEach(current.filter(name => !read.has(name)), readsMax, async name => {
      await getDocument<Note>(store, name).then(note => {
        read.set(name, note)
        isReplaced ||= note === undefined
      }, onDamage && ifDamaged(() => onDamage(name)))
    })
    if (isReplaced) continue
    return { names, notes: current.filter(name => read.get(name)).map(name => ({ name, note: read.get(name)! })) }
  }
  throw new BackupError('failed', `the notes in ${store.url}/${folder} keep changing; try again`)
}

/**
 * Reads what an archive has noted about its topics. One that only version 0.5.0 has used has no notes.
 * @param cluster  the cluster's folder with its slash, or '' if the store's names are relative to that
 * @param only  a `generationFolder` or `partitionFolder`, to read only its notes
 * @throws BackupError  `damaged` if a note is, because it may have recorded a deletion
 */
export async function readArchiveNotes (store: Store, cluster: string, only = ''): Promise<GenerationNotes[]> {
  const found = new Map<string, GenerationNotes>()
  for (const { name, note } of (await readNotesIn(store, cluster + notesFolder + only)).notes) {
    const [, topicId, number, part] = /\/(\w+)-(\d+)\/(topic|all|\d+)\/[^/]+$/.exec(name) ?? []
    if (topicId === undefined) continue
    const notes: GenerationNotes = found.get(`${topicId}-${number}`) ??
      { topicId, generation: Number(number), described: undefined, ended: undefined, deletions: new Map() }
    found.set(`${topicId}-${number}`, notes)
    const { deletions } = note as DeletionsNote
    if (part === 'topic') notes.described = note as TopicNote
    else if (part === 'all') notes.ended = deletions[0]
    else notes.deletions.set(Number(part), merged([...notes.deletions.get(Number(part)) ?? [], ...deletions]))
  }
  return [...found.values()]
}

/** Joins the deletions of several notes, as two leaders may write at once. Of two equal ones, the later counts. */
export const merged = (deletions: readonly NotedDeletion[]): NotedDeletion[] =>
  [...new Map(deletions.map(one => [`${one.reason} ${one.end}`, one])).values()].sort((a, b) => a.end - b.end)
