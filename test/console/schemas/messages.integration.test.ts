/** Messages with schemas in the HTTP API and the CLI, also while the registry is missing or hangs. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { deflateSync } from 'node:zlib'
import t from 'tap'
import { adopt } from '../../support/process-stats.ts'
import { useCurrentBuild } from '../../../scripts/build/current.mjs'
import { RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { connect } from '../../client/consumer-kit.ts'
import { apiOf, okOf } from '../api/kit.ts'
import { open } from '../http-kit.ts'
import { freePort } from '../../support/ports.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { avroOrder, framed, guid, lamp, lamps, type Routes, serveRegistry, shop } from './registry-kit.ts'

/** 8,192 items of one byte each become a MiB of JSON. */
const wide = { type: 'array', items: { type: 'enum', name: 'Wide', symbols: ['w'.repeat(125)] } }
const manyIds = Array.from({ length: 1100 }, (_, index) => 1000 + index)
const routes: Routes = {
  ...shop,
  ...Object.fromEntries(manyIds.map(id => [`schemas/ids/${id}`, { schema: '"int"' }])),
  'subjects/typed-key/versions/latest': { id: 4 },
  'subjects/typed-value/versions/latest': { id: 1 },
  'schemas/ids/5': { schema: JSON.stringify(wide) },
  'subjects/dense/versions/latest': { id: 77 },
  'schemas/ids/77': {
    schemaType: 'PROTOBUF',
    schema: Array.from({ length: 7000 }, (_, index) => `message M${index} {}`).join('')
  },
  'schemas/ids/9' () {}
}
const registry = await serveRegistry(t, routes)
const broker = await openBroker(t, { threads: 1, httpConsole: 'on', schemaRegistryUrl: registry.url })
const [client, api] = [connect(t, broker), apiOf(broker.address)]
const ok = okOf(api)
const largest = '9223372036854775807'
const atRegistry = ['--schema-registry-url', registry.url]
const cli = async (...args: string[]) => await runHere(t, [...args, '--broker', broker.address])
const undecoded = [{ code: 'UNDECODED_MESSAGE' }]

/** On a busy machine, the first response may come before the schema. */
const decodedAt = async (path: string, get = ok) =>
  await until(async () => (await get(`GET ${path}`)).items.at(-1).value.decoded !== undefined)

await t.test('a search finds the fields of each format, also behind plain messages of its batch', async t => {
  for (const [topic, message] of Object.entries(lamps)) {
    await client.producer().sendBatch([
      { topic, key: 'k', value: 'x'.repeat(200) },
      { topic, value: null },
      { topic, ...message }
    ])
    await decodedAt(`/topics/${topic}/messages`)
    for (const query of ['json=price=20', 'contains=%22price%22:20&order=newest', 'contains=lamp&json=price%3E19']) {
      const { items, incomplete } = await ok(`GET /topics/${topic}/messages?${query}&as=base64`)
      t.has(items, [{ value: { base64: message.value.toString('base64'), decoded: { text: lamp } } }], query)
      t.same([items.length, incomplete], [1, []])
    }
    t.same((await ok(`GET /topics/${topic}/messages?json=price=21`)).items, [])
    t.equal((await cli('consume', topic, '--from', '2', '--decode', ...atRegistry)).stdout, `${lamp}\n`)
  }
  t.has((await ok('GET /topics/header/partitions/0/messages/2?as=json')).value, {
    decoded: { json: { price: 20 } },
    schema: { id: guid, format: 'protobuf', name: 'Shop.Order' }
  })
  t.has((await ok('GET /topics/avro/messages?from=2&truncate=3')).items[0].value.decoded, {
    text: '{"i',
    truncated: true
  })
  t.match((await api('GET /topics/avro/messages/export?format=csv&json=price=20')).text, lamp.replaceAll('"', '""'))
  t.equal((await cli('consume', 'avro', '--from', '2')).stdout, `${lamps.avro.value}\n`, 'the default output stays')
})

