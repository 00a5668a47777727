/** Tests sequence numbers and retries against a faithful model of a partition behind an unreliable connection. */
import t, { type Test } from 'tap'
import { ProducerState } from '../../../src/actors/partition/writing/producer-state.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { type ProducerOptions, RingMQ } from '../../../src/index.ts'
import {
  baseSequenceOf,
  lastOffsetDeltaOf,
  producerEpochOf,
  producerIdOf
} from '../../../src/protocol/record/record-batch.ts'
import { testSeeds } from '../../support/seeds.ts'
import { leaderResponse, serveApis, valuesOf } from '../kit.ts'

/** A fault that hits a request either before the batch is examined or after it is stored. */
type Fault = 'lost' | 'refused' | 'unanswered' | 'deposed' | undefined

/** The only partition of a topic. */
class Partition {
  readonly values: string[] = []
  producers = new ProducerState()
  readonly epochs = new Set<number>()
  batches = 0
  /** The maximum number of messages in one batch. */
  messagesMax = Infinity
  /** It says which message is at fault. */
  namesBad = true
  /** Whether the response names every bad message, as for missing keys, instead of the first. */
  namesAll = false

  /** Stores a batch unless it is there, as the broker does. */
  append (
    records: Uint8Array
  ): { errorCode: number, baseOffset: number, recordErrors?: Array<{ batchIndex: number, message: string }> } {
    const [id, epoch, sequence, delta] = [
      producerIdOf(records, 0),
      producerEpochOf(records, 0),
      baseSequenceOf(records, 0),
      lastOffsetDeltaOf(records, 0)
    ]
    const check = id < 0 ? { kind: 'next' as const } : this.producers.check(id, epoch, sequence, delta)
    if (check.kind === 'duplicate') return { errorCode: ErrorCode.NONE, baseOffset: check.baseOffset }
    if (check.kind === 'old-epoch') return { errorCode: ErrorCode.INVALID_PRODUCER_EPOCH, baseOffset: -1 }
    if (check.kind === 'out-of-order') return { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, baseOffset: -1 }
    const values = valuesOf(records)
    if (values.length > this.messagesMax) return { errorCode: ErrorCode.MESSAGE_TOO_LARGE, baseOffset: -1 }
    const bad = values.flatMap((value, batchIndex) =>
      value.startsWith('bad') ? [{ batchIndex, message: `no ${value}` }] : []
    )
    if (bad.length > 0) {
      return {
        errorCode: ErrorCode.INVALID_RECORD,
        baseOffset: -1,
        recordErrors: this.namesBad ? bad.slice(0, this.namesAll ? Infinity : 1) : []
      }
    }
    const baseOffset = this.values.length
    if (id >= 0) this.producers.update(id, epoch, sequence, baseOffset, delta, 0)
    this.values.push(...values)
    this.epochs.add(epoch)
    return { errorCode: ErrorCode.NONE, baseOffset }
  }
}

/** @param fault  asked for each batch, by how many came before */
async function open (
  t: Test,
  fault: (count: number) => Fault,
  options: ProducerOptions = {},
  timeoutMs = 30_000
): Promise<{ partition: Partition, client: RingMQ, send: (value: string) => Promise<number> }> {
  const partition = new Partition()
  let producers = 0
  const address = await serveApis(t, (api, request) => {
    const known = leaderResponse(api, address, () => ++producers)
    if (known !== undefined) return known
    const failure = fault(partition.batches++)
    if (failure === 'lost') return 'end'
    const respond = (result: object): object => ({
      topics: [{ name: 'orders', partitions: [{ index: 0, errorMessage: null, ...result }] }]
    })
    const deposed = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, baseOffset: -1 }
    if (failure === 'refused') return respond(deposed)
    const result = partition.append(request.topics[0].partitions[0].records)
    return failure === 'unanswered' ? 'end' : respond(failure === 'deposed' ? deposed : result)
  })
  const client = new RingMQ({ brokers: `${address.host}:${address.port}`, timeout: timeoutMs })
  t.teardown(async () => await client.close())
  const producer = client.producer(options)
  return { partition, client, send: async value => (await producer.send({ topic: 'orders', value })).offset }
}

/** Each batch holds only a few messages, so several batches are in flight. */
const small = { batchBytes: 200 }
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `m${i}`)

t.test('whatever fails, each message is stored once and in order, and bad ones are not', async t => {
  for (const seed of testSeeds(8)) {
    const random = seededRandom(seed)
    const faults: Fault[] = ['lost', 'refused', 'unanswered', 'deposed']
    const { partition, send } = await open(
      t,
      () => random.next() < 0.2 ? faults[Math.floor(random.next() * faults.length)] : undefined,
      small
    )
    const badShare = seed % 2 === 0 ? 0.05 : 0
    const values = names(100).map(name => random.next() < badShare ? `bad ${name}` : name)
    const results = await Promise.allSettled(values.map(send))
    const isStored = (_value: string, i: number): boolean => results[i]!.status === 'fulfilled'
    const isUnknown = (_value: string, i: number): boolean =>
      results[i]!.status === 'rejected' && (results[i] as PromiseRejectedResult).reason.code === 'OUTCOME_UNKNOWN'
    const unknown = new Set(values.filter(isUnknown))
    t.same(partition.values.filter(value => !unknown.has(value)), values.filter(isStored), `seed ${seed}`)
    t.equal(new Set(partition.values).size, partition.values.length, 'none is there twice')
    t.same(
      values.filter(isStored).map(value => partition.values.indexOf(value)),
      results.filter(({ status }) => status === 'fulfilled').map(result =>
        (result as PromiseFulfilledResult<number>).value
      )
    )
    if (badShare === 0) t.equal(partition.values.length, values.length)
    else t.notOk(partition.values.some(value => value.startsWith('bad')))
  }
})

