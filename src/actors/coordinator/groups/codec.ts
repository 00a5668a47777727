/**
 * The binary encoding of offset commits, heartbeats and saves of share states in the ring buffers between threads. All
 * other group messages are rare or consist mostly of bytes, so they use MessagePack.
 */
import type { ShareSettings } from '../../../protocol/domain/group-settings.ts'
import {
  bytes,
  codec,
  flag,
  float64,
  int32,
  list,
  oneOf,
  optional,
  reply,
  request,
  struct,
  text,
  uint32
} from '../../../runtime/declared-codec.ts'
import type { Heartbeat, HeartbeatTaken, OffsetCommit, OffsetsCommitted } from './messages.ts'
import type { HolderFacts, HolderReport, LeaderReport, SaveShareState, ShareStateChecked } from './share/messages.ts'

type Topic = OffsetCommit['topics'][number]
type Partition = Topic['partitions'][number]

const fromMember = { ...request, generation: int32, groupId: text, memberId: text, instanceId: text }
const partition = struct<Partition>({ partition: int32, offset: float64, leaderEpoch: int32, metadata: text })
const topic = struct<Topic>({ id: text, partitions: list(partition) })
const settings = struct<ShareSettings>({
  lockMs: int32,
  deliveryLimit: int32,
  locksMax: int32,
  start: oneOf('earliest', 'latest'),
  committedOnly: flag,
  canRenew: flag,
  isOrdered: flag,
  inheritsLocks: flag,
  backoffMs: int32
})

export const groupCodecs = [
  codec<OffsetCommit>('offset-commit', 20, { ...fromMember, topics: list(topic), hasBegun: optional(flag) }),
  codec<OffsetsCommitted>('offsets-committed', 21, { correlation: uint32, errorCodes: list(int32) }),
  codec<Heartbeat>('heartbeat', 22, fromMember),
  codec<HeartbeatTaken>('heartbeat-taken', 23, reply),
  codec<SaveShareState>('save-share-state', 24, {
    ...request,
    groupId: text,
    topicId: text,
    partition: int32,
    stateEpoch: float64,
    sequence: float64,
    wholeSequence: float64,
    startOffset: float64,
    finishedCount: float64,
    holders: optional(struct<HolderReport>({ overdue: list(text), renewing: list(text) })),
    report: optional(struct<LeaderReport>({ fetchers: list(text), lostCount: float64 })),
    bytes
  }),
  codec<ShareStateChecked>('share-state-checked', 25, {
    ...reply,
    settings,
    members: int32,
    isFull: flag,
    holders: optional(struct<HolderFacts>({ leaders: int32, gone: list(text), renewing: list(text) }))
  })
]
