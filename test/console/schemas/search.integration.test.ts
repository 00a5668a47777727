/** What the HTTP API and the CLI say about the messages and keys that they cannot be sure of. */
import t from 'tap'
import type { Gap } from '../../../src/console/api/schemas/common.ts'
import { addGaps } from '../../../src/console/ui/screens/messages/gaps.ts'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { connect } from '../../client/consumer-kit.ts'
import { apiOf, okOf } from '../api/kit.ts'
import { until } from '../../support/until.ts'
import { hex } from './codecs/kit.ts'
import { framed, guid, lamp, lamps, serveRegistry, shop } from './registry-kit.ts'

const { url } = await serveRegistry(t, {
  ...shop,
  'schemas/ids/4/versions': [{ subject: 'sums-key' }, { subject: 'counts-value' }],
  'subjects/named/versions/latest': { id: 2, guid }
})
const broker = await openBroker(t, { threads: 1, httpConsole: 'on', schemaRegistryUrl: url })
const [client, api] = [connect(t, broker), apiOf(broker.address)]
const ok = okOf(api)
const cli = async (...args: string[]) =>
  await runHere(t, [...args, '--broker', broker.address, '--schema-registry-url', url, '--timeout', '1m'])
const window = [...hex('0000019b76daa800')]

await t.test('each message that cannot be judged is counted once, whatever the pages and their order', async t => {
  const topic = 'mixed'
  await client.admin().createTopic({ name: topic, partitions: 2 })
  await client.producer().sendBatch(Array.from({ length: 120 }, (_, n) => {
    const value = n % 5 === 2 ? lamps.avro.value : framed(1, [8], 'lamp')
    return { topic, partition: n % 2, timestamp: Date.now() + n, key: value, value }
  }))
  const search = `GET /topics/${topic}/messages`
  for (const query of ['json=price=20', `key=${encodeURIComponent(lamp)}`]) {
    await until(async () => (await ok(`${search}?${query}`)).items.length === 24)
  }
  for (const query of ['limit=2', 'limit=7', 'limit=2&order=newest', 'limit=7&order=newest']) {
    let [gaps, found]: [Gap[], number] = [[], 0]
    for (let page; page?.done !== true;) {
      page = await ok(`${search}?json=price=20&${query}${page ? `&cursor=${page.cursor}` : ''}`)
      gaps = addGaps(gaps, page.incomplete)
      found += page.items.length
    }
    t.match([found, gaps], [24, [{ messages: 96, detail: /^96 messages could not/ }]], query)
  }
  t.match(await api(`${search}/export?json=price=20`), { status: 503, text: '96 messages' })
  t.equal((await api(`${search}/export?json=price=20&undecoded=skip`)).headers['ringmq-skipped'], '96')
  for (const from of ['earliest', '-1000']) {
    t.match(await cli('consume', topic, '--key', lamp, '--from', from), { code: 1, stderr: 'incomplete: 96 messages' })
  }
  t.same((await ok(`${search}?json=item=book`)).incomplete, [], 'the readable field decides')
  t.equal((await cli('consume', topic, '--key', lamp.replace('lamp', 'book'))).stderr, '')
  t.match((await cli('consume', topic, '--key', '{"itme":1}')).stderr, 'did you mean item?')
  t.match((await ok(`${search}?key=17`)).incomplete, [{ code: 'KEY_FITS_NO_SCHEMA' }])
})

await t.test('plain numbers stay bytes, unless the topic uses that schema for that part', async t => {
  const number = [0x80, 0x80, 1]
  const decoded = async (topic: string, key: Buffer, value: Buffer) => {
    await client.producer().send({ topic, key, value })
    const { stdout, stderr } = await cli('consume', topic, '--json')
    return [JSON.parse(stdout).keyDecoded, JSON.parse(stdout).valueDecoded, stderr !== '']
  }
  t.strictSame(await decoded('sums', framed(4, number, window), framed(4, number)), [8192, undefined, false])
  t.strictSame(await decoded('counts', framed(4, number, window), framed(4, number)), [undefined, 8192, false])
  t.strictSame(await decoded('pairs', hex('00'), framed(4, number, window)), [undefined, undefined, true])
})

await t.test('a tombstone has the bytes of its key, or comes with a warning', async t => {
  const { value: key, headers: { __value_schema_id: id } } = lamps.header
  await client.producer().send({ topic: 'named', key, value: 'a', headers: { __key_schema_id: id } })
  const send = async (more: object) =>
    (await api('POST /topics/named/messages/batch', {
      messages: [{ key: { subject: 'named', messageType: 'Order', text: lamp }, value: null, ...more }]
    })).json.warning
  t.equal(await send({ schemaIdIn: 'header' }), undefined)
  t.match(await send({}), /may delete nothing.*schemaIdIn/)
  const { items: [first, second] } = await ok('GET /topics/named/messages?decode=false')
  t.same([second.key, second.headers], [first.key, first.headers])

  const inHeader = { key: hex('22'), headers: { __key_schema_id: framed(4) } }
  for (const [index, [stored, note, ...flags]] of ([
    [inHeader, /set --schema-id-in to header/],
    [{ ...inHeader, key: hex('24') }, /set --schema-id-in to header/],
    [inHeader, /^$/, '--schema-id-in', 'header'],
    [{ key: framed(4, [0x22]) }, /^$/],
    [{ key: framed(7, [0x22]) }, /schema 7, not 4/],
    [{ key: framed(4, [0x22], window) }, /window/],
    [{ key: framed(4, [0x22]), partition: 0 }, /stored key is in 0/, '--partition', '1']
  ] as const).entries()) {
    const topic = `erased-${index}`
    await client.admin().createTopic({ name: topic, partitions: 2 })
    await client.producer().send({ topic, value: 'a', ...stored })
    t.match(await cli('produce', topic, '--tombstone', '--key', '17', '--key-subject', 'ids', ...flags), {
      code: 0,
      stderr: note
    })
  }
  t.equal((await cli('consume', 'erased-2', '--with-keys')).stdout, '17\ta\n17\n')
})