t.test('several batches are under way, and partly full ones wait for them', async t => {
  const { partition, send } = await open(t, () => undefined, small)
  await send('first')
  await Promise.all(names(100).map(send))
  t.ok(partition.batches > 5)
  t.ok(partition.batches < 50)
})

t.test('a bad message fails alone, and the others keep their order', async t => {
  const { partition, send } = await open(t, () => undefined, small)
  const values = names(60).map((name, i) => i % 25 === 20 ? `bad ${name}` : name)
  const results = await Promise.allSettled(values.map(send))
  t.same(partition.values, values.filter(value => !value.startsWith('bad')))
  t.match(results[20], { reason: { code: 'INVALID_RECORD', canRetry: false } })
  t.same(results.filter(({ status }) => status === 'rejected').length, 2)
  for (const [i, result] of results.entries()) {
    if (result.status === 'fulfilled') t.equal(partition.values[result.value], values[i])
  }
  t.same([...partition.epochs], [0], 'nothing was in doubt')
})

t.test('a flush waits for the parts of a batch that was split', async t => {
  const { partition, client, send } = await open(t, () => undefined)
  await send('first')
  const sends = Promise.allSettled(['a', 'bad', 'b', 'c'].map(send))
  await client.producer().flush()
  t.same(partition.values, ['first', 'a', 'b', 'c'])
  await sends
})

t.test('if the broker does not say which one is bad, its batch fails', async t => {
  const { partition, send } = await open(t, () => undefined, small)
  partition.namesBad = false
  const values = names(60).map((name, i) => i === 20 ? 'bad' : name)
  const results = await Promise.allSettled(values.map(send))
  t.same(partition.values, values.filter((_, i) => results[i]!.status === 'fulfilled'))
  t.ok(partition.values.length > 40)
})

t.test('a batch that has become too large for its topic is split', async t => {
  const { partition, send } = await open(t, () => undefined)
  partition.messagesMax = 7
  t.same(await Promise.all(names(100).map(send)), names(100).map((_, i) => i))
  t.same(partition.values, names(100))
})

t.test('a partition that has forgotten the producer gets the batch in the next epoch', async t => {
  const { partition, send } = await open(t, () => undefined)
  await send('a')
  partition.producers = new ProducerState()
  t.equal(await send('b'), 1)
  t.equal(await send('c'), 2)
  t.same(partition.values, ['a', 'b', 'c'])
  t.same([...partition.epochs], [0, 1])
})

t.test('after a timeout the outcome is unknown, and later batches are still sent', async t => {
  let isSilent = true
  const { partition, send } = await open(t, () => isSilent ? 'unanswered' : undefined, {}, 500)
  await t.rejects(send('a'), {
    code: 'OUTCOME_UNKNOWN',
    canRetry: false,
    message: /^partition 0 of topic orders did not confirm/,
    cause: { code: 'ENDED' }
  })
  isSilent = false
  t.equal(await send('b'), 1)
  t.same(partition.values, ['a', 'b'])
  t.same([...partition.epochs], [0, 1], 'what still came late would be refused')
})

t.test('an answer that does not say what became of the batch leaves it open', async t => {
  for (const topics of [
    [],
    [{ name: 'orders', partitions: [{ index: 0, errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, baseOffset: -1 }] }]
  ]) {
    const address = await serveApis(t, api => leaderResponse(api, address, () => 1) ?? { topics })
    const client = new RingMQ({ brokers: `${address.host}:${address.port}` })
    await t.rejects(client.producer().send({ topic: 'orders', value: 'a' }), {
      code: 'OUTCOME_UNKNOWN',
      cause: { code: 'UNKNOWN_SERVER_ERROR' }
    })
    await client.close()
  }
})

t.test('without numbers nothing is sent again that may be stored', async t => {
  let isLost = true
  const { partition, send } = await open(t, () => isLost ? 'unanswered' : undefined, { acks: 'leader' })
  await t.rejects(send('a'), { code: 'OUTCOME_UNKNOWN' })
  isLost = false
  t.equal(await send('b'), 1)
  t.same(partition.values, ['a', 'b'])
})

t.test('a run of bad messages that the broker names together fails without a request for each', async t => {
  const { partition, send } = await open(t, () => undefined)
  partition.namesAll = true
  const values = ['first', ...Array.from({ length: 254 }, (_, i) => `bad ${i}`), 'last']
  const results = await Promise.allSettled(values.map(send))
  t.equal(results.filter(({ status }) => status === 'rejected').length, 254)
  t.same(partition.values, ['first', 'last'])
  t.ok(partition.batches < 200, `${partition.batches} batches were sent`)
})
