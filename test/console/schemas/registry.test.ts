import type { RequestListener } from 'node:http'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { brokerConfig } from '../../../src/config/config.ts'
import { Decoder } from '../../../src/console/schemas/decoder.ts'
import { Registry, registryLimits } from '../../../src/console/schemas/registry.ts'
import { frameOf } from '../../../src/console/schemas/wire.ts'
import { securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { framed, lamp, lamps, type Routes, serveRegistry, shop } from './registry-kit.ts'

const wanted = (id: number) => ({ id, subject: 'orders-value' })

async function open (t: Test, routes: Routes, { waitMs = 60_000, ...limits }: Record<string, number> = {}) {
  const server = await serveRegistry(t, routes)
  const registry = new Registry(server, { ...registryLimits, failureMs: 60_000, ...limits })
  const decoder = new Decoder(registry, 'orders', waitMs)
  const decode = async (bytes: Uint8Array, part: 'key' | 'value' = 'value') => {
    const frame = frameOf({ key: bytes, value: bytes, headers: [] }, part)
    const decoding = frame && await decoder.decode(frame, part)
    return decoding?.json ?? decoding?.error
  }
  return { ...server, registry, decode }
}

t.test('schemas and misses are asked for once, within the bounds of the cache', async t => {
  const { decode, requests, registry } = await open(t, shop, { failuresMax: 2, cacheBytesMax: 7000 })
  t.same(await Promise.all([decode(lamps.avro.value), decode(lamps.avro.value)]), [lamp, lamp])
  for (const id of [7, 8, 9, 9]) t.equal(await decode(framed(id)), `the schema registry has no schema ${id}`)
  t.same([await decode(lamps.avro.value), requests.length, registry.known(wanted(7))], [lamp, 7, undefined])
  t.same([await decode(lamps.protobuf.value), await decode(lamps.json.value)], [lamp, lamp])
  t.equal(registry.known(wanted(1)), undefined)

  const routes = { ...shop }
  const small = await open(t, routes, { cacheBytesMax: 4000, failureMs: 0 })
  await small.decode(lamps.avro.value)
  t.match(await small.decode(framed(9, [2])), 'has no schema')
  routes['schemas/ids/9'] = { schema: '"int"'.padEnd(200) }
  t.same([await small.decode(framed(9, [2])), small.registry.known(wanted(1))], ['1', undefined])
})

t.test('the cache counts the memory of a schema, however short its text is', async t => {
  const dense = (length: number) => ({
    schemaType: 'PROTOBUF',
    schema: Array.from({ length }, (_, index) => `message M${index} {}`).join('')
  })
  const routes = { 'schemas/ids/1': dense(50), 'schemas/ids/2': dense(50), 'schemas/ids/3': dense(100) }
  const { decode, registry } = await open(t, routes, { heapBytesMax: 100_000, cacheBytesMax: 100_000 })
  for (const id of [1, 2]) t.equal(await decode(framed(id, [0])), '{}')
  t.equal(registry.known(wanted(1)), undefined)
  t.match(await decode(framed(3, [0])), 'too much memory')
})

t.test('keys that are 64-bit numbers cause no error, and few requests', async t => {
  const { decode, requests } = await open(t, shop)
  t.equal(await decode(framed(4, [0x80, 0x80, 1]), 'key'), '8192', 'an Avro key of the same size is decoded')
  const results = await Array.fromAsync({ length: 500 }, (_, id) => decode(framed(id, [1, 2, 3]), 'key'))
  t.strictSame([[...new Set(results)], requests.length], [[undefined], 18])

  const deny: RequestListener = (_, response) => response.writeHead(401).end()
  const denying = await open(t, new Proxy({}, { get: () => deny }))
  for (let id = 1; id < 50; id++) await denying.decode(framed(id, [1, 2, 3]), 'key')
  t.equal(denying.requests.length, 10, 'also with a wrong login')
})

t.test("a 64-bit key is not read with another topic's schema", async t => {
  const keys = await Array.fromAsync(['users-key', 'orders-value', ':.team:orders-key', 'shop.Id'], async subject => {
    const { decode } = await open(t, { ...shop, 'schemas/ids/4/versions': [{ subject }] })
    return await decode(framed(4, [0x80, 0x80, 1]), 'key')
  })
  t.strictSame(keys, [undefined, undefined, '8192', '8192'])
})

t.test('ids and references are those of the context that has the subject', async t => {
  const state = (...symbols: string[]) => ({ schema: JSON.stringify({ type: 'enum', name: 'State', symbols }) })
  const ofTeam = { schema: '"State"', references: [{ name: 'State', subject: 'state', version: 1 }] }
  const { decode, registry } = await open(t, {
    'schemas/ids/1': state('OPEN', 'PAID'),
    'subjects/state/versions/1': state('OPEN', 'PAID'),
    'schemas/ids/1?subject=orders-value': { ...ofTeam, subject: ':.team:orders-value' },
    'schemas/ids/1?subject=:.team:orders-value': ofTeam,
    'schemas/ids/1?subject=orders-key': (_, response) => response.writeHead(404).end('{"error_code":40403}'),
    'subjects/:.team:orders-value/versions/latest': { id: 1 },
    'subjects/:.team:state/versions/1?deleted=true': state('PAID', 'OPEN')
  })
  t.same([await decode(framed(1, [0]), 'key'), await decode(framed(1, [0]))], ['"OPEN"', '"PAID"'])
  t.same((await registry.encoder({ subject: ':.team:orders-value' }))('"PAID"'), framed(1, [0]))
})

t.test('a cached schema follows a registry that has lost its data, and outlasts an outage', async t => {
  const routes = { ...shop }
  const { decode, registry, close } = await open(t, routes, { refreshMs: 0 })
  t.equal(await decode(framed(4, [1])), '-1')
  routes['schemas/ids/4'] = { schema: '"boolean"' }
  await until(async () => await decode(framed(4, [1])) === 'true')
  close()
  await registry.lookUp(wanted(4)).result
  t.equal(await decode(framed(4, [1])), 'true')
})

t.test('requests that fail during a deployment are repeated', async t => {
  const steps: RequestListener[] = [
    request => request.socket.destroy(),
    (_, response) => response.writeHead(503).end(),
    (_, response) => response.end(JSON.stringify(shop['schemas/ids/1']))
  ]
  const { decode } = await open(t, { 'schemas/ids/1': (request, response) => steps.shift()!(request, response) })
  t.equal(await decode(lamps.avro.value), lamp)
})

t.test('each failure has a reason', async t => {
  const status = (code: number, body = ''): RequestListener => (_, response) =>
    response.writeHead(code, { location: '/schemas/ids/1' }).end(body)
  const referring = (...subjects: string[]) => ({
    schema: '"Missing"',
    references: subjects.map(subject => ({ name: subject, subject, version: 1 }))
  })
  const cases: Array<[Routes[string], string]> = [
    [status(302), 'redirects are not followed'],
    [status(401), 'check the login'],
    [status(500), 'status 500'],
    [status(404, '<html>'), 'check the path'],
    [status(404, '{"error_code":404}'), 'check the path'],
    [status(200, '<html>'), 'check the path'],
    [{ schema: 7 }, 'check the path'],
    [status(200, ' '.repeat(5 * 2 ** 20)), 'more than 4 MiB'],
    [{ schema: '{' }, 'cannot be used'],
    [referring('gone'), 'has no version 1 of subject "gone"'],
    [referring('..'), 'is not allowed'],
    [referring('a', 'b', 'c'), 'more than 2 references'],
    [referring('loop'), 'Missing']
  ]
  const routes: Routes = { ...shop, 'subjects/loop/versions/1': referring('loop') }
  const { decode, close } = await open(t, routes, { referencesMax: 2 })
  for (const [index, [route, reason]] of cases.entries()) {
    routes[`schemas/ids/${10 + index}`] = route
    t.match(await decode(framed(10 + index)), reason)
  }
  for (const indexes of [[], [1], [2, 1], [0xfe, 0xff, 0xff, 0x7f]]) {
    t.match(await decode(framed(2, indexes)), 'indexes')
  }
  close()
  t.match(await decode(lamps.avro.value), 'cannot be reached')
  t.same([await decode(lamps.protobuf.value), await decode(lamps.json.value)], [lamp, lamp], 'cached, and plain JSON')
})

t.test('a late response serves later messages, and lookups are bounded in number and time', async t => {
  let respond: (() => void) | undefined
  const hold: RequestListener = (_, response) => (respond = () => response.end('{"schema":"\\"int\\""}'))
  const { decode, registry } = await open(t, { 'schemas/ids/1': hold }, { waitMs: 20, lookupsMax: 1 })
  t.match(await decode(framed(1, [2])), 'has not responded in time')
  t.match(await registry.lookUp(wanted(2)).result, { message: 'is busy' })
  await until(() => respond !== undefined)
  respond!()
  await until(async () => await decode(framed(1, [2])) === '1')

  const stall: RequestListener = (_, response) => response.write('{')
  const stalled = await open(t, { 'schemas/ids/1': stall }, { lookupMs: 50 })
  t.match(await stalled.registry.lookUp(wanted(1)).result, { message: 'has not responded in time' })
})

t.test('a message of the schema "bytes" has no length', async t => {
  const routes = { 'schemas/ids/1': { schema: '"bytes"' }, 'subjects/a%2Fb/versions/latest': { id: 1 } }
  const { decode, registry } = await open(t, routes)
  const message = framed(1, 'x'.repeat(100))
  t.same((await registry.encoder({ subject: 'a/b' }))((await decode(message))!), message)
})

t.test('a registry with TLS gets the login', async t => {
  const folder = await securityFolder(t)
  const tls = { ...await folder.serverCertificate(), ca: folder.ca, requestCert: true }
  const { url, requests } = await serveRegistry(t, shop, tls)
  const { cert, key } = await folder.clientCertificate('console')
  const dir = t.testdir({ cert, key, secret: 'se:cret\r\n', empty: '\n', latin: Buffer.from('sé', 'latin1') })
  const access = { url, caFile: folder.paths.ca, certFile: join(dir, 'cert'), keyFile: join(dir, 'key') }
  const lookUp = async (more: object) => await new Registry({ ...access, ...more }).lookUp(wanted(1)).result
  t.match(await lookUp({ user: 'anna', passwordFile: join(dir, 'secret') }), { format: 'avro' })
  await lookUp({ tokenFile: join(dir, 'secret') })
  t.match(await lookUp({ caFile: '' }), { message: /cannot be reached \(.*(CERT|SIGNATURE)/ })
  t.match(await lookUp({ tokenFile: join(dir, 'none') }), { message: 'token_file cannot be read' })
  t.match(await lookUp({ caFile: join(dir, 'empty') }), { message: /ca_file .*empty/ })
  t.match(await lookUp({ tokenFile: join(dir, 'latin') }), { message: /token_file .*save it as UTF-8/ })
  t.same(requests.map(({ headers }) => headers.authorization), [`Basic ${btoa('anna:se:cret')}`, 'Bearer se:cret'])

  t.throws(() => brokerConfig({ schemaRegistryUrl: url.replace('//', '//anna:secret@') }), /\/\*\*\*@/)
  t.throws(() => brokerConfig({ schemaRegistryUrl: url, schemaRegistryUser: 'anna' }), /need each other/)
})
