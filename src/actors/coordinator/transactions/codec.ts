/**
 * The binary encoding, for the ring buffers between threads, of the messages that every transaction needs: to add a
 * partition, to end the transaction, and to write markers. The other messages are rare, so they use MessagePack.
 */
import {
  codec,
  flag,
  float64,
  int32,
  list,
  pair,
  reply,
  request,
  struct,
  text,
  uint32
} from '../../../runtime/declared-codec.ts'
import type {
  EndTransaction,
  JoinTransaction,
  MarkersWritten,
  TransactionDecided,
  TransactionJoined,
  WriteMarkers
} from './messages.ts'

const identity = { producerId: float64, epoch: int32 }
const fromProducer = { ...request, ...identity, connection: float64, transactionalId: text }
const participants = list(pair(text, list(int32)))
const marker = struct<WriteMarkers['markers'][number]>({
  ...identity,
  number: float64,
  isCommit: flag,
  coordinatorTerm: float64
})

export const transactionCodecs = [
  codec<JoinTransaction>('join-transaction', 50, {
    ...fromProducer,
    adds: flag,
    waitMs: float64,
    topics: participants
  }),
  codec<TransactionJoined>('transaction-joined', 51, { ...reply, number: float64, missing: participants }),
  codec<EndTransaction>('end-transaction', 52, { ...fromProducer, isCommit: flag, raisesEpoch: flag }),
  codec<TransactionDecided>('transaction-decided', 53, { ...reply, ...identity }),
  codec<WriteMarkers>('write-markers', 54, { ...request, markers: list(marker) }),
  codec<MarkersWritten>('markers-written', 55, { correlation: uint32, errorCodes: list(int32) })
]
