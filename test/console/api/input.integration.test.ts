/** Whatever a request says takes effect, or the request is refused before anything changes. */
import t from 'tap'
import * as v from 'valibot'
import type { Typed } from '../../../src/console/api/validation.ts'
import { sections } from '../../../src/console/api/sections.ts'
import { openBroker } from '../../broker/kit.ts'
import { apiOf, okOf } from './kit.ts'

const broker = await openBroker(t, { httpConsole: 'on' })
const api = apiOf(broker.address)
const ok = okOf(api)
const withHeader = (name: string, value: string) => ({ headers: { [name]: value } })
const asForm = withHeader('content-type', 'application/x-www-form-urlencoded')
const endpoints = Object.values(sections).flat().map(({ endpoint }) => endpoint)
  .filter(({ path }) => !/^\/log(in|out)$/.test(path))
await ok('POST /topics', { name: 'plain' })

const refusalOf = async (...call: Parameters<typeof api>): Promise<string> => {
  const { status, json } = await api(...call)
  return `${status} ${json.detail}`
}
const lastOf = async (topic: string) => (await ok(`GET /topics/${topic}/messages?order=newest`)).items[0]

t.test('no body is declared in a way that would drop unknown fields', async t => {
  const isLenient = (schema: Typed | undefined): boolean =>
    typeof schema === 'object' && (['object', 'loose_object'].includes(schema.type) ||
      [schema.wrapped, schema.item, schema.value, ...schema.options ?? [], ...Object.values(schema.entries ?? {})]
        .some(isLenient))
  t.strictSame(endpoints.filter(({ body }) => body !== 'bytes' && isLenient(body)).map(({ path }) => path), [])
})

t.test('every route refuses the headers and the body that it does not declare', async t => {
  for (const { method, path, params = {}, query = {}, headers = {}, body } of endpoints) {
    const samples = ['a', 1, 'key', 'kick', '1-0-0']
    const sampleOf = (schema: v.GenericSchema) => samples.find(sample => v.is(schema, sample))
    // The path and the query are checked first.
    if (!v.is(v.object(query), {}) || Object.values(params).some(one => sampleOf(one) === undefined)) continue
    const request = `${method} ${path.replace(/:(\w+)/g, (_, name: string) => String(sampleOf(params[name]!)))}`
    const demands = [
      'If-Match',
      'X-HTTP-Method-Override',
      ...method === 'GET' ? [] : ['If-None-Match', 'Idempotency-Key']
    ]
    for (const name of demands.filter(name => !(name in headers))) {
      t.match(await refusalOf(request, undefined, withHeader(name, '*')), `400 header.${name}: `, `${request} ${name}`)
    }
    if (body !== undefined) continue
    const refusal = await refusalOf(request, '{"a":1}', withHeader('content-length', '7'))
    t.match(refusal, '400 this route takes no body', request)
  }
})

t.test('a wrapped body is not stored as if it were the content', async t => {
  for (const path of ['/topics/plain/messages', '/tubes/wrapped/jobs', '/topics']) {
    t.match(await refusalOf(`POST ${path}`, 'x', withHeader('content-encoding', 'gzip')), '415 header.Content-Encoding')
    const multipart = withHeader('content-type', 'multipart/form-data; boundary=b')
    t.match(await refusalOf(`POST ${path}`, '--b--', multipart), '415 header.Content-Type')
  }
  t.equal(await lastOf('plain'), undefined)
  t.equal((await api('GET /tubes/wrapped')).status, 404)
  await ok('POST /topics/plain/messages', 'x', withHeader('content-encoding', 'identity'))
})

t.test('a message with an Idempotency-Key is stored once, or not at all', async t => {
  const key = withHeader('idempotency-key', '"invoice-17"')
  await ok('POST /topics', { name: 'once', settings: { 'ringmq.dedup': 'id' } })
  await ok('POST /topics/once/messages', 'a', key)
  await ok('POST /topics/once/messages', 'a', key)
  t.equal((await ok('GET /topics/once/messages')).items.length, 1)
  t.match(await refusalOf('POST /topics/plain/messages', 'a', key), /^400 .*ringmq\.dedup/)
  for (const query of ['delay=1h', 'messageGroup=g']) {
    t.match(await refusalOf(`POST /topics/once/messages?${query}`, 'a', key), '400 header.Idempotency-Key')
  }
})

