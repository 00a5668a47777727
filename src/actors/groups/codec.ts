/**
 * The binary encoding of offset commits and heartbeats in the ring buffers between threads. All other group messages
 * are rare or consist mostly of bytes, so they use MessagePack.
 */
import type { ActorId, TopicId } from '../../base/ids.ts'
import type { MessageCodec } from '../../runtime/codec.ts'
import { Fields, textBytes } from '../../runtime/fields.ts'
import type { Heartbeat, HeartbeatTaken, OffsetCommit, OffsetsCommitted } from './messages.ts'

/** The common prefix of both requests: replyTo u32 | correlation u32 | generation i32 | group | member | instance */
type Sender = Omit<Heartbeat, 'kind'>

const senderBytes = ({ groupId, memberId, instanceId }: Sender): number =>
  12 + textBytes(groupId) + textBytes(memberId) + textBytes(instanceId)

function putSender (fields: Fields, { replyTo, correlation, generation, groupId, memberId, instanceId }: Sender): void {
  fields.putInt32(replyTo)
  fields.putInt32(correlation)
  fields.putInt32(generation)
  fields.putText(groupId)
  fields.putText(memberId)
  fields.putText(instanceId)
}

const heartbeat: MessageCodec<Heartbeat> = {
  kind: 'heartbeat',
  code: 22,
  size: senderBytes,
  write: (message, memory, offset) => {
    putSender(new Fields(memory, offset), message)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'heartbeat',
      replyTo: fields.uint32() as ActorId,
      correlation: fields.uint32(),
      generation: fields.int32(),
      groupId: fields.text()!,
      memberId: fields.text()!,
      instanceId: fields.text()
    }
  }
}

/** correlation u32 | error code i32 */
const heartbeatTaken: MessageCodec<HeartbeatTaken> = {
  kind: 'heartbeat-taken',
  code: 23,
  size: () => 8,
  write: ({ correlation, errorCode }, { view }, offset) => {
    view.setUint32(offset, correlation, true)
    view.setInt32(offset + 4, errorCode, true)
  },
  read: ({ view }, offset) => ({
    kind: 'heartbeat-taken',
    correlation: view.getUint32(offset, true),
    errorCode: view.getInt32(offset + 4, true)
  })
}

/** sender prefix | topics: id | partitions: index i32 | offset f64 | leader epoch i32 | metadata */
const offsetCommit: MessageCodec<OffsetCommit> = {
  kind: 'offset-commit',
  code: 20,
  size: message => {
    let bytes = senderBytes(message) + 4
    for (const { id, partitions } of message.topics) {
      bytes += textBytes(id) + 4
      for (const { metadata } of partitions) bytes += 16 + textBytes(metadata)
    }
    return bytes
  },
  write: (message, memory, offset) => {
    const fields = new Fields(memory, offset)
    putSender(fields, message)
    fields.putInt32(message.topics.length)
    for (const { id, partitions } of message.topics) {
      fields.putText(id)
      fields.putInt32(partitions.length)
      for (const { partition, offset, leaderEpoch, metadata } of partitions) {
        fields.putInt32(partition)
        fields.putFloat64(offset)
        fields.putInt32(leaderEpoch)
        fields.putText(metadata)
      }
    }
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'offset-commit',
      replyTo: fields.uint32() as ActorId,
      correlation: fields.uint32(),
      generation: fields.int32(),
      groupId: fields.text()!,
      memberId: fields.text()!,
      instanceId: fields.text(),
      topics: fields.list(() => ({
        id: fields.text() as TopicId,
        partitions: fields.list(() => ({
          partition: fields.int32(),
          offset: fields.float64(),
          leaderEpoch: fields.int32(),
          metadata: fields.text()
        }))
      }))
    }
  }
}

/** correlation u32 | error codes i32 … */
const offsetsCommitted: MessageCodec<OffsetsCommitted> = {
  kind: 'offsets-committed',
  code: 21,
  size: ({ errorCodes }) => 8 + 4 * errorCodes.length,
  write: ({ correlation, errorCodes }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(correlation)
    fields.putInt32(errorCodes.length)
    for (const errorCode of errorCodes) fields.putInt32(errorCode)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return { kind: 'offsets-committed', correlation: fields.uint32(), errorCodes: fields.list(() => fields.int32()) }
  }
}

export const groupCodecs = [
  offsetCommit,
  offsetsCommitted,
  heartbeat,
  heartbeatTaken
] as unknown as readonly MessageCodec[]
