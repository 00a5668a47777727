/** Searches, tails and exports give each message once, or say what they lack. */
import t from 'tap'
import { openBroker } from '../../../broker/kit.ts'
import { connect, numbers } from '../../../client/consumer-kit.ts'
import { open } from '../../http-kit.ts'
import { apiOf, okOf } from '../kit.ts'
import { searchAtRandom } from './random-searches.ts'

const broker = await openBroker(t, { threads: 1, httpConsole: 'on' })
const [client, api] = [connect(t, broker), apiOf(broker.address)]

async function fill (topic: string, values: readonly string[]): Promise<void> {
  await client.admin().createTopic({ name: topic, partitions: 1 })
  await client.producer().sendBatch(values.map(value => ({ topic, value })))
}

/** Reads a tail up to the message with the value `last`. */
async function eventsOf (path: string, last: string, lastEventId?: string) {
  const headers: Record<string, string> = lastEventId === undefined ? {} : { 'last-event-id': lastEventId }
  return await eventsIn(await open(broker.address, `/api/v1/topics/${path}`, { headers }), last)
}

async function eventsIn (stream: AsyncIterable<Buffer>, last: string) {
  let text = ''
  for await (const chunk of stream) {
    text += chunk
    if (text.includes(`"text":${JSON.stringify(last)}`) && text.endsWith('\n\n')) break
  }
  return Array.from(text.matchAll(/id: (.*)\nevent: (message|skipped)\ndata: (.*)/g), ([, id, , json]) => {
    const { value, offsets } = JSON.parse(json!)
    return { id: id!, says: value?.text ?? `skipped ${offsets}` }
  })
}

await t.test('random searches equal a plain filter', async t => await searchAtRandom(t, 40, broker))

await t.test('a tail that is cut after any event continues with the next', async t => {
  const values = ['{"a":1}', '{"a":', '{"a":2}', '{"a":3}']
  await fill('cut', values)
  const read = async (id?: string) => await eventsOf('cut/messages/tail?from=earliest&json=a>0', values[3]!, id)
  const all = await read()
  t.same(all.map(({ says }) => says), values.with(1, 'skipped 1'))
  for (const [index, { id }] of all.slice(0, -1).entries()) t.same(await read(id), all.slice(index + 1))
})

await t.test('a tail that continues counts what was deleted, and reads an added partition from its start', async t => {
  await fill('changed', numbers(10))
  const [first] = await eventsOf('changed/messages/tail?from=earliest', '9')
  await okOf(api)('POST /topics/changed/truncate', { below: 'end' })
  await okOf(api)('POST /topics/changed/partitions', { total: 2 })
  await client.producer().send({ topic: 'changed', partition: 1, value: 'added' })
  const events = await eventsOf('changed/messages/tail', 'added', first!.id)
  t.same(events.map(({ says }) => says), ['skipped 9', 'added'])
})

await t.test('a tail that has found an added partition by itself continues there too', async t => {
  await fill('grown', ['old'])
  const send = async (value: string) => await client.producer().send({ topic: 'grown', partition: 1, value })
  const stream = await open(broker.address, '/api/v1/topics/grown/messages/tail')
  await okOf(api)('POST /topics/grown/partitions', { total: 2 })
  await send('first')
  const [first] = await eventsIn(stream, 'first')
  await send('second')
  t.same((await eventsOf('grown/messages/tail', 'second', first!.id)).map(({ says }) => says), ['second'])
})

await t.test('the summary of an export says what it has, what it lacks, or why it has ended', async t => {
  await fill('exported', [...numbers(1500).map(n => `{"a":${n}}`), '{"a":'])
  const summary = async (query: string): Promise<unknown> =>
    JSON.parse((await api(`GET /topics/exported/messages/export?summary=true&${query}`)).text.split('\n').at(-1)!)
  t.same(await summary('limit=10'), { messages: 10, done: false, incomplete: [] })
  t.match(await summary('json=a>=0&undecoded=skip'), { messages: 1500, done: true, incomplete: [{ messages: 1 }] })
  t.match(await summary('json=a>=0'), { problem: { status: 503, detail: 'offset 1500' } })
})