await t.test('without a registry, a search says what it could not read', async t => {
  const bare = await openBroker(t, { threads: 1, httpConsole: 'on' })
  const api = apiOf(bare.address)
  await connect(t, bare).producer().sendBatch(Object.entries(lamps).map(([topic, message]) => ({ topic, ...message })))
  for (const topic of ['avro', 'protobuf', 'header']) {
    const { json } = await api(`GET /topics/${topic}/messages?json=price=20`)
    t.match(json.incomplete, [{ ...undecoded[0], detail: 'schema_registry.url' }])
  }
  t.equal((await api('GET /topics/json/messages?json=price=20')).json.items.length, 1)
  t.same((await api('GET /topics/avro/messages?json=price=20&key=other')).json.incomplete, [], 'it could not match')
  const late = [...Array(1001).fill(lamp), lamps.avro.value]
  await connect(t, bare).producer().sendBatch(late.map(value => ({ topic: 'late', value })))
  for (const [topic, query, ...expected] of [
    ['avro', 'contains=book&undecoded=skip', 200, 'UNDECODED_MESSAGE'],
    ['avro', 'json=price=20&undecoded=skip', 200, 'UNDECODED_MESSAGE'],
    ['avro', 'json=price=20&undecoded=fail', 503, undefined],
    ['avro', 'json=price=20', 503, undefined],
    ['json', 'json=price=20', 200, undefined],
    ['late', 'json=price=20&undecoded=skip', 200, 'UNKNOWN'],
    ['late', '', 200, undefined]
  ]) {
    const { status, headers } = await api(`GET /topics/${topic}/messages/export?${query}`)
    t.same([status, headers['ringmq-incomplete']], expected, `an export of ${topic} with ${query}`)
  }
  t.same((await api('GET /topics/avro/subjects')).json, { key: null, value: null })
  const messages = [{ value: { subject: 'orders', text: lamp } }]
  t.equal((await api('POST /topics/avro/messages/batch', { messages })).json.code, 'NO_SCHEMA_REGISTRY')

  const producer = connect(t, bare).producer()
  await producer.send({ topic: 'short', key: framed(4, [0x80, 0x80, 1]), value: lamp })
  t.has((await api('GET /topics/short/messages?key=8192')).json.incomplete, undecoded, 'a key of eight bytes')
  t.same((await api('GET /topics/short/messages?contains=book')).json.incomplete, [], 'which may be a number')
  const { stderr } = await runHere(t, ['consume', 'short', '--decode', '--key', '8192', '--broker', bare.address])
  t.match(stderr, '--key may miss messages')

  const waiting = api('GET /topics/avro/messages?contains=book&wait=60s')
  await api('GET /topics/avro/messages?contains=book&wait=100ms')
  await producer.send({ topic: 'avro', value: framed(1, [8], 'book', [2]) })
  t.has((await waiting).json, { items: [{ offset: 1 }], incomplete: undecoded }, 'a wait still lasts until a match')
})

