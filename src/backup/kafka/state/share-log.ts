/**
 * Kafka reports the start offset -1, without an error, both for a partition in which a share group has never
 * acknowledged a message and when the share coordinator fails. Only the coordinator's log tells these apart, because
 * the request that would ask the coordinator itself needs the rights of a broker.
 */
import type { Offset } from '../../../base/ids.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { groupPartition } from '../../../protocol/domain/group-partition.ts'
import { Reader } from '../../../protocol/reader.ts'
import { decompress } from '../../../protocol/record/compression.ts'
import {
  batchHeaderBytes,
  codecOf,
  isControl,
  nextOffsetOf,
  recordCountOf
} from '../../../protocol/record/record-batch.ts'
import { readRecords } from '../../../protocol/record/records.ts'
import { batchesOf } from '../../../storage/objects/batches.ts'
import { copyTuning } from '../../copy/tuning.ts'
import { KafkaLog } from '../kafka-log.ts'
import type { KafkaIo } from '../kafka-io.ts'
import { Leaders } from '../leaders.ts'
import { leadersOf } from './coordinators.ts'
import { someNames } from './requests.ts'

export const shareTopic = '__share_group_state'
const unpackedBytesMax = 256 << 20
/** The types of Kafka's ShareSnapshotKey and ShareUpdateKey. */
const [snapshot, update] = [0, 1]
/** By type. The start offset follows the value's version and its three or two epochs. */
const startOffsetAt = [14, 10]

export interface SharePartition {
  readonly id: string
  readonly topicId: string
  readonly partition: number
}

/** The text by which Kafka chooses the coordinator. */
const keyOf = ({ id, topicId, partition }: SharePartition): string =>
  `${id}:${Buffer.from(topicId, 'hex').toString('base64url')}:${partition}`

/** Throws a retriable error if Kafka has stored a start offset for any of these. */
export async function checkUnstarted (io: KafkaIo, unstarted: readonly SharePartition[]): Promise<void> {
  if (unstarted.length === 0) return
  const [coordinators, leaders] = [await leadersOf(io, shareTopic), new Leaders(io)]
  const byCoordinator = Map.groupBy(unstarted.map(keyOf), key => groupPartition(key, coordinators.length))
  for (const led of coordinators.filter(({ partition }) => byCoordinator.has(partition))) {
    const started = await startedAmong(new Set(byCoordinator.get(led.partition)), new KafkaLog(leaders, led))
    if (started.length === 0) continue
    throw new BrokerError(
      ErrorCode.COORDINATOR_NOT_AVAILABLE,
      `the share coordinator on broker ${led.leaderId} does not report the stored offsets of ${someNames(started)}`
    )
  }
}

/** Replays one coordinator's log, which Kafka prunes every few minutes, and returns the ids of groups. */
async function startedAmong (keys: ReadonlySet<string>, log: KafkaLog): Promise<string[]> {
  const started = new Map<string, string>()
  for (let { firstOffset: offset, end } = await log.status(); offset < end;) {
    const { batches } = await log.read(offset, end, copyTuning.readBytes)
    if (batches.length === 0) throw new BrokerError(ErrorCode.OFFSET_NOT_AVAILABLE, `${shareTopic} keeps changing`)
    for (const batch of batchesOf(batches)) {
      offset = nextOffsetOf(batch, 0) as Offset
      if (isControl(batch, 0)) continue
      const payload = decompress(codecOf(batch, 0), batch.subarray(batchHeaderBytes), unpackedBytesMax)
      for (const { key, value } of readRecords(payload, recordCountOf(batch, 0))) replay(new Reader(key!), value)
    }
  }
  return [...new Set(started.values())]

  function replay (reader: Reader, value: Uint8Array | null): void {
    const type = reader.int16()
    if (type !== snapshot && type !== update) return
    const id = reader.string()
    const key = keyOf({ id, topicId: reader.uuid(), partition: reader.int32() })
    if (!keys.has(key)) return
    if (value !== null && new Reader(value, startOffsetAt[type]).saturatedInt64() >= 0) started.set(key, id)
    // In an update, -1 leaves the offset as it is.
    else if (type === snapshot) started.delete(key)
  }
}
