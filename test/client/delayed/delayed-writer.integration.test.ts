/** Tests the retries and sequence numbers of the delayed producer when responses are lost or unusual. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { openClient } from '../../../src/client/open-client.ts'
import { RingMQ } from '../../../src/index.ts'
import { baseSequenceOf, producerIdOf } from '../../../src/protocol/record/record-batch.ts'
import { leaderResponse, serveApis, topicId, valuesOf } from '../kit.ts'

interface Sent {
  readonly producer: number
  readonly sequence: number
  readonly values: readonly string[]
}
type Response = { errorCode: number, errorMessage?: string, badRecord?: number }

/** Starts a fake broker that leads all partitions and responds to each batch as the test specifies. */
async function open (
  t: Test,
  respond: (sent: Sent, count: number) => Response,
  timeoutMs = 60_000
): Promise<{ client: RingMQ, sent: Sent[] }> {
  const sent: Sent[] = []
  let offset = 0
  let producers = 0
  const address = await serveApis(t, (api, request) => {
    const known = leaderResponse(api, address, () => ++producers)
    if (known !== undefined) return known
    const { records } = request.topics[0].partitions[0]
    const values = valuesOf(records)
    const batch = { producer: producerIdOf(records, 0), sequence: baseSequenceOf(records, 0), values }
    const said = respond(batch, sent.push(batch))
    const baseOffset = said.errorCode === 0 ? offset : -1
    if (said.errorCode === 0) offset += values.length
    return { topics: [{ topicId, partitions: [{ index: 0, errorMessage: null, baseOffset, ...said }] }] }
  })
  const client = new RingMQ({ brokers: [`${address.host}:${address.port}`], timeout: timeoutMs })
  t.teardown(async () => await client.close())
  return { client, sent }
}

t.test('a broker that has no delayed messages is named, at once', async t => {
  const address = await serveApis(
    t,
    api =>
      leaderResponse(api, address, () => 1) ??
        (api === 'apiVersions' ? { errorCode: 0, apiKeys: [] } : 'end'),
    { scriptsVersions: true }
  )
  const client = new RingMQ({ brokers: [`${address.host}:${address.port}`], timeout: 60_000 })
  const expected = {
    code: 'UNSUPPORTED_VERSION',
    message: `${address.host}:${address.port} has no delayed messages: it is not RingMQ`,
    canRetry: false
  }
  await t.rejects(client.delayedProducer().produceDelayed({ topic: 'orders', value: '' }, 1), expected)
  await t.rejects(client.delayedProducer().query('01234567-0-1'), expected)
  await client.close()
})

t.test('messages without a key go round the partitions that have a leader', async t => {
  const used: number[] = []
  const address = await serveApis(t, (api, request) => {
    if (api === 'delayedProduce') used.push(request.topics[0].partitions[0].index)
    const response = leaderResponse(api, address, () => 1) as any
    if (api === 'metadata') {
      response.topics[0].partitions = [0, 1, 2, 3].map(index => ({
        ...response.topics[0].partitions[0],
        index,
        leaderId: index === 1 ? -1 : 1
      }))
    }
    return response ??
      { topics: [{ topicId, partitions: [{ index: 0, errorCode: 0, errorMessage: null, baseOffset: 5 }] }] }
  })
  const client = new RingMQ({ brokers: [`${address.host}:${address.port}`] })
  for (let i = 0; i < 20; i++) await client.delayedProducer().produceDelayed({ topic: 'orders', value: '' }, 1)
  t.same([...new Set(used)].sort(), [0, 2, 3])
  await client.close()
})