await t.test('a search says that it cannot read the formats of AWS Glue and Apicurio', async t => {
  const [avro, id] = [[...lamps.avro.value.subarray(5)], [0, 0, 0, 0, 0, 0, 0, 1]]
  const headers = { trace: null, 'apicurio.value.globalId': Buffer.from(id) }
  for (const [topic, message] of Object.entries({
    Glue: { value: Buffer.from([3, 0, ...Buffer.alloc(16, 7), ...avro]) },
    'Glue-zlib': { value: Buffer.from([3, 5, ...Buffer.alloc(16, 7), ...deflateSync(lamp)]) },
    Apicurio: { value: Buffer.from([0, ...id, ...avro]) },
    'Apicurio-header': { value: Buffer.from(avro), headers },
    'Apicurio-null-first': { value: Buffer.from([0, 2, ...avro]), headers }
  })) {
    await client.producer().sendBatch([{ topic, value: 'plain', headers: { a: 'b' } }, { topic, ...message }])
    const detail = `${topic.split('-')[0]}'s own format`
    t.match((await ok(`GET /topics/${topic}/messages?json=price=20`)).incomplete, [{ ...undecoded[0], detail }], topic)
    t.match(await cli('consume', topic, '--decode'), { code: 0, stderr: detail })
  }
  t.equal((await api('GET /topics/Glue/messages/export?json=price=20')).status, 503)
  t.equal((await api('GET /topics/Glue/messages/export?json=price=20&undecoded=skip')).status, 200)
  await client.producer().send({ topic: 'readable', key: Buffer.from([...id, ...id]), value: lamp, headers })
  t.same((await ok('GET /topics/readable/messages?contains=book')).incomplete, [], 'two numbers, and plain JSON')
})

await t.test('a second search among 1,100 schemas needs no registry', async t => {
  await client.producer().sendBatch(manyIds.map(id => ({ topic: 'many', value: framed(id, [2]) })))
  await until(async () => {
    const { done, incomplete } = await ok('GET /topics/many/messages?json=price=20')
    return done && incomplete.length === 0
  })
  for (const id of manyIds) delete routes[`schemas/ids/${id}`]
  t.same((await ok('GET /topics/many/messages?json=price=20')).incomplete, [])
})

await t.test('while the registry hangs, messages show as bytes with the reason', async t => {
  const [value, reason] = [framed(9, 'abc'), 'the schema registry has not responded in time']
  await client.producer().sendBatch(
    [...Array(50).fill(value), lamps.avro.value].map(value => ({ topic: 'late', value }))
  )
  await decodedAt('/topics/late/messages?from=50')
  const { items } = await ok('GET /topics/late/messages')
  t.has(items.slice(49), [
    { value: { text: String(value), decodeError: reason } },
    { value: { decoded: { text: lamp } } }
  ])
  t.has(await ok('GET /topics/late/messages?json=price=21&wait=10ms'), { incomplete: undecoded })
  t.match((await api('GET /topics/late/messages/export?contains=lamp&decode=false')).text, '"offset":50')
  let events = ''
  for await (const chunk of await open(broker.address, '/api/v1/topics/late/messages/tail?from=0&json=price=20')) {
    if ((events += chunk).includes('"decoded"') && events.includes('"offsets"')) break
  }
  t.match(events, /event: skipped\n.*UNDECODED_MESSAGE.*"offsets":50/)
  t.same(await cli('consume', 'late', '--count', '50', '--decode', ...atRegistry), {
    code: 0,
    stdout: `${value}\n`.repeat(50),
    stderr: `note: some messages are left as bytes, because ${reason}\n`
  })
})

await t.test('a batch bounds the memory of its schemas', async t => {
  const messages = ['M1', 'M2'].map(messageType => ({ value: { subject: 'dense', messageType, text: '{}' } }))
  const { status, text } = await api('POST /topics/avro/messages/batch', { messages })
  t.match([status, text], [400, 'the schemas of this batch take too much memory'])
})

await t.test('a page bounds its decoded messages, and an export has all', async t => {
  await client.producer().sendBatch(
    Array(17).fill({ topic: 'wide', value: framed(5, [0x80, 0x80, 1], '\0'.repeat(8193)) })
  )
  await decodedAt('/topics/wide/messages?limit=1&truncate=1')
  t.match((await ok('GET /topics/wide/messages')).items[16].value.decodeError, 'ask for fewer messages')
  t.equal((await api('GET /topics/wide/messages/export')).text.match(/"decoded"/g)?.length, 17)
})

