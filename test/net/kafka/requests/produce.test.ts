/** Transactional Produce: the transaction passed to the partition, and the errors that older producers get. */
import t from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { produce } from '../../../../src/protocol/apis/produce.ts'
import { batchOf } from '../../../broker/requests.ts'
import { type AnyMessage, NetworkKit, topic, topicId } from '../../network-kit.ts'

const { CONCURRENT_TRANSACTIONS, INVALID_TXN_STATE, NOT_ENOUGH_REPLICAS, TRANSACTION_ABORTABLE } = ErrorCode

t.test('batches of a producer with a transactional id', async t => {
  const appends: AnyMessage[] = []
  let errorCode: ErrorCode = TRANSACTION_ABORTABLE
  const kit = await NetworkKit.open(t, {
    react: (message, out) => {
      appends.push(message)
      out.tell(
        message.replyTo,
        {
          kind: 'appended',
          correlation: message.correlation,
          errorCode,
          baseOffset: -1,
          logAppendTimeMs: -1,
          logStartOffset: -1
        } as Message
      )
    }
  })
  const client = await kit.connect(t)
  const append = async (version: number, transactionalId: string | null): Promise<number> => {
    const named = version >= 13 ? { topicId } : { name: topic }
    const { topics } = await client.call(produce, version, {
      transactionalId,
      acks: -1,
      timeoutMs: 1000,
      topics: [{ ...named, partitions: [{ index: 0, records: batchOf(['x']) }] }]
    })
    return topics[0]!.partitions[0]!.errorCode
  }
  t.same(
    [
      await append(10, 'a'),
      await append(11, 'a'),
      await append(12, 'a'),
      await append(13, 'a'),
      await append(13, null)
    ],
    [INVALID_TXN_STATE, ...Array<number>(4).fill(TRANSACTION_ABORTABLE)]
  )
  const id = 'a'
  t.same(
    appends.map(({ transaction }) => transaction),
    [{ id, adds: false }, { id, adds: false }, { id, adds: true }, { id, adds: true }, undefined]
  )
  errorCode = CONCURRENT_TRANSACTIONS
  t.same([await append(11, 'a'), await append(12, 'a')], [NOT_ENOUGH_REPLICAS, CONCURRENT_TRANSACTIONS])
  errorCode = TRANSACTION_ABORTABLE
  client.clientId = 'app-StreamThread-1-producer'
  t.same(
    [await append(10, 'a'), await append(13, 'a')],
    Array(2).fill(ErrorCode.INVALID_PRODUCER_EPOCH),
    'Kafka Streams recovers only if it is fenced'
  )
})
