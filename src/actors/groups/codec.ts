/**
 * The binary encoding of offset commits and heartbeats in the ring buffers between threads. All other group messages
 * are rare or consist mostly of bytes, so they use MessagePack.
 */
import { codec, float64, int32, list, reply, request, struct, text, uint32 } from '../../runtime/declared-codec.ts'
import type { Heartbeat, HeartbeatTaken, OffsetCommit, OffsetsCommitted } from './messages.ts'

type Topic = OffsetCommit['topics'][number]
type Partition = Topic['partitions'][number]

const fromMember = { ...request, generation: int32, groupId: text, memberId: text, instanceId: text }
const partition = struct<Partition>({ partition: int32, offset: float64, leaderEpoch: int32, metadata: text })
const topic = struct<Topic>({ id: text, partitions: list(partition) })

export const groupCodecs = [
  codec<OffsetCommit>('offset-commit', 20, { ...fromMember, topics: list(topic) }),
  codec<OffsetsCommitted>('offsets-committed', 21, { correlation: uint32, errorCodes: list(int32) }),
  codec<Heartbeat>('heartbeat', 22, fromMember),
  codec<HeartbeatTaken>('heartbeat-taken', 23, reply)
]