await t.test('the API sends by subject, and nothing of a batch that does not fit', async t => {
  const send = async (...messages: string[]) =>
    await api('POST /topics/sent/messages/batch', `{"messages":[${messages}]}`)
  const good = `{"key":{"subject":"ids","json":${largest}},"value":{"subject":"orders","json":${lamp}}}`
  t.match((await send(good, good.replace('20}', 'true}'))).json, { status: 400, detail: /message 2 .*price/ })
  t.match((await send(good.replace('orders', 'odrers'))).json, { status: 404, detail: 'no subject "odrers"' })
  t.match((await send(good.replace('"orders"', '"orders","version":1'))).json.detail, /has Shop.Order.*messageType/)
  await send(good, good.replace('"orders"', '"orders","version":1,"messageType":"Shop.Order"'))
  await until(async () => (await ok(`GET /topics/sent/messages?key=${largest}`)).items.length === 2)
  t.equal((await cli('consume', 'sent')).stdout, `${lamps.avro.value}\n${lamps.protobuf.value}\n`)
})

await t.test("a schedule's key is encoded with its subject", async t => {
  await ok('PUT /topics/sent/schedules/keyed', `{"every":"3650d","key":{"subject":"ids","json":${largest}}}`)
  const [schedule, { items }] = [await ok('GET /topics/sent/schedules/keyed'), await ok('GET /topics/sent/messages')]
  t.same(schedule.key, items[0].key)
})

await t.test('a caller without Write cannot make the console ask the registry', async t => {
  const folder = await securityFolder(t)
  const { url, requests } = await serveRegistry(t, shop)
  const { address } = await openSecuredBroker(t, folder, { threads: 1, httpConsole: 'on', schemaRegistryUrl: url })
  await okOf(apiOf(address, { ca: folder.ca, auth: `admin:${folder.adminPassword}` }))('PUT /users/eve', {
    password: 'a long password'
  })
  const eve = apiOf(address, { ca: folder.ca, auth: 'eve:a long password' })
  const { status } = await eve('POST /topics/sent/messages/batch', {
    messages: [{ value: { subject: 'orders', json: {} } }]
  })
  t.same([status, (await eve('GET /topics/sent/subjects')).status, requests.length], [403, 403, 0])
})

await t.test('delayed messages, schedules, reads of groups and dead letters are decoded', async t => {
  const [value, shown] = [{ base64: lamps.avro.value.toString('base64') }, { value: { decoded: { text: lamp } } }]
  const { results } = await ok('POST /topics/sent/messages/batch', { messages: [{ value, delay: '1h' }] })
  t.has(await ok(`GET /topics/sent/delayed/${results[0].id}`), shown)
  await ok('PUT /topics/sent/schedules/yearly', { value, cron: '0 0 29 2 *' })
  t.has(await ok('GET /topics/sent/schedules/yearly'), shown)
  t.has((await ok('POST /groups/readers/read', { topic: 'sent' })).items[0], shown)

  const consumer = client.retryingConsumer({
    group: 'failing',
    topics: ['header'],
    retry: { maxRetries: 0 },
    onError () {}
  })
  const running = consumer.forEach(({ offset }) => {
    if (offset === 2) throw new Error('no lamps')
  })
  await until(async () => (await api('GET /dead-letters/header/failing/letters')).json.items?.length === 1)
  await consumer.close()
  await running
  t.has((await ok('GET /dead-letters/header/failing/letters')).items, [shown])
  t.match((await cli('dlq', 'show', '0-0', '--topic', 'header', '--decode', ...atRegistry)).stdout, `value: ${lamp}`)
})