t.test('a message that cannot be cancelled at this moment is asked for again; others are answered at once', async t => {
  const requested: number[][] = []
  const address = await serveApis(t, (api, request) => {
    const known = leaderResponse(api, address, () => 1)
    if (known !== undefined) return known
    const { messages } = request.topics[0].partitions[0]
    requested.push(messages.map(({ offset }: { offset: number }) => offset))
    const responses = messages.map(({ offset }: { offset: number }) => ({
      offset,
      errorCode: offset === 2 && requested.length < 3 ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.NONE,
      state: PendingStatus.cancelled
    }))
    return { topics: [{ topicId, partitions: [{ index: 0, errorCode: 0, messages: responses }] }] }
  })
  const client = new RingMQ({ brokers: [`${address.host}:${address.port}`] })
  t.match(
    await Promise.all([1, 2, 3].map(async offset => await client.delayedProducer().cancel(idOf(offset)))),
    [1, 2, 3].map(offset => ({ id: idOf(offset), state: 'cancelled' }))
  )
  t.same(requested, [[1, 2, 3], [2], [2]])
  await client.close()
})

t.test('a leader that hangs is left for the next one', async t => {
  const brokers: Array<{ nodeId: number, host: string, port: number }> = []
  let leader = 0
  let hangs = false
  const serve = async (nodeId: number): Promise<void> => {
    brokers.push({
      nodeId,
      ...await serveApis(t, async api => {
        if (api === 'delayedProduce' && nodeId === 0) {
          hangs = true
          leader = 1
        }
        if (hangs && nodeId === 0) return await new Promise(() => {})
        const response = leaderResponse(api, brokers[0]!, () => 1) as any
        if (api === 'metadata') {
          return {
            brokers,
            topics: [{ ...response.topics[0], partitions: [{ ...response.topics[0].partitions[0], leaderId: leader }] }]
          }
        }
        return response ??
          { topics: [{ topicId, partitions: [{ index: 0, errorCode: 0, errorMessage: null, baseOffset: 5 }] }] }
      })
    })
  }
  await serve(0)
  await serve(1)
  const { delayed: { writer }, router } = openClient({ brokers, timeoutMs: 60_000, responseTimeoutMs: 300 })
  t.same(await writer.put({ topic: 'orders', value: '' }, { header: 'ringmq-delay-ms', value: 1 }), {
    id: idOf(5)
  })
  router.cluster.close()
})

const stored = { errorCode: ErrorCode.NONE }
const idOf = (offset: number): string => `01234567-0-${offset}`

t.test('a batch is numbered behind the one before; a refused one takes no numbers', async t => {
  const { client, sent } = await open(
    t,
    (_sent, count) => count === 2 ? { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: 'full' } : stored
  )
  const put = async (value: string): Promise<string> =>
    (await client.delayedProducer().produceDelayed({ topic: 'orders', value }, 1)).id
  t.same(await Promise.all([put('a'), put('b')]), [idOf(0), idOf(1)])
  await t.rejects(put('c'), { code: 'POLICY_VIOLATION', message: 'full', canRetry: false })
  t.equal(await put('d'), idOf(2))
  t.same(sent, [
    { producer: 1, sequence: 0, values: ['a', 'b'] },
    { producer: 1, sequence: 2, values: ['c'] },
    { producer: 1, sequence: 2, values: ['d'] }
  ])
})

t.test('one bad message fails alone', async t => {
  const { client, sent } = await open(t, ({ values }) => {
    const badRecord = values.findIndex(value => value.startsWith('bad'))
    return badRecord < 0
      ? stored
      : { errorCode: ErrorCode.INVALID_RECORD, errorMessage: `no ${values[badRecord]}`, badRecord }
  })
  const results = await Promise.allSettled(
    ['a', 'bad 1', 'b', 'bad 2', 'c'].map(async value =>
      (await client.delayedProducer().produceDelayed({ topic: 'orders', value }, 1)).id
    )
  )
  t.match(results, [
    { value: idOf(0) },
    { reason: { code: 'INVALID_RECORD', message: 'no bad 1' } },
    { value: idOf(1) },
    { reason: { message: 'no bad 2' } },
    { value: idOf(2) }
  ])
  t.same(sent.map(({ values }) => values.length), [5, 4, 3])
})