t.test('an option in the wrong place, or without effect, is refused', async t => {
  await ok('POST /tubes/work/jobs', 'x')
  const [{ id, token }] = (await ok('POST /tubes/work/reserve', [])).items
  const offsets = [{ topic: 'plain', partition: 0, offset: 0 }]
  const batch = (message: object) => ({ messages: [{ value: 'v', ...message }] })
  const cases: Array<[Parameters<typeof api>, string]> = [
    [['PUT /groups/readers/offsets', { offsets, dryRun: true }], 'body.dryRun: there is no such field'],
    [['PUT /groups/readers/offsets', { offsets, dry_run: 1 }], 'body.dry_run: there is no such field'],
    [['POST /tubes/work/reserve', { wait: '1s' }], "its options go in the URL's query: wait"],
    [['POST /tubes/work/kick?dryRun=true'], 'it is a field of the body'],
    [[`POST /jobs/${id}/touch?token=${token}&delay=1m`], 'touch takes no ?delay='],
    [[`POST /jobs/${id}/finish?token=${token}`, { result: 1 }], 'a result to /jobs/ID/result'],
    [[`POST /jobs/${id}/finish?token=${token}`, `${' '.repeat(100)}late`], 'a result to /jobs/ID/result'],
    [[`POST /jobs/${id}/cancel?token=${token}`], 'cancel takes no ?token='],
    [[`POST /jobs/${id}/cancel?holdKey=true`], 'holdKey needs release'],
    [['POST /topics/plain/messages?delay=1h&timestamp=2026-01-01T00:00:00Z'], 'timestamp: '],
    [['POST /topics/plain/messages/batch', batch({ headers: ['a: b'] })], 'body.messages.0.headers.0: '],
    [['POST /topics/plain/messages/batch', batch({ headers: { constructor: 'b' } })], 'headers.constructor: '],
    [['POST /topics/plain/messages/batch', batch({ key: { base64: 'abcde' } })], 'key.base64: expected base64'],
    [['POST /topics', { name: 'listed', settings: ['retention.ms=1d'] }], 'body.settings: expected an object'],
    [['POST /groups/readers/reset', { to: { ago: '60' } }], 'body.to.ago: '],
    [['POST /topics/plain/truncate', { below: 'end', partitions: null }], 'body.partitions: '],
    [['POST /flows', { tube: 'a', children: [{ tube: 'b', ttr: 60 }] }], 'body.children[0].ttr: 60 needs a unit']
  ]
  for (const [call, text] of cases) {
    t.match((await api(...call)).json, { status: 400, detail: text }, `${call[0]}: ${text}`)
  }
  t.equal((await ok(`GET /jobs/${id}`)).state, 'reserved')
  t.equal((await api('GET /groups/readers')).status, 404)
  await ok('PUT /groups/readers/offsets', await ok('POST /groups/readers/read', { topic: 'plain' }))
  await ok(`POST /jobs/${id}/finish?token=${token}`, 'null')
})

t.test('booleans and lists in a URL', async t => {
  const listsInternal = async (flag: string): Promise<boolean> =>
    (await ok(`GET /topics?${flag}`)).items.some(({ name }: { name: string }) => name.startsWith('__'))
  for (const flag of ['internal', 'internal=True', 'internal=1']) t.equal(await listsInternal(flag), true, flag)
  for (const flag of ['internal=False', 'internal=0']) t.equal(await listsInternal(flag), false, flag)
  t.match(await refusalOf('GET /topics?internal='), '400 query.internal: ', "PHP's false is not taken for true")
  await ok('POST /topics/plain/messages?header%5B0%5D=a:1&header[]=b:2', 'v')
  t.match((await lastOf('plain')).headers, [{ name: 'a' }, { name: 'b' }])
})

t.test('forms, nulls and empty lists in a body', async t => {
  t.match(await ok('POST /topics', 'name=formed&partitions=2', asForm), { name: 'formed', partitions: 2 })
  t.match(await ok('POST /topics', '{"name":"curled"}', asForm), { name: 'curled' })
  t.match(await ok('POST /topics/formed/truncate', 'below=end&dryRun=True', asForm), { executed: false })
  t.match(await refusalOf('POST /topics', 'name=a&partition=2', asForm), '400 body.partition: there is no such field')
  t.match(await ok('POST /topics', { name: 'nulls', partitions: null, settings: [] }), { partitions: 1 })
  const message = { value: { json: { a: null, b: [] } }, key: null, headers: null, delay: null }
  await ok('POST /topics/nulls/messages/batch', { messages: [message] })
  t.equal((await lastOf('nulls')).value.text, '{"a":null,"b":[]}', "the user's own JSON stays as it is")
  await ok('POST /flows', { tube: 'a', children: [{ tube: 'b', priority: null, children: null }] })
})
