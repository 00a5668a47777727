/**
 * Handles WriteTxnMarkers, with which `kafka-transactions.sh abort` aborts hanging transactions. Only clients send it,
 * because RingMQ's coordinators end transactions through internal messages. Before aborting, the partition's leader
 * checks that no coordinator still knows the transaction.
 */
import { noActor } from '../../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { writeTxnMarkers } from '../../../../protocol/apis/write-txn-markers.ts'
import { noPartition, openPartition } from '../../../gateway/metadata-cache.ts'
import type { Handler } from '../../request-context.ts'
import { type Addressed, askSeveral } from '../ask-several.ts'
import { undeliverableCode } from '../undeliverable.ts'

const deadlineMs = 30_000

export const handleWriteTxnMarkers: Handler<'writeTxnMarkers'> = (exchange, { markers }, context) => {
  const requests: Array<Addressed<'abort-transaction'>> = []
  /** The partition results in the response. `requested[i]` gets the error code from the reply to `requests[i]`. */
  const requested: Array<{ errorCode: number }> = []
  const results = markers.map(
    ({ producerId, producerEpoch: epoch, committed, coordinatorEpoch: coordinatorTerm, topics }) => {
      const entryOf = (name: string, index: number): { readonly index: number, errorCode: number } => {
        const image = context.metadata.byName(name)
        const partition = openPartition(image, index)
        const entry = { index, errorCode: ErrorCode.NONE as number }
        // Only coordinators may commit a transaction.
        if (committed) entry.errorCode = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        else if (partition === undefined) entry.errorCode = noPartition(image, false)
        else if (partition.actor === noActor) entry.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
        else {
          requested.push(entry)
          requests.push({
            target: partition.actor,
            body: { kind: 'abort-transaction', producerId, epoch, coordinatorTerm }
          })
        }
        return entry
      }
      return {
        producerId,
        topics: topics.map(({ name, partitionIndexes }) => ({
          name,
          partitions: partitionIndexes.map(index => entryOf(name, index))
        }))
      }
    }
  )
  askSeveral(exchange, context, requests, deadlineMs, (replies): ResponseOf<typeof writeTxnMarkers> => {
    for (const [i, reply] of replies.entries()) {
      requested[i]!.errorCode = reply.kind === 'undeliverable'
        ? undeliverableCode(reply)
        : reply.errorCode
    }
    return { markers: results }
  })
  return true
}