await t.test('dead letters are chosen by their decoded keys, and unreadable keys are reported', async t => {
  const [topic, path] = ['failed', '/dead-letters/failed/failing']
  await client.admin().createTopic({ name: topic })
  const letters = client.deadLetters({ topic, group: 'failing', retry: { maxRetries: 0 } })
  for (const [offset, key] of [framed(4, [14]), framed(4, [16]), framed(404, [14])].entries()) {
    await letters.handleFailedMessage({ topic, partition: 0, offset, key, value: lamp }, new Error(`error ${offset}`))
  }
  await until(async () => (await ok(`GET ${path}/letters?key=7`)).items.length === 1)
  t.has(await ok(`GET ${path}/letters?key=7`), { items: [{ offset: 0 }], incomplete: undecoded })
  t.same((await ok(`GET ${path}/letters?key=7&error=0`)).incomplete, [])
  t.has(await ok(`POST ${path}/drop`, { key: '7' }), { count: 1, incomplete: undecoded })

  const dlq = async (...args: string[]) => await cli('dlq', ...args, '--topic', topic, '--key', '8')
  for (const action of ['list', 'drop']) t.match(await dlq(action), { code: 1, stderr: /incomplete.*add --decode\n$/ })
  t.match(await dlq('list', '--error', '1', '--decode', ...atRegistry), { code: 0, stdout: /0-1\W+8\W/ })
  t.match(await dlq('redrive', '--decode', ...atRegistry), { code: 1, stdout: 'tries 1 dead', stderr: 'incomplete' })
  t.same((await Array.fromAsync(letters.list())).map(({ offset }) => offset), [2])
})

await t.test('the CLI finds a decoded key in any partition, and copies the original bytes', async t => {
  await client.admin().createTopic({ name: 'keyed', partitions: 5 })
  for (const key of [largest, '9223372036854775806']) {
    await cli('produce', 'keyed', lamp, '--subject', 'orders', '--key', key, '--key-subject', 'ids', ...atRegistry)
  }
  const consume = async (...args: string[]) =>
    (await cli('consume', 'keyed', '--decode', ...atRegistry, ...args)).stdout
  t.equal(await consume('--key', largest, '--from', '-1', '--with-keys'), `${largest}\t${lamp}\n`)
  t.equal(await consume('--group', 'cli', '--follow', '--count', '1'), `${lamp}\n`)
  const line = await consume('--key', largest, '--json')
  t.match(line, `"keyDecoded":${largest},`)
  const dir = t.testdir({ line, twice: line + line, lines: `${lamp}\n{"item":"book"}\n` })
  const { stderr } = await cli('produce', 'twice', '--from-json', '--file', join(dir, 'twice'))
  t.match(stderr, /^note: the original bytes are sent.*\n$/)
  await cli('produce', 'copy', '--from-json', '--file', join(dir, 'line'))
  t.equal((await cli('consume', 'copy')).stdout, `${lamps.avro.value}\n`)
  t.match(await cli('produce', 'copy', '--file', join(dir, 'lines'), '--subject', 'orders', ...atRegistry), {
    code: 2,
    stderr: /message 2 does not fit orders: .*price.*1 message is stored/
  })
  t.match(await cli('produce', 'copy', lamp, '--subject', 'none', ...atRegistry), { code: 4 })
  t.match(await cli('produce', 'copy', lamp, '--subject', 'orders'), { code: 2, stderr: '--schema-registry-url' })
})

await t.test('a key is found by the JSON with which it was sent', async t => {
  const key = '{"item": "a lamp", "price": 20}'
  await cli('produce', 'spaced', 'found', '--key', key, '--key-subject', 'orders', ...atRegistry)
  t.match(await cli('consume', 'spaced', '--key', key), { code: 1, stdout: /^$/, stderr: 'add --decode' })
  t.equal((await cli('consume', 'spaced', '--key', key, ...atRegistry)).stdout, 'found\n')
  await until(async () => (await ok(`GET /topics/spaced/messages?key=${encodeURIComponent(key)}`)).items.length === 1)
})

