/** The copies of logs that backups and survivors hold, in one form. */
import { groupOf, type TopicId } from '../../base/ids.ts'
import { baseOffsetOf, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import type { Chunk, Range } from '../../storage/objects/batches.ts'
import { logOf, type Loss, metadataLog } from '../losses.ts'
import { type Manifest, type PartitionCopy, type PartitionName, snapshotBounds } from '../manifest.ts'

export interface Source {
  readonly kind: 'survivor' | 'backup'
  /** The broker's name, or the backup's id. */
  readonly name: string
  readonly createdMs: number
}

export type LogLoss = Omit<Loss, 'topic' | 'partition'>

export interface HeldLog {
  readonly source: Source
  readonly copy: PartitionCopy
  /** Undefined for a repair or salvage that has kept no list, so that any of its gaps may be a hole. */
  readonly losses: readonly LogLoss[] | undefined
  readonly lostTerms?: readonly TermRange[] | undefined
}

/** All offsets of one term in a survivor's log, of which some are lost. */
export interface TermRange extends Range {
  readonly term: number
}

/** The logs of one source, by {@link keyOf}. */
export type Holdings = ReadonlyMap<string, HeldLog>

export const keyOf = ({ topicId, partition }: Omit<PartitionName, 'topic'>): string => groupOf(topicId, partition)
export const nameOf = ({ kind, name }: Source): string => `${kind} ${name}`
export const metadataName: PartitionName = { ...metadataLog, topicId: 'metadata' as TopicId }

/** Describes the metadata like a coordinator's partition, which is also only a snapshot. */
export function metadataCopy ({ end, lastTerm, ...state }: Manifest['metadata']): PartitionCopy {
  return { ...metadataName, ...snapshotBounds(end, lastTerm), state, chunks: [], cleanEnd: 0 }
}

export function heldByBackup ({ id, createdMs, origin, metadata, partitions, losses }: Manifest): Holdings {
  const source: Source = { kind: 'backup', name: id, createdMs }
  const listed = Map.groupBy(losses ?? [], logOf)
  const none = origin === 'cluster' || origin === 'kafka' || losses !== undefined ? [] : undefined
  return new Map([metadataCopy(metadata), ...partitions].map(copy => [
    keyOf(copy),
    { source, copy, losses: listed.get(logOf(copy)) ?? none }
  ]))
}

export function lostOffsets ({ start, end }: Range, reason = ''): LogLoss {
  return { kind: 'offsets', offsets: { start, end }, text: `offsets ${start} to ${end - 1} are damaged${reason}` }
}

export const holesIn = (losses: readonly LogLoss[] = []): Range[] =>
  losses.flatMap(({ kind, offsets }) => kind === 'offsets' ? offsets! : []).sort((a, b) => a.start - b.start)

/** A part of a chunk of `holder`. */
export interface Piece extends Range {
  readonly chunk: Chunk
  readonly holder: PartitionCopy
  /** The copy that says how far the piece is compacted. It is the chosen one if that had the same bytes. */
  readonly copy: PartitionCopy
}

/** Returns the parts of a log's chunks that lie within a range, without its listed holes. */
export function piecesOf ({ copy, losses }: HeldLog, range: Range): Piece[] {
  return without(range, holesIn(losses)).flatMap(part =>
    copy.chunks.filter(chunk => overlap(chunk, part)).map(chunk => ({
      start: Math.max(part.start, chunk.start),
      end: Math.min(part.end, chunk.end),
      chunk,
      holder: copy,
      copy
    }))
  )
}

export const rangeOf = (batch: Uint8Array): Range => ({ start: baseOffsetOf(batch, 0), end: nextOffsetOf(batch, 0) })

export const overlap = (a: Range, b: Range): boolean => Math.max(a.start, b.start) < Math.min(a.end, b.end)

/** @param parts  in ascending order */
export function without ({ start, end }: Range, parts: readonly Range[]): Range[] {
  const rest = []
  for (const part of [...parts, { start: end, end }]) {
    rest.push({ start, end: Math.min(part.start, end) })
    start = Math.max(start, part.end)
  }
  return rest.filter(({ start, end }) => start < end)
}

/** Returns how far two copies agree because one extended the other, or both a third. */
export function recordedEnd (a: HeldLog, b: HeldLog): number {
  const ends = ancestorsOf(a).flatMap(one =>
    ancestorsOf(b).map(other => one.backup === other.backup ? Math.min(one.end, other.end) : 0)
  )
  return Math.max(0, ...ends)
}

function ancestorsOf ({ source, copy: { end, extended } }: HeldLog) {
  return [source.kind === 'backup' ? { backup: source.name, end } : [], extended ?? []].flat()
}
