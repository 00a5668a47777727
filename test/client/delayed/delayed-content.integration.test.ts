/** Queries return the key, value and headers of pending messages, in responses of a bounded size. */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { TransactionState } from '../../../src/index.ts'
import { delayedQuery } from '../../../src/protocol/apis/delayed-query.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { numbers, openNumbers } from '../consumer-kit.ts'

const dataDir = await temporaryFolder(t)
const { client, raw } = await openNumbers(t, 2, { threads: 2, dataDir })
const delayed = client.delayedProducer()
const topic = 'numbers'

t.test('a message shows its content until it has ended', async t => {
  const message = { topic, key: 'k', value: null, headers: { h: ['1', '2'] } }
  const { id } = await delayed.produceDelayedAfter(message, '1h', { delayName: 'a', hold: '1h' })
  const [one, two] = [Buffer.from('1'), Buffer.from('2')]
  for (const found of await Promise.all([id, id, { topic, delayName: 'a' }].map(name => delayed.queryNamed(name)))) {
    const { key, value, headers, repeatedHeaders } = found
    t.strictSame([key, value, headers, repeatedHeaders], [Buffer.from('k'), null, { h: two }, { h: [one, two] }])
  }
  t.notOk('key' in await delayed.query(id, { content: false }))
  const next = await delayed.produceDelayedAfter({ topic, value: 'new' }, '1h', { delayName: 'a', replace: true })
  t.equal(String((await delayed.query(next.id)).value), 'new')
  const { state, key, contentError } = await delayed.query(id)
  t.strictSame([state, key, contentError], ['replaced', undefined, undefined])
})

t.test('half messages and compressed messages', async t => {
  const undecided = () => TransactionState.Unknown
  const listener = { executeLocalTransaction: undecided, checkLocalTransaction: undecided }
  const { messageId } = await client.transactionProducer({ group: 'shop', topics: [topic], listener })
    .sendTransactional({ topic, value: 'half' })
  t.equal(String((await delayed.query(messageId)).value), 'half')

  await client.admin().createTopic({ name: 'packed', config: { 'compression.type': 'zstd' } })
  const values = numbers(300).map(number => number.repeat(100))
  const sent = await Promise.all(values.map(value => delayed.produceDelayedAfter({ topic: 'packed', value }, '1h')))
  t.same(await Promise.all(sent.map(async ({ id }) => String((await delayed.query(id)).value))), values)
})

t.test('a response is bounded, and the client asks again for the rest', async t => {
  await client.admin().createTopic({ name: 'large', partitions: 2, config: { 'max.message.bytes': '4000000' } })
  const values = [3e6, 3e6, 4e5, 4e5, 4e5, 4e5].map((bytes, i) => Buffer.alloc(bytes, i))
  const sent = await Promise.all(
    values.map((value, i) => delayed.produceDelayedAfter({ topic: 'large', partition: i % 2, value }, '1h'))
  )
  const found = await Promise.all(sent.map(({ id }) => delayed.query(id)))
  t.ok(found.every(({ value }, i) => value?.equals(values[i]!)))

  const messages = Array.from({ length: 4 }, () => ({ offset: Number(sent[2]!.id.split('-')[2]) }))
  const ask = async (...indexes: number[]) => {
    const topics = [{ name: 'large', partitions: indexes.map(index => ({ index, messages })) }]
    return (await raw.call(delayedQuery, 0, { withContent: true, topics })).topics[0]!.partitions[0]!
  }
  t.same((await ask(0)).messages.map(({ content }) => content !== null), [true, true, false, false])
  t.equal((await ask(0, 1)).errorCode, ErrorCode.INVALID_REQUEST)
})

t.test('a message that is delivered during its query is never waiting without a content', async t => {
  await Promise.all(
    numbers(100).map(async value => {
      const { id } = await delayed.produceDelayedAfter({ topic, value }, Number(value))
      for (let found = await delayed.query(id); found.state === 'waiting'; found = await delayed.query(id)) {
        if (String(found.value) !== value) t.fail(`${id} has ${found.contentError}`)
      }
    })
  )
  t.pass('all were delivered')
})

t.test('a damaged message still shows its state', async t => {
  const { id } = await delayed.produceDelayedAfter({ topic: 'damaged', value: 'intact' }, '1h')
  const [file] = globSync(`${dataDir}/topics/${id.slice(0, 8)}*/*.log`)
  writeFileSync(file!, readFileSync(file!, 'latin1').replace('intact', 'broken'), 'latin1')
  t.hasStrict(await delayed.query(id), { state: 'waiting', contentError: 'KAFKA_STORAGE_ERROR' })
})
