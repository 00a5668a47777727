/**
 * The format of the archive, which is the store that holds the history of tiered topics.
 *
 * ```
 *  CLUSTER/TOPIC_ID-GENERATION/PARTITION/START-END-RANDOM.log     a chunk of batches
 *                                        START-END-RANDOM.json    an index, which lists the chunks of one extent
 * ```
 * Extents and indexes name objects without their folder, so a restore can copy them to another cluster's folder
 * unchanged.
 */
import type { Offset } from '../../base/ids.ts'

/** What a partition's log records about a range of archived offsets. */
export interface ArchiveExtent {
  readonly start: Offset
  /** The end of the last batch, which is one that clients can see. */
  readonly end: Offset
  readonly bytes: number
  /** The largest timestamp of a message, or -1. */
  readonly maxTimestamp: number
  /** The date from which retention counts: the latest timestamp or append, and at most the upload's time. */
  readonly newestMs: number
  /** The value of `newestMs` before later uploads extended the extent. */
  readonly begunMs: number
  /** The name of the {@link ArchiveIndex}. */
  readonly index: string
}

/** Batches that cover exactly the offsets `[start, end)`. Gap batches stand for those that only brokers read. */
export interface ArchiveChunk {
  readonly name: string
  readonly bytes: number
  /** Identifies the chunk in backups. */
  readonly sha256: string
  /** Reads check this CRC-32C of the whole chunk, because a SHA-256 can cost more than all the rest of a read. */
  readonly crc: number
  readonly start: Offset
  readonly end: Offset
  readonly maxTimestamp: number
  /**
   * The producers whose transactions are open at the chunk's end, and were aborted later. The chunk's own markers tell
   * how the others ended, so an index does not grow with the number of transactions.
   */
  readonly aborting: readonly number[]
}

export interface ArchiveIndex {
  /** A salvage takes the extent from here if no log has it any more. */
  readonly row: ArchiveExtent
  /** Contiguous and in order. The first may begin below the extent's start, if that lies inside a batch. */
  readonly chunks: readonly ArchiveChunk[]
}

/** What the store notes about a topic. */
export interface TopicManifest {
  readonly topic: string
  readonly partitions: number
  /** The topic's own settings. */
  readonly config: Readonly<Record<string, string>>
}

/** How long the objects of deleted messages stay. */
export interface Grace {
  /** The longest `archive.grace` of any broker. */
  readonly setMs: number
  /** The least grace while any broker lacks that setting. Otherwise it is undefined. */
  readonly defaultMs: number | undefined
}

/** The folders below that of the cluster. A topic gets a new generation whenever tiering is enabled or disabled. */
export const generationFolder = (topicId: string, generation: number): string => `${topicId}-${generation}/`
export const partitionFolder = (topicId: string, generation: number, partition: number): string =>
  `${generationFolder(topicId, generation)}${partition}/`

/** Each broker's marker lies in this folder below that of the cluster, and is named after its member id. */
export const markerFolder = 'brokers/'
export const markerText = 'RingMQ checks with these files that its brokers share this store. Do not remove them.\n'

/** @param random  makes the name differ from that of any other attempt to upload these offsets */
export const objectName = (start: number, end: number, random: string, ending: 'log' | 'json'): string =>
  `${String(start).padStart(20, '0')}-${end}-${random}.${ending}`

/** Returns the end offset in the name of an object or of its temporary file, or Infinity for any other name. */
export const endInName = (name: string): number => Number(/^\d{20}-(\d+)-/.exec(name)?.[1] ?? Infinity)

/** The reverse of {@link objectName}. Returns undefined for any other name, such as that of a temporary file. */
export function partsOfName (name: string) {
  const [, start, end, random, ending] = /^(\d{20})-(\d+)-(\w+)\.(log|json)$/.exec(name) ?? []
  if (random === undefined) return undefined
  return { start: Number(start) as Offset, end: Number(end) as Offset, random, isIndex: ending === 'json' }
}

/** Archived offsets that cannot be read. */
export interface ArchiveLoss {
  /** The missing or damaged object. */
  readonly name: string
  /** The index of the object's extent. */
  readonly index: string
  readonly start: number
  readonly end: number
  readonly message: string
  /** Whether a repair lacks just these offsets, which a backup may have. */
  readonly isHole?: boolean
  /** Whether the store has noted a deletion of these offsets, which the replica did not know. */
  readonly isDeleted?: boolean
}

/** The steps of `ringmq archive check`. Each reports the state of the check, and the first two start one. */
export const checkSteps = ['start', 'start-deep', 'report'] as const
export type CheckStep = typeof checkSteps[number]

/** The state of one replica's check. */
export interface ArchiveCheck {
  /** The {@link partitionFolder}. */
  readonly folder: string
  /** Only a leader checks all extents. */
  readonly leads: boolean
  /** The check has ended when this is 0. */
  readonly dueRows: number
  /** Counts the objects that the replica has stored again since it was opened. */
  readonly repaired: number
  /** Why the check makes no progress. */
  readonly error: string | null
  readonly losses: readonly ArchiveLoss[]
}
