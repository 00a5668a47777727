/** A manifest describes one backup: which objects of the store belong to it, and how they form the cluster's logs. */
import type { Offset, Term, TopicId } from '../base/ids.ts'
import type { SecurityMode } from '../config/listeners.ts'
import type { ArchiveChunk, ArchiveIndex } from '../protocol/domain/archive.ts'
import type { Marker } from '../protocol/record/transaction-marker.ts'
import type { Chunk, LogEnd } from '../storage/objects/batches.ts'
import type { StoredObject } from '../storage/objects/objects.ts'
import type { Loss } from './losses.ts'

export interface PartitionName {
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
}

/** The offsets that describe a restored log. */
export interface LogBounds extends LogEnd {
  /** The first stored offset. It is below `logStart` if pending messages or jobs have their bodies there. */
  readonly firstOffset: Offset
  /** The term of the entry before `firstOffset`. */
  readonly previousTerm: Term
  readonly logStart: Offset
  /** The end of the last client-visible batch below `logStart`. */
  readonly visibleStart: Offset
  /** The end of the last client-visible batch below `end`. */
  readonly visibleEnd: Offset
}

/** Returns the bounds of a log that has only a snapshot. */
export function snapshotBounds (end: Offset, lastTerm: Term): LogBounds {
  return { firstOffset: end, previousTerm: lastTerm, logStart: end, visibleStart: end, visibleEnd: end, end, lastTerm }
}

/** The start of a pass over one of Kafka's logs. */
export interface Pass {
  /** By the client's clock. */
  readonly wallMs: number
  /** The topic's `delete.retention.ms`, if it was compacted. */
  readonly tombstoneMs?: number | undefined
  /** The broker that is read. A copy records it only until its first pass is complete. */
  readonly leaderId?: number | undefined
}

/** The messages of a tiered partition from `start` up to its log's `visibleStart`, which only the archive had. */
export interface ArchivedHistory {
  readonly generation: number
  /** The archive's path or URL, if it is known. */
  readonly store?: string | undefined
  readonly start: number
  /** Each extent with those of its chunks that the backup holds, under their names in the backup. */
  readonly rows: readonly ArchiveIndex[]
}

export const archivedChunks = ({ history }: Pick<PartitionCopy, 'history'>): ArchiveChunk[] =>
  history?.rows.flatMap(({ chunks }) => chunks) ?? []

/** One partition. A coordinator's partition is only a snapshot: it has no chunks, and `firstOffset` equals `end`. */
export interface PartitionCopy extends PartitionName, LogBounds {
  /** The snapshot with which a replica starts its log at `firstOffset`, in the form that `reset-log` carries. */
  readonly state: StoredObject
  /** Contiguous and in order. The first may begin below `firstOffset`, and the last ends at `end`. */
  readonly chunks: readonly Chunk[]
  /** A restore takes the extents from here, and ignores those in the snapshot and the log. */
  readonly history?: ArchivedHistory | undefined
  /** The lowest offset up to which a replica had compacted its log when any of the chunks was read from it. */
  readonly cleanEnd: number
  /** The highest offset below which one of those replicas may have removed tombstones. */
  readonly purgeEnd?: number
  /** In an import, this takes the place of `purgeEnd`: the copy misses no deletion from before this pass. */
  readonly pass?: Pass | undefined
  /** The checksum of the last batch, unless compaction had reached it. The next backup compares it with the log's. */
  readonly lastCrc?: number | undefined
  /**
   * The id of an earlier backup whose copy was found to agree with this log, and that copy's end. Its chunks can fill
   * holes below `end`, even if the two copies share no chunk.
   */
  readonly extended?: { readonly backup: string, readonly end: Offset } | undefined
}

export type PlacedMarker = Omit<Marker, 'coordinatorTerm'> & { readonly offset: number }
export type DroppedBatches = Readonly<Record<'producerId' | 'start' | 'end', number>>

/** What a repair or salvage has decided in place of the lost entries of one partition. */
export interface Outcomes {
  /** The producers whose transactions are open at the log's end, and are committed. All others are aborted. */
  readonly committed: readonly number[]
  /** The markers that take the last offsets of gaps. */
  readonly markers?: readonly PlacedMarker[]
  /** The batches that become gaps, because no offset was left for their marker. */
  readonly dropped?: readonly DroppedBatches[]
  /** The ids of the pending messages or jobs that are known to have ended in a gap. */
  readonly ended?: readonly number[]
}

export interface Manifest {
  /** The time of the cut and a random part, such as `20270104-031500-250f3a`. Ids sort by time. */
  readonly id: string
  readonly clusterId: string
  /** What was copied: a running cluster, Apache Kafka, the folders of stopped brokers, or parts of another backup. */
  readonly origin: 'cluster' | 'kafka' | 'salvage' | 'repair'
  /** Whether Kafka was idle throughout an import. Only imports and their repairs have this field. */
  readonly isFinal?: boolean
  /** The time of the cut, in milliseconds since 1970. */
  readonly createdMs: number
  /** The version of RingMQ that wrote the backup. */
  readonly version: string
  readonly featureLevel: number
  readonly securityMode: SecurityMode
  /** The snapshot of the metadata's state machine, without the Raft group's members. */
  readonly metadata: StoredObject & LogEnd
  /** A partition that the metadata names and this list lacks is restored empty, without its groups' offsets. */
  readonly partitions: readonly PartitionCopy[]
  /** The topics that were left out on purpose. */
  readonly excluded: readonly string[]
  /** The ids of those that existed. Versions before 0.4.0 did not record them. */
  readonly excludedIds?: readonly TopicId[]
  /** The topics that the metadata still names, but that were deleted before they were copied. A restore drops them. */
  readonly deletedIds?: readonly TopicId[]
  /** What a repair or salvage could not recover. Versions before 0.4.0 kept no such list. */
  readonly losses?: readonly Loss[]
  /** The decisions of a repair or salvage, by the `groupOf` of each affected partition. */
  readonly outcomes?: Readonly<Record<string, Outcomes>>
  /** Whether a repair has kept all bounds of a cut, and its snapshots of the coordinators and the metadata. */
  readonly keepsCut?: boolean
}

/** Whether a backup was copied from running brokers, so that it has lost nothing. */
export const isOriginal = ({ origin }: Manifest): boolean => origin === 'cluster' || origin === 'kafka'

/** Whether each partition reaches as far as the coordinators' snapshots imply. It may still have listed holes. */
export const isCut = (manifest: Manifest): boolean => isOriginal(manifest) || manifest.keepsCut === true