await t.test('while the registry is down, a search for a key fails, and a group skips nothing', async t => {
  const down = await serveRegistry(t, { 'schemas/ids/1': (_, response) => response.writeHead(503).end() })
  const { value } = lamps.avro
  await client.producer().sendBatch(
    [{ value: 'first' }, { key: value, value }, { value: framed(77) }].map(one => ({ topic: 'outage', ...one }))
  )
  const consume = async ({ url }: { url: string }, ...args: string[]) =>
    await cli('consume', 'outage', '--decode', '--schema-registry-url', url, ...args)
  t.match(await consume(down, '--key', lamp), { code: 5, stderr: /status 503.*search is incomplete/s })
  for (const [group, ...flags] of [['once'], ['member', '--follow']]) {
    t.has(await consume(down, '--group', group!, ...flags), { code: 5, stdout: 'first\n' })
    t.has(await consume(registry, '--group', group!), { code: 0, stdout: `${lamp}\n${framed(77)}\n` })
  }
})

await t.test("senders learn of the topic's own subjects", async t => {
  t.same(await ok('GET /topics/typed/subjects'), { key: 'typed-key', value: 'typed-value' })
  t.same(await ok('GET /topics/sent/subjects'), { key: null, value: null })
  const send = async (...args: string[]) => await cli('produce', 'typed', lamp, '--key', '7', ...args)
  for (const flags of [[], ['--key-subject', '']]) {
    t.has(await send('--subject', 'orders', ...atRegistry, ...flags), { code: 0, stderr: '' })
  }
  const dir = t.testdir({ 'a.properties': `bootstrap.servers=${broker.address}\nschema.registry.url=${registry.url}` })
  const { code, stderr } = await send('--profile', join(dir, 'a.properties'))
  t.equal(code, 2)
  await send('--profile', join(dir, 'a.properties'), '--raw')
  for (const advice of ['--key-subject typed-key', '--subject typed-value']) t.match(stderr, advice)
  t.same((await cli('consume', 'typed', '--with-keys')).stdout.match(/^[^\t]+/gm), [`${framed(4, [14])}`, '7', '7'])
})

await t.test('a file of JSON may have blank lines', async t => {
  const dir = t.testdir({ end: `\uFEFF${lamp}\r\n\r\n \r\n`, middle: `${lamp}\n \n${lamp}\n\n7\n` })
  const send = async (name: string) =>
    await cli('produce', 'blanks', '--file', join(dir, name), '--subject', 'orders', ...atRegistry)
  t.match(await send('end'), { code: 0, stdout: 'produced 1 message', stderr: /^$/ })
  t.match(await send('middle'), { code: 2, stderr: /message 3 on line 5 .*2 messages are stored/ })
})

await t.test('indented JSON is sent as an argument of any length, and explained in a file', async t => {
  const json = JSON.stringify({ item: 'x'.repeat(5000), price: 20 }, null, 2)
  const dir = t.testdir({ json, schema: '{"type": "object"}' })
  const send = async (...args: string[]) => await cli('produce', 'long', ...args, '--subject', 'orders', ...atRegistry)
  t.match(await send(json), { code: 0, stdout: 'produced 1 message' })
  t.match(await send('--file', join(dir, 'json')), { code: 2, stderr: 'add --whole' })
  t.match(await send('--file', join(dir, 'json'), '--whole'), { code: 0, stdout: 'produced 1 message' })
  t.match(await cli('consume', 'long', '--schema', join(dir, 'schema')), { code: 2, stderr: 'JSON Schema' })
})

await t.test('the CLI reads and writes with schema files', async t => {
  const dir = t.testdir({
    'order.avsc': `/* A licence. */\r\n${avroOrder}`,
    'cart.proto': 'syntax = "proto3"; import "shop/order.proto"; message Other {} message Cart { Order order = 1; }',
    shop: { 'order.proto': 'syntax = "proto3"; message Order { string item = 1; int32 price = 2; }' }
  })
  const schema = (name: string): string[] => ['--schema', join(dir, name)]
  await cli('produce', 'copy', lamp, ...schema('order.avsc'))
  t.equal((await cli('consume', 'copy', '--from', '2')).stdout, '\x08lamp\x28\n')
  t.equal((await cli('consume', 'copy', ...schema('order.avsc'))).stdout, `${lamp}\n`.repeat(3), 'also with a prefix')
  const cart = [...schema('cart.proto'), ...schema('shop/order.proto'), '--message-type', 'Cart']
  await cli('produce', 'carts', `{"order":${lamp}}`, ...cart)
  t.equal((await cli('consume', 'carts', ...cart)).stdout, `{"order":${lamp}}\n`)
  t.match(await cli('consume', 'carts', ...schema('cart.proto')), { code: 2, stderr: /cart.proto .*repeat --schema/ })
  t.match((await cli('produce', 'carts', lamp, ...cart.slice(0, -2))).stderr, 'the schema has Cart); --message-type')
})