t.test('a partition that has forgotten the producer gets the batch under a new one, once', async t => {
  const { client, sent } = await open(
    t,
    (_sent, count) => [2, 4, 5].includes(count) ? { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER } : stored
  )
  const put = async (value: string): Promise<string> =>
    (await client.delayedProducer().produceDelayed({ topic: 'orders', value }, 1)).id
  await put('a')
  t.equal(await put('b'), idOf(1))
  await t.rejects(put('c'), { code: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
  t.equal(await put('d'), idOf(2))
  t.same(sent.map(({ producer, sequence, values }) => [producer, sequence, ...values]), [
    [1, 0, 'a'],
    [1, 1, 'b'],
    [2, 0, 'b'],
    [2, 1, 'c'],
    [3, 0, 'c'],
    [4, 0, 'd']
  ])
})

t.test('a leader that moves gets the same batch again; without any answer nobody knows, and the next batch begins anew', async t => {
  const { client, sent } = await open(t, (_sent, count) => ({
    errorCode: count === 1 || (count > 2 && sent[count - 1]!.values[0] === 'b')
      ? ErrorCode.NOT_LEADER_OR_FOLLOWER
      : ErrorCode.NONE
  }), 2000)
  const put = async (value: string): Promise<string> =>
    (await client.delayedProducer().produceDelayed({ topic: 'orders', value }, 1)).id
  t.equal(await put('a'), idOf(0))
  t.same(sent[0], sent[1])
  await t.rejects(put('b'), { code: 'NOT_LEADER_OR_FOLLOWER', canRetry: true })
  t.ok(sent.slice(2).every(batch => batch.producer === 1 && batch.sequence === 1))
  t.equal(await put('c'), idOf(1))
  t.match(sent.at(-1), { producer: 2, sequence: 0 })
})

t.test('a batch that is rejected on a retry may be stored, so the next one does not reuse its numbers', async t => {
  const errorCodes = [ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.MESSAGE_TOO_LARGE]
  const { client, sent } = await open(t, (_sent, count) => ({ errorCode: errorCodes[count - 1] ?? ErrorCode.NONE }))
  const put = async (value: string) => await client.delayedProducer().produceDelayed({ topic: 'orders', value }, 1)
  await t.rejects(put('a'), { code: 'MESSAGE_TOO_LARGE' })
  await t.rejects(put('b'), { code: 'MESSAGE_TOO_LARGE' })
  await put('c')
  t.same(sent.map(({ producer, sequence, values }) => [producer, sequence, ...values]), [
    [1, 0, 'a'],
    [1, 0, 'b'],
    [1, 0, 'b'],
    [2, 0, 'c']
  ])
})

for (const producer of ['producer', 'delayedProducer'] as const) {
  t.test(`${producer}.send reports an unknown outcome only if an attempt may have stored the message`, async t => {
    const errorCodes = [ErrorCode.REQUEST_TIMED_OUT, ErrorCode.POLICY_VIOLATION, ErrorCode.POLICY_VIOLATION]
    const { client } = await open(t, (_sent, count) => ({ errorCode: errorCodes[count - 1] ?? ErrorCode.NONE }))
    const send = async () => await client[producer]().send({ topic: 'orders', value: 'a', delay: '1m' })
    await t.rejects(send(), { code: 'OUTCOME_UNKNOWN', canRetry: false, cause: { code: 'POLICY_VIOLATION' } })
    await t.rejects(send(), { code: 'POLICY_VIOLATION' })
    t.match(await send(), { id: idOf(0) })
  })
}

t.test('after an unknown error the batch may be stored, so the next one does not reuse its number', async t => {
  const { client, sent } = await open(t, (_sent, count) => ({
    errorCode: count === 1 ? ErrorCode.UNKNOWN_SERVER_ERROR : ErrorCode.NONE
  }))
  const send = async (value: string) => await client.producer().send({ topic: 'orders', value, delay: '1m' })
  await t.rejects(send('a'), { code: 'OUTCOME_UNKNOWN' })
  await send('b')
  t.same(sent.map(({ producer }) => producer), [1, 2])
})
