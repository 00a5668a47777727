/**
 * Newer producers name no partitions: the first batch makes a partition part of the transaction, and each transaction
 * has an epoch of its own.
 */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { describeProducers } from '../../src/protocol/apis/describe-producers.ts'
import { endTxn } from '../../src/protocol/apis/end-txn.ts'
import { findCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import { initProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { produce } from '../../src/protocol/apis/produce.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient } from './kit.ts'
import { batchOf, createTopic, fetchFrom, partitionsOf, recordsIn } from './requests.ts'

const { INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, NONE } = ErrorCode
const transactionalId = 'orders'

interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
}

t.test('a transaction begins with a batch, and the next one right behind its end', async t => {
  const broker = await openBroker(t, { threads: 2 })
  const client = await openClient(t, broker)
  await createTopic(client, 'a', 3)
  let identity: Identity = { producerId: -1, producerEpoch: -1 }
  await until(async () => {
    const { coordinators } = await client.call(findCoordinator, 4, { keyType: 1, coordinatorKeys: [transactionalId] })
    return coordinators[0]!.errorCode === NONE
  })
  await until(async () => {
    const { errorCode, producerId, producerEpoch } = await client.call(initProducerId, 5, {
      transactionalId,
      transactionTimeoutMs: 60_000
    })
    identity = { producerId, producerEpoch }
    return errorCode === NONE
  })
  const write = async (
    index: number,
    value: string,
    baseSequence: number,
    { version = 12, ...writer }: Partial<Identity> & { readonly version?: number } = {}
  ): Promise<number> => {
    const records = batchOf([value], { attributes: 0x10, baseSequence, ...identity, ...writer })
    const { topics } = await client.call(produce, version, {
      transactionalId,
      acks: -1,
      timeoutMs: 10_000,
      topics: [{ name: 'a', partitions: [{ index, records }] }]
    })
    return topics[0]!.partitions[0]!.errorCode
  }
  const end = async (committed: boolean, writer = identity): Promise<Identity & { readonly errorCode: number }> =>
    await client.call(endTxn, 5, { transactionalId, committed, ...writer })

  const openFrom = async (): Promise<number> => {
    const { topics } = await client.call(describeProducers, 0, { topics: [{ name: 'a', partitionIndexes: [1] }] })
    return topics[0]!.partitions[0]!.activeProducers.find(({ producerId }) => producerId === identity.producerId)
      ?.currentTxnStartOffset ?? -1
  }

  const first = identity
  for (const committed of [true, false, true]) {
    const before = identity
    for (const index of [0, 1]) {
      for (const sequence of [0, 1]) {
        t.equal(await write(index, `${before.producerEpoch - first.producerEpoch}.${sequence}`, sequence), NONE)
      }
    }
    t.ok(await openFrom() >= 0)
    const { errorCode, producerId, producerEpoch } = await end(committed)
    t.same([errorCode, producerId, producerEpoch], [NONE, before.producerId, before.producerEpoch + 1])
    t.match(
      await end(committed, before),
      { errorCode: NONE, producerId, producerEpoch },
      'asked again, as when the answer was lost'
    )
    identity = { producerId, producerEpoch }
  }
  await until(async () => await openFrom() === -1)
  t.equal(await write(0, 'late', 2, first), INVALID_PRODUCER_EPOCH)
  t.equal(await write(2, 'late, where nothing is known of it', 0, first), INVALID_PRODUCER_EPOCH)
  t.equal(
    await write(2, 'of an older client, which has to name the partition first', 0, { version: 10 }),
    INVALID_TXN_STATE
  )

  for (const index of [0, 1]) {
    const read = async (): Promise<string[]> => {
      const values: string[] = []
      for (let offset = 0;;) {
        const fetched = partitionsOf(
          await fetchFrom(client, [{ topic: 'a', partition: index, offset }], { isolationLevel: 1 })
        ).get(`a/${index}`)!
        const records = recordsIn(fetched.records).filter(record => record.offset >= offset)
        if (records.length === 0) return values
        values.push(...records.map(({ value }) => value).filter(value => /^\d\.\d$/.test(value)))
        offset = records.at(-1)!.offset + 1
      }
    }
    await until(async () => (await read()).length >= 4)
    t.same(await read(), ['0.0', '0.1', '2.0', '2.1'])
  }
})