await t.test("a profile's login goes only to its own registry", async t => {
  const [own, other] = [await serveRegistry(t, shop), await serveRegistry(t, shop)]
  const dir = t.testdir({ password: 'secret' })
  for (const [name, text] of Object.entries({
    'a.yaml':
      `broker_addrs: ${broker.address}\nschema_registry: { url: "${own.url}", user: anna, password_file: password }`,
    'a.properties':
      `bootstrap.servers=${broker.address}\nschema.registry.url=${own.url}\nbasic.auth.user.info=anna:secret`
  })) {
    writeFileSync(join(dir, name), text)
    for (const flags of [[], ['--schema-registry-url', other.url]]) {
      t.match((await cli('consume', 'avro', '--decode', '--profile', join(dir, name), ...flags)).stdout, lamp)
    }
    const logins = [own, other].map(({ requests }) => requests.pop()!.headers.authorization)
    t.same(logins, [`Basic ${btoa('anna:secret')}`, undefined])
  }
})

await t.test('a broker and its console load a codec only for the first message that needs it', async t => {
  useCurrentBuild()
  const port = await freePort()
  const flags = ['--data-dir', 'data', '--bind-port', `${port}`, '--jobs-port', '0', '--threads', '1', ...atRegistry]
  // With this variable, every thread and process names the modules that it loads.
  const options = { cwd: t.testdir(), env: { NODE_DEBUG: 'esm' } }
  const child = adopt(
    spawn(process.execPath, [join(import.meta.dirname, '../../../dist/cli/main.js'), 'broker', ...flags], options)
  )
  const [client, get] = [new RingMQ({ brokers: [`127.0.0.1:${port}`] }), okOf(apiOf(`127.0.0.1:${port}`))]
  let output = ''
  for (const stream of [child.stdout!, child.stderr!]) stream.on('data', text => (output += text))
  t.teardown(async () => {
    await client.close()
    if (child.kill()) await once(child, 'close')
  })
  const loaded = (): string[] => {
    const urls = [...new Set(output.match(/file:\/\/[^\s'"]+\.js\b/g))].map(url => new URL(url)).filter(existsSync)
    const code = urls.map(url => readFileSync(url, 'utf8')).join()
    return ['CodecError', 'function avroCodec', 'function protobufSchema'].filter(text => code.includes(text))
      .concat(/protobufjs|@bufbuild/.test(output) ? 'packages' : [])
  }
  await until(() => output.includes(`127.0.0.1:${port}`))
  await client.producer().sendBatch([
    { topic: 'plain', key: Buffer.from([0, 0, 0, 0, 0, 0, 0, 17]), value: lamp },
    ...Object.entries(lamps).map(([topic, message]) => ({ topic, ...message }))
  ])
  t.equal((await get('GET /topics/plain/messages?json=price=20')).items.length, 1)
  await until(() => output.includes('broker-reactor') && output.includes('console-server'))
  t.same(loaded(), [])
  await decodedAt('/topics/avro/messages', get)
  await until(() => loaded().length >= 2)
  t.same(loaded(), ['CodecError', 'function avroCodec'])
  await decodedAt('/topics/protobuf/messages', get)
  await until(() => loaded().length === 4)
})
