/**
 * The control batches that brokers write into a log between the clients' batches. Clients never receive them. Each has
 * one record, whose key (version int16, type int16) gives its type.
 *
 * | type | value |
 * |---|---|
 * | 2 | Kafka's LeaderChangeMessage, version 0: a leader's term begins |
 * | 100 | MessagePack {voters, outgoing, learners, generation?}: the Raft group's membership from here on |
 * | 101 | MessagePack {offset, run?, reason?}: the records below this offset are deleted, and the run is hidden |
 * | 102 | MessagePack {cleanTo, purgeTo}: how far the replicas compact the log |
 * | 103 | MessagePack {generation}: batches that were routed by an earlier slot table are rejected from here on |
 * | 104 | MessagePack {generation, row, offset, reason?}: the extent is archived, and `offset` acts as in type 101 |
 */
import { decode, encode } from '../../base/encoding/msgpack.ts'
import { ControlType } from './control-types.ts'
import { batchHeaderBytes, isControl, recordCountOf } from './record-batch.ts'
import { buildBatch, readRecords } from './records.ts'

const controlAttribute = 0x20
const keyVersion = 0

interface GroupConfiguration {
  readonly voters: readonly number[]
  readonly outgoing: readonly number[]
  readonly learners: readonly number[]
  readonly generation?: number
}

/** Tells the replicas how far to compact the log. Both offsets are exclusive, and neither ever decreases. */
export interface CompactionEntry {
  /** Records that are superseded below this offset may be removed. */
  readonly cleanTo: number
  /** Tombstones, and the commit and abort records of transactions, may be removed below this offset. */
  readonly purgeTo: number
}

/** A range of offsets that holds only the broker's control batches, which clients never see. `end` is exclusive. */
export interface HiddenRun {
  readonly start: number
  readonly end: number
}

/** Why a tiered log deletes: `retention.ms`, `retention.bytes`, DeleteRecords, or files that its leader lacks. */
export type StartReason = 'age' | 'size' | 'request' | 'files'

interface LogStartEntry {
  readonly offset: number
  readonly reason?: StartReason
  readonly run?: HiddenRun
}

interface ArchivedEntry {
  readonly generation: number
  /** An `ArchiveExtent`. */
  readonly row: object
  readonly offset: number
  readonly reason?: StartReason | undefined
}

export type ControlRecord =
  { readonly type: typeof ControlType.leaderChange } |
  GroupConfiguration & { readonly type: typeof ControlType.configuration } |
  LogStartEntry & { readonly type: typeof ControlType.logStart } |
  ArchivedEntry & { readonly type: typeof ControlType.archived } |
  CompactionEntry & { readonly type: typeof ControlType.compaction } |
  { readonly type: typeof ControlType.slotFence, readonly generation: number }

function controlBatch (type: number, value: Uint8Array): Uint8Array {
  const key = new Uint8Array(4)
  const view = new DataView(key.buffer)
  view.setInt16(0, keyVersion)
  view.setInt16(2, type)
  return buildBatch({ attributes: controlAttribute, records: [{ key, value }] })
}

/** Returns the batch that starts a term. `leader` and `voters` are Kafka broker ids, which Kafka's tools display. */
export function leaderChangeBatch (leader: number, voters: readonly number[]): Uint8Array {
  // Layout: version int16, leaderId int32, then two compact arrays of int32 ids: voters and grantingVoters. Each id,
  // and the whole message, is followed by a zero byte that means "no tagged fields".
  const bytes = new Uint8Array(2 + 4 + 2 * (1 + voters.length * 5) + 1)
  const view = new DataView(bytes.buffer)
  view.setInt32(2, leader)
  let at = 6
  for (let array = 0; array < 2; array++) {
    bytes[at++] = voters.length + 1
    for (const voter of voters) {
      view.setInt32(at, voter)
      at += 5
    }
  }
  return controlBatch(ControlType.leaderChange, bytes)
}

export function configurationBatch ({ voters, outgoing, learners, generation }: GroupConfiguration): Uint8Array {
  return controlBatch(
    ControlType.configuration,
    encode({ voters, outgoing, learners, ...generation === undefined ? {} : { generation } })
  )
}

export function logStartBatch (offset: number, run?: HiddenRun, reason?: StartReason): Uint8Array {
  return controlBatch(ControlType.logStart, encode({ offset, ...run && { run }, ...reason && { reason } }))
}

export function compactionBatch ({ cleanTo, purgeTo }: CompactionEntry): Uint8Array {
  return controlBatch(ControlType.compaction, encode({ cleanTo, purgeTo }))
}

export function archivedBatch ({ generation, row: extent, offset, reason }: ArchivedEntry): Uint8Array {
  return controlBatch(ControlType.archived, encode({ generation, row: extent, offset, ...reason && { reason } }))
}

export function slotFenceBatch (generation: number): Uint8Array {
  return controlBatch(ControlType.slotFence, encode({ generation }))
}

/**
 * Decodes the control record of a stored batch. Returns undefined for a client's batch, and for control types that
 * other modules handle.
 */
export function controlRecordOf (batch: Uint8Array): ControlRecord | undefined {
  if (!isControl(batch, 0)) return undefined
  const [record] = readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0))
  const key = record?.key
  if (key === undefined || key === null || key.length < 4) return undefined
  const type = new DataView(key.buffer, key.byteOffset).getInt16(2)
  switch (type) {
    case ControlType.leaderChange:
      return { type }
    case ControlType.configuration:
      return { type, ...decode<GroupConfiguration>(record!.value!) }
    case ControlType.logStart:
      return { type, ...decode<LogStartEntry>(record!.value!) }
    case ControlType.compaction:
      return { type, ...decode<CompactionEntry>(record!.value!) }
    case ControlType.archived:
      return { type, ...decode<ArchivedEntry>(record!.value!) }
    case ControlType.slotFence:
      return { type, ...decode<{ generation: number }>(record!.value!) }
    default:
      return undefined
  }
}
