/** Commits of offsets and heartbeats come out of a ring, which is shared memory, as they went in. */
import t from 'tap'
import { groupCodecs } from '../../../../src/actors/coordinator/groups/codec.ts'
import type {
  Heartbeat,
  HeartbeatTaken,
  OffsetCommit,
  OffsetsCommitted
} from '../../../../src/actors/coordinator/groups/messages.ts'
import type { ActorId, TopicId } from '../../../../src/base/ids.ts'
import { memoryOf } from '../../../../src/runtime/rings/ring.ts'

function through (message: OffsetCommit | OffsetsCommitted | Heartbeat | HeartbeatTaken): unknown {
  const codec = groupCodecs.find(({ kind }) => kind === message.kind)!
  const memory = memoryOf(new SharedArrayBuffer(10_000))
  const length = codec.size(message)
  codec.write(message, memory, 8)
  t.ok(memory.bytes.subarray(8 + length).every(byte => byte === 0), 'it takes no more than it says')
  return codec.read(memory, 8, length)
}

const commit: OffsetCommit = {
  kind: 'offset-commit',
  hasBegun: true,
  replyTo: 7 as ActorId,
  correlation: 0xfffffffe,
  groupId: 'g',
  generation: -1,
  memberId: '',
  instanceId: null,
  topics: []
}
const partition = { partition: 3, offset: 2 ** 53 - 1, leaderEpoch: -1, metadata: '' }

t.test('a commit', t => {
  t.strictSame(through(commit), commit)
  const full = {
    ...commit,
    groupId: 'Grüße €',
    generation: 2 ** 31 - 1,
    memberId: 'm'.repeat(300),
    instanceId: '𝄞',
    topics: [
      { id: 'a' as TopicId, partitions: [partition, { ...partition, partition: 4, metadata: null }] },
      { id: 'b' as TopicId, partitions: [{ ...partition, metadata: 'é'.repeat(500) }] }
    ]
  }
  t.strictSame(through(full), full)
  t.strictSame(through({ ...commit, groupId: '\ud800' }), { ...commit, groupId: '\ufffd' }, 'half a character')
  t.end()
})

t.test('its answer', t => {
  for (const errorCodes of [[], [0], [0, -1, 22]]) {
    t.strictSame(through({ kind: 'offsets-committed', correlation: 9, errorCodes }), {
      kind: 'offsets-committed',
      correlation: 9,
      errorCodes
    })
  }
  t.end()
})

t.test('a heartbeat and its answer', t => {
  const { replyTo, correlation, instanceId } = commit
  const heartbeat = {
    replyTo,
    correlation,
    instanceId,
    kind: 'heartbeat' as const,
    groupId: 'Grüße €',
    memberId: 'm'.repeat(300),
    generation: 2 ** 31 - 1
  }
  t.strictSame(through(heartbeat), heartbeat)
  t.strictSame(through({ ...heartbeat, instanceId: '𝄞' }), { ...heartbeat, instanceId: '𝄞' })
  for (const errorCode of [0, 27, -1]) {
    t.strictSame(through({ kind: 'heartbeat-taken', correlation: 0xfffffffe, errorCode }), {
      kind: 'heartbeat-taken',
      correlation: 0xfffffffe,
      errorCode
    })
  }
  t.end()
})
