/**
 * The binary encoding, in the rings between threads, of the messages that every transaction needs: a join and a marker
 * for each participant, and the request to end it. The other transaction messages are rare, so they use MessagePack.
 */
import type { ActorId, TopicId } from '../../base/ids.ts'
import type { MessageCodec } from '../../runtime/codec.ts'
import { Fields, textBytes } from '../../runtime/fields.ts'
import type {
  EndTransaction,
  JoinTransaction,
  MarkersWritten,
  Participants,
  TransactionDecided,
  TransactionJoined,
  WriteMarkers
} from './messages.ts'

/** count i32 | topics: id | count i32 | partitions i32 ... */
function participantsBytes (topics: Participants): number {
  let bytes = 4
  for (const [id, partitions] of topics) bytes += textBytes(id) + 4 + 4 * partitions.length
  return bytes
}

function putParticipants (fields: Fields, topics: Participants): void {
  fields.putInt32(topics.length)
  for (const [id, partitions] of topics) {
    fields.putText(id)
    putNumbers(fields, partitions)
  }
}

function putNumbers (fields: Fields, numbers: readonly number[]): void {
  fields.putInt32(numbers.length)
  for (const number of numbers) fields.putInt32(number)
}

const readNumbers = (fields: Fields): number[] => fields.list(() => fields.int32())
const readParticipants = (fields: Fields): Participants =>
  fields.list(() => [fields.text() as TopicId, readNumbers(fields)] as const)

/** The prefix of requests: replyTo u32 | correlation u32 | producer f64 | epoch i32 | connection f64 | id */
const producerBytes = ({ transactionalId }: JoinTransaction | EndTransaction): number => 28 + textBytes(transactionalId)

function putProducer (fields: Fields, request: JoinTransaction | EndTransaction): void {
  fields.putInt32(request.replyTo)
  fields.putInt32(request.correlation)
  fields.putFloat64(request.producerId)
  fields.putInt32(request.epoch)
  fields.putFloat64(request.connection)
  fields.putText(request.transactionalId)
}

/** producer prefix | adds i32 | waitMs f64 | participants */
const joinTransaction: MessageCodec<JoinTransaction> = {
  kind: 'join-transaction',
  code: 50,
  size: message => producerBytes(message) + 12 + participantsBytes(message.topics),
  write: (message, memory, offset) => {
    const fields = new Fields(memory, offset)
    putProducer(fields, message)
    fields.putInt32(Number(message.adds))
    fields.putFloat64(message.waitMs)
    putParticipants(fields, message.topics)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'join-transaction',
      replyTo: fields.uint32() as ActorId,
      correlation: fields.uint32(),
      producerId: fields.float64(),
      epoch: fields.int32(),
      connection: fields.float64(),
      transactionalId: fields.text()!,
      adds: fields.int32() === 1,
      waitMs: fields.float64(),
      topics: readParticipants(fields)
    }
  }
}

/** correlation u32 | error code i32 | number f64 | participants */
const transactionJoined: MessageCodec<TransactionJoined> = {
  kind: 'transaction-joined',
  code: 51,
  size: ({ missing }) => 16 + participantsBytes(missing),
  write: ({ correlation, errorCode, number, missing }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(correlation)
    fields.putInt32(errorCode)
    fields.putFloat64(number)
    putParticipants(fields, missing)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'transaction-joined',
      correlation: fields.uint32(),
      errorCode: fields.int32(),
      number: fields.float64(),
      missing: readParticipants(fields)
    }
  }
}

/** producer prefix | isCommit i32 | raisesEpoch i32 */
const endTransaction: MessageCodec<EndTransaction> = {
  kind: 'end-transaction',
  code: 52,
  size: message => producerBytes(message) + 8,
  write: (message, memory, offset) => {
    const fields = new Fields(memory, offset)
    putProducer(fields, message)
    fields.putInt32(Number(message.isCommit))
    fields.putInt32(Number(message.raisesEpoch))
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'end-transaction',
      replyTo: fields.uint32() as ActorId,
      correlation: fields.uint32(),
      producerId: fields.float64(),
      epoch: fields.int32(),
      connection: fields.float64(),
      transactionalId: fields.text()!,
      isCommit: fields.int32() === 1,
      raisesEpoch: fields.int32() === 1
    }
  }
}

/** correlation u32 | error code i32 | producer f64 | epoch i32 */
const transactionDecided: MessageCodec<TransactionDecided> = {
  kind: 'transaction-decided',
  code: 53,
  size: () => 20,
  write: ({ correlation, errorCode, producerId, epoch }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(correlation)
    fields.putInt32(errorCode)
    fields.putFloat64(producerId)
    fields.putInt32(epoch)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'transaction-decided',
      correlation: fields.uint32(),
      errorCode: fields.int32(),
      producerId: fields.float64(),
      epoch: fields.int32()
    }
  }
}

/** replyTo u32 | correlation u32 | count i32 | each: producer f64 | epoch i32 | number f64 | isCommit i32 | term f64 */
const writeMarkers: MessageCodec<WriteMarkers> = {
  kind: 'write-markers',
  code: 54,
  size: ({ markers }) => 12 + 32 * markers.length,
  write: ({ replyTo, correlation, markers }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(replyTo)
    fields.putInt32(correlation)
    fields.putInt32(markers.length)
    for (const { producerId, epoch, number, isCommit, coordinatorTerm } of markers) {
      fields.putFloat64(producerId)
      fields.putInt32(epoch)
      fields.putFloat64(number)
      fields.putInt32(Number(isCommit))
      fields.putFloat64(coordinatorTerm)
    }
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return {
      kind: 'write-markers',
      replyTo: fields.uint32() as ActorId,
      correlation: fields.uint32(),
      markers: fields.list(() => ({
        producerId: fields.float64(),
        epoch: fields.int32(),
        number: fields.float64(),
        isCommit: fields.int32() === 1,
        coordinatorTerm: fields.float64()
      }))
    }
  }
}

/** correlation u32 | count i32 | error codes i32 ... */
const markersWritten: MessageCodec<MarkersWritten> = {
  kind: 'markers-written',
  code: 55,
  size: ({ errorCodes }) => 8 + 4 * errorCodes.length,
  write: ({ correlation, errorCodes }, memory, offset) => {
    const fields = new Fields(memory, offset)
    fields.putInt32(correlation)
    putNumbers(fields, errorCodes)
  },
  read: (memory, offset) => {
    const fields = new Fields(memory, offset)
    return { kind: 'markers-written', correlation: fields.uint32(), errorCodes: readNumbers(fields) }
  }
}

export const transactionCodecs = [
  joinTransaction,
  transactionJoined,
  endTransaction,
  transactionDecided,
  writeMarkers,
  markersWritten
] as unknown as readonly MessageCodec[]
