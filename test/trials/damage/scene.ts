/** A scene is what a lost cluster has left behind, with a record of what its clients did. It is plain data. */
import type { Batch } from './batches.ts'

export interface Plan {
  /** The round whose backup is made with `--full`. */
  readonly fullRound?: number
  /** The round of whose backup the cluster gets no note. */
  readonly unnotedRound?: number
  /** Whether a backup copies the small chunks of earlier ones again, as one. */
  readonly mergesChunks?: boolean
  /** Whether the store also has an older backup with higher terms, whose last writes a rollback has undone. */
  readonly rollsBack?: boolean
  /** The round after which the second survivor is killed. The first one sees all four rounds. */
  readonly secondEnds: number
  /** Whether the first survivor stops cleanly, instead of being killed. */
  readonly stopsCleanly?: boolean
  /** Whether killed survivors leave journals behind. */
  readonly usesJournals?: boolean
}

export const plans = {
  chain: { secondEnds: 4, usesJournals: true },
  full: { fullRound: 2, secondEnds: 3, stopsCleanly: true },
  merged: { mergesChunks: true, secondEnds: 4, stopsCleanly: true },
  rollback: { rollsBack: true, fullRound: 1, unnotedRound: 3, secondEnds: 3 }
} satisfies Record<string, Plan>

/** Times are those of the simulation. */
export interface Transaction {
  readonly producerId: number
  /** Under version 2 of Kafka's protocol, each transaction has an epoch of its own. */
  readonly protocol: 1 | 2
  readonly begunMs: number
  endedMs: number
  isCommit: boolean
}

/** A message or a job. */
export interface Entry {
  readonly name: string
  readonly key?: string
  readonly isTombstone?: boolean
  readonly isDelayed?: boolean
  readonly transaction?: Transaction
  /** The offset of the batch that has deleted the job, or has moved the log's start beyond the message. */
  removedAt?: number
}

export interface Log {
  readonly topic: string
  readonly partition: number
  /** The name of its folder, both in a broker and in the store. */
  readonly folder: string
  readonly entries: Entry[]
  /** All committed batches as they were first written. */
  readonly batches: Batch[]
}

/** A backup or a survivor. */
export interface Source {
  /** The path of its manifest, or of its data folder. */
  readonly path: string
  /** The time of the backup, or of the broker's end. */
  readonly atMs: number
  /** The number of offsets that the consumer group had committed by then. */
  readonly progress: number
  readonly isUndone?: boolean
}

/** Paths begin with `store/`, `survivor-1/` or `survivor-2/`. */
export type Files = ReadonlyMap<string, Buffer>

export interface Scene {
  readonly files: Files
  /** The partitions of the users' topics and of the job queue. */
  readonly logs: readonly Log[]
  readonly transactions: readonly Transaction[]
  /** Oldest first. */
  readonly backups: readonly Source[]
  readonly survivors: readonly Source[]
}

/** The message that only the second survivor has appended, and whose offset the others have used again. */
export const strayName = '<entry 0>'
/** The compacted topic whose tombstones are purged. */
export const purgedTopic = 'sessions'
export const groupId = 'billing'
export const tube = 'mail'
/** The recovery happens at this time, when all delayed messages are due. */
export const recoveryMs = 3_600_000

/** Returns the files below a folder, by their paths within it. */
export function filesIn (files: Files, folder: string): Array<[string, Buffer]> {
  return [...files].filter(([path]) => path.startsWith(`${folder}/`))
    .map(([path, bytes]) => [path.slice(folder.length + 1), bytes])
}
