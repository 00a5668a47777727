/** What a cluster remembers of its backups. Brokers never contact the store, so the client tells them. */

export interface BackupNote {
  readonly id: string
  /** The time whose data the backup holds, in milliseconds since 1970. */
  readonly createdMs: number
  /** The size of the whole backup, including the parts that it shares with earlier ones. */
  readonly bytes: number
}

/** The last backup in one store. */
export interface StoreNote {
  readonly id: string
  /** A hash of the store's URL, or '' if the cluster was not told. */
  readonly store: string
}

/** What a client says about the store of a finished backup. */
export interface NotedStore extends Pick<StoreNote, 'store'> {
  /** The noted backups that it found there. A URL does not identify a store, because disks may take turns under it. */
  readonly replaces: readonly string[]
}

/**
 * The stores whose last backup a cluster remembers. A forgotten one may get new copies of compacted topics, and no
 * warning if it is empty.
 */
export const storeNotesMax = 16

/** The parts of the metadata that hold notes. */
export interface Noted {
  readonly lastBackup?: BackupNote | undefined
  readonly storeNotes?: readonly StoreNote[] | undefined
}

/** Returns all notes, oldest first. Old metadata has only `lastBackup`. */
export function notesOf ({ lastBackup: last, storeNotes = [] }: Noted): readonly StoreNote[] {
  if (last === undefined || storeNotes.some(({ id }) => id === last.id)) return storeNotes
  return [...storeNotes, { id: last.id, store: '' }]
}
