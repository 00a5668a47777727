/** The way from a client's socket to a route, and the life of the console's process. */
import { once } from 'node:events'
import net from 'node:net'
import { text } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { Hono } from 'hono'
import t, { type Test } from 'tap'
import type { RouteEnv } from '../../src/console/route-context.ts'
import { ConsoleServer } from '../../src/console/server.ts'
import { ConsoleGate } from '../../src/net/http/console/console-gate.ts'
import { consoleLimits, ConsoleProcess, leanStartBytes } from '../../src/net/http/console/console-process.ts'
import { DialPort } from '../../src/net/http/console/dial-port.ts'
import { listenLocally, newLocalSocket } from '../../src/net/local-socket.ts'
import { callerOf } from '../../src/security/caller.ts'
import {
  bodyBytesMax,
  delegationHeader,
  dialFrame,
  keyHeader,
  type LocalSocket,
  writeDelegation
} from '../../src/security/delegation.ts'
import { bodyOf, everything, patient, request, Server, statusOf } from '../net/http/kit.ts'
import { until } from '../support/until.ts'
import { hasEnded, open, send } from './http-kit.ts'
import { digestOf, echoApps, flood, seen } from './echo-apps.ts'

const broker = { host: 'mq.example.com', port: 9092, nodeId: 1, clusterId: 'c' }
const admin = callerOf({ host: '10.0.0.1', listener: 'default', isTls: true }, 'User:admin', 'PLAIN')
const closing = 'connection: close\r\n'
const statusesOf = (responses: string): number[] =>
  Array.from(responses.matchAll(/HTTP\/1\.1 (\d{3}) /g), ([, status]) => Number(status))

async function openGate (t: Test, socket: LocalSocket, ready = true, hosts = ['console.example.com:8443']) {
  const metadata = { ready, cluster: { brokers: [] } as never }
  const gate = new ConsoleGate({ socket, dialAt: newLocalSocket(), broker, hosts, metadata, logins: undefined })
  t.teardown(() => gate.close())
  const server = await Server.open(t, {}, patient, async () => gate)
  return { server, address: `127.0.0.1:${server.listener.port}` }
}

/** Runs the console's server in this process. */
async function openServer (t: Test, ready?: boolean) {
  const socket = newLocalSocket()
  const inner = new ConsoleServer(echoApps, socket.key)
  const listener = await listenLocally(socket, accepted => inner.accept(accepted.resume()))
  t.teardown(() => listener.close())
  seen.length = 0
  return { socket, ...await openGate(t, socket, ready) }
}

async function readUntil (client: net.Socket, pattern: RegExp): Promise<string> {
  let received = ''
  while (!pattern.test(received)) received += String((await once(client, 'data'))[0])
  return received
}

t.test('a route gets the method, the body and the caller, whatever the client claims', async t => {
  const { address, socket } = await openServer(t)
  const body = 'ü'.repeat(bodyBytesMax / 2)
  const forged = writeDelegation({ caller: admin, hasCookie: true, broker, dialAt: socket })
  for (const method of ['POST', 'PUT', 'PATCH', 'DELETE']) {
    const headers = {
      [delegationHeader]: forged,
      cookie: 'a=b',
      authorization: 'Basic eDp5',
      'transfer-encoding': 'chunked'
    }
    const reply = await send(address, '/api/echo', { method, body, headers })
    t.match(reply.json, { method, digest: digestOf(body), caller: { principal: 'User:ANONYMOUS', host: '127.0.0.1' } })
    t.same([reply.json.headers.cookie, reply.json.headers.authorization], [undefined, undefined])
    t.match(reply.headers, { 'x-content-type-options': 'nosniff', 'content-security-policy': /sandbox/ })
  }
  seen.length = 0
  const headers = { [delegationHeader]: forged }
  t.equal((await send(address, '/ui/../api/echo', { headers })).status, 404, 'a path of the page reaches no route')
  t.same(seen, [])
})

t.test('a connection serves many requests, also pipelined ones, in order', async t => {
  const { server } = await openServer(t)
  const client = await server.connect(t)
  for (let i = 0; i < 3; i++) {
    client.write(request('GET /api/echo'))
    t.equal(statusOf(await readUntil(client, /}}$/)), 200)
  }
  const sizes = Array.from({ length: 200 }, (_, i) => i % 50 === 1 ? 100_000 : i)
  const posts = sizes.map(size => request('POST /api/echo', `content-length: ${size}\r\n`) + 'x'.repeat(size))
  client.write(posts.join('') + request('GET /health') + request('GET /api/echo'))
  const responses = await everything(client)
  t.same(Array.from(responses.matchAll(/"bytes":(\d+)/g), ([, size]) => Number(size)), sizes)
  t.match(responses, /\{"status":"ok"\}\n$/, 'a page for monitoring is still the last response')
})

t.test('requests that end together leave their connections to the console for the next ones', async t => {
  const [socket, count] = [newLocalSocket(), 64]
  const waiting: Array<() => void> = []
  const api = new Hono<RouteEnv>().post('*', async c => {
    await new Promise<void>(resolve => {
      if (waiting.push(resolve) === count) { for (const end of waiting.splice(0)) end() }
    })
    return c.text('done')
  })
  const inner = new ConsoleServer({ ...echoApps, api }, socket.key)
  const listener = await listenLocally(socket, accepted => inner.accept(accepted.resume()))
  t.teardown(() => listener.close())
  let connections = 0
  listener.on('connection', () => connections++)
  const { address } = await openGate(t, socket)
  for (let round = 0; round < 2; round++) {
    await Promise.all(Array.from({ length: count }, () => send(address, '/api/put', { method: 'POST', body: 'a' })))
  }
  t.equal(connections, count)
})

t.test('HEAD, HTTP/1.0, an offered upgrade, and a visit to the root', async t => {
  const { server, address } = await openServer(t)
  const head = await server.ask(t, request('HEAD /api/echo') + request('HEAD /ui'))
  t.same([statusesOf(head), head.includes('{'), head.includes('page')], [[200, 200], false, false])
  t.match(JSON.parse(bodyOf(await server.ask(t, 'GET /api/echo HTTP/1.0\r\n\r\n'))), { method: 'GET' })
  const upgrade = 'connection: upgrade, close\r\nupgrade: h2c\r\ncontent-length: 2\r\n'
  t.match(await server.ask(t, `${request('POST /api/echo', upgrade)}ab`), '"bytes":2')
  t.match(await send(address, '/', { headers: { accept: 'text/html' } }), { status: 302, headers: { location: '/ui' } })
  t.equal((await send(address, '/')).status, 404)
  t.equal((await send(address, '/ui', { method: 'POST' })).status, 405)
})

t.test('a client that expects 100 gets it only if its body is wanted', async t => {
  const { server } = await openServer(t)
  const expecting = (bytes: number): string =>
    request('POST /api/echo', `expect: 100-continue\r\ncontent-length: ${bytes}\r\n`)
  const client = await server.connect(t)
  client.write(expecting(2))
  t.equal(statusOf(await readUntil(client, /\r\n\r\n/)), 100)
  client.write('ab')
  t.match(await readUntil(client, /}}$/), '"bytes":2')
  client.write(expecting(bodyBytesMax + 1))
  t.same(statusesOf(await readUntil(client, /}\n$/)), [413])
})

t.test('a body that is too large, cut off or framed in two ways reaches no route', async t => {
  const { server, address } = await openServer(t)
  const body = 'x'.repeat(bodyBytesMax + 1)
  for (const headers of [{}, { 'transfer-encoding': 'chunked' }]) {
    t.match(await send(address, '/api/echo', { method: 'POST', body, headers }), { status: 413, json: { status: 413 } })
  }
  const hidden = request('GET /api/pid')
  for (
    const [headers, rest] of [
      ['content-length: 5\r\ntransfer-encoding: chunked\r\n', `0\r\n\r\n${hidden}`],
      ['content-length: 0\r\ncontent-length: 36\r\n', hidden],
      ['transfer-encoding: gzip, chunked\r\n', `0\r\n\r\n${hidden}`],
      ['transfer-encoding : chunked\r\n', `0\r\n\r\n${hidden}`],
      ['transfer-encoding: chunked\r\n', `1\r\nx\r\nnonsense\r\n${hidden}`]
    ]
  ) {
    t.same(statusesOf(await server.ask(t, request('POST /api/echo', headers) + rest)), [400], headers!)
  }
  const client = await server.connect(t)
  client.end(`${request('POST /api/echo', 'content-length: 10\r\n')}half`)
  await everything(client)
  const chunked = `${hidden.length.toString(16)}\r\n${hidden}\r\n0\r\n\r\n`
  const response = await server.ask(t, request('GET /api/echo', `transfer-encoding: chunked\r\n${closing}`) + chunked)
  t.same([statusesOf(response), seen.map(({ target }) => target)], [[200], ['/api/echo']], 'nor does the body of a GET')
})

t.test('a foreign origin or host reaches no route', async t => {
  const { address } = await openServer(t)
  const status = async (headers: Record<string, string>): Promise<number> =>
    (await send(address, '/api/echo', { method: 'POST', headers })).status
  const origins = ['null', 'http://evil.example', 'http://127.0.0.1:1', `http://${address}.evil.example`, 'file://']
  for (const origin of [...origins, 'https://console.example.com']) t.equal(await status({ origin }), 403, origin)
  t.equal(await status({ 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'image' }), 403)
  for (const host of ['evil.example', '127.0.0.1.evil.example:9092', 'localhost.', 'mq.example.com.evil.example']) {
    t.equal(await status({ host, origin: `http://${host}` }), 421, host)
  }
  t.equal(await status({ host: 'evil.example@localhost' }), 400)
  t.equal((await send(address, '/ui', { headers: { host: 'evil.example' } })).status, 421)
  t.equal((await send(address, '/api/v1/logout', { method: 'POST', headers: { host: 'evil.example' } })).status, 421)
  t.same(seen, [])

  // A forwarded port differs from the broker's, and a proxy may end TLS or replace the host.
  for (const host of ['localhost:18080', '[::1]:9092', 'ringmq-0:9092', 'mq.example.com', 'console.example.com:8443']) {
    for (const scheme of ['http', 'https']) t.equal(await status({ host, origin: `${scheme}://${host}` }), 200, host)
  }
  t.equal(await status({ origin: 'https://console.example.com:8443', 'x-forwarded-for': '192.0.2.1' }), 200)
  t.equal((await send(address, '/health', { headers: { host: 'evil.example', origin: 'null' } })).status, 200)
})

t.test('without a login or a listed host, nginx gets no console, even with its default settings', async t => {
  const { server } = await openGate(t, (await openServer(t)).socket, true, [])
  const heads = ['HTTP/1.0', 'HTTP/1.1\r\nx-forwarded-proto: https', 'HTTP/1.1']
  const responses = heads.map(head => server.ask(t, `GET /api/echo ${head}\r\nhost: 127.0.0.1\r\n${closing}\r\n`))
  t.same((await Promise.all(responses)).flatMap(statusesOf), [403, 403, 200])
})

t.test('the console waits for the metadata', async t => {
  const { address } = await openServer(t, false)
  for (const path of ['/ui', '/api/echo']) {
    t.match(await send(address, path), { status: 503, json: { detail: 'this broker is starting' } })
  }
})

t.test('a route learns that its client has left, and waits for one that does not read', async t => {
  const { server, address } = await openServer(t)
  const client = await server.connect(t)
  client.write(request('GET /api/hang'))
  const silent = await open(address, '/api/silent')
  const unread = await open(address, '/api/flood')
  await until(() => seen.length === 3)
  await until(async () => {
    const before = flood.bytes
    for (let i = 0; i < 20; i++) await send(address, '/health')
    return flood.bytes === before
  })
  t.ok(flood.bytes < 64 << 20, 'the buffers on the way are bounded')
  t.notOk(seen.some(({ signal }) => signal.aborted))
  for (const stream of [client, silent, unread]) stream.destroy()
  await until(() => seen.every(({ signal }) => signal.aborted))
})

t.test('a request may have 64 KiB of headers', async t => {
  const { address } = await openServer(t)
  const long = 'a'.repeat(65_000)
  for (const name of ['authorization', 'cookie', 'last-event-id']) {
    t.equal((await send(address, '/api/echo', { headers: { [name]: long } })).status, 200, name)
  }
  t.equal((await send(address, `/api/echo?cursor=${long}`)).status, 200)
})

t.test('a principal keeps only its share of idle connections', async t => {
  const { server } = await openServer(t)
  const clients: net.Socket[] = []
  const isKept = async (): Promise<boolean> => {
    const client = await server.connect(t)
    clients.push(client)
    client.write('GET /api/pid HTTP/1.1\r\nhost: localhost\r\n\r\n')
    return !(await readUntil(client, /\r\n\r\n/)).includes(closing)
  }
  while (clients.length < 300 && await isKept());
  t.equal(clients.length, 257)
  clients[0]!.destroy()
  await until(isKept)
})

t.test('waiting requests leave room for others', async t => {
  const { address } = await openServer(t)
  const polls = await Promise.all(Array.from({ length: 128 }, async () => await open(address, '/api/silent?wait=1s')))
  t.match(await send(address, '/api/silent?wait=1s'), { status: 429, json: { detail: /128 long polls/ } })
  t.equal((await send(address, '/api/v1/groups/g/read', { method: 'POST', body: { wait: '1s' } })).status, 429)
  t.equal((await send(address, '/api/echo')).status, 200)
  for (const poll of polls) poll.destroy()
  await until(async () => (await send(address, '/api/echo?wait=0')).status === 200)
})

t.test('the local sockets serve no peer without their key', async t => {
  const { socket } = await openServer(t)
  const responseTo = async ({ address }: LocalSocket, bytes: string | Uint8Array): Promise<string> => {
    const peer = net.connect(address)
    peer.write(bytes)
    return await text(peer).catch(() => '')
  }
  const delegation = writeDelegation({ caller: admin, hasCookie: false, broker, dialAt: socket })
  const asAdmin = (key: string): string =>
    request('GET /api/echo', `${keyHeader}: ${key}\r\n${delegationHeader}: ${delegation}\r\n${closing}`)
  t.equal(await responseTo(socket, asAdmin(newLocalSocket().key)), '')
  t.match(await responseTo(socket, asAdmin(socket.key)), 'User:admin')

  const port = new DialPort({ route: () => ({ kind: 'refused', reason: 'routed' }), accept: () => t.fail('accepted') })
  await port.listen()
  t.teardown(() => port.close())
  const dialing = (key: string): Buffer => dialFrame({ key, caller: admin, to: broker })
  for (const bytes of [dialing(socket.key), dialing(''), '\0\0\0\x04null', '\0\0\0\0', 'x'.repeat(20_000)]) {
    t.equal(await responseTo(port.socket, bytes), '')
  }
  t.match(await responseTo(port.socket, dialing(port.socket.key)), 'routed')
})

async function openProcess (t: Test, entry: string, limits: Partial<typeof consoleLimits> = {}, spareBytes = Infinity) {
  const socket = newLocalSocket()
  const warnings: string[] = []
  const logger = { info: () => {}, warn: (_: unknown, line: string) => warnings.push(line) } as never
  const options = { socket, entry: new URL(entry, import.meta.url), logger, limits: { ...consoleLimits, ...limits } }
  const child = new ConsoleProcess({ ...options, memoryBytes: 512 << 20, canSpare: bytes => bytes <= spareBytes })
  await child.listen()
  t.teardown(async () => await child.close())
  return { child, socket, warnings }
}

t.test("the process's heap fits the memory limit", async t => {
  const { address } = await openGate(t, (await openProcess(t, './echo-main.ts')).socket)
  const heapMib = Number((await send(address, '/api/heap')).json) / 2 ** 20
  t.ok(heapMib >= 128 && heapMib <= 160, `${heapMib} MiB with the young generation`)
})

t.test('where little memory is spare, the process starts with a small young generation', async t => {
  const { address } = await openGate(t, (await openProcess(t, './echo-main.ts', {}, leanStartBytes)).socket)
  const heapMib = Number((await send(address, '/api/heap')).json) / 2 ** 20
  t.ok(heapMib >= 128 && heapMib <= 132, `${heapMib} MiB with the young generation`)
})

t.test('when the process dies, open requests fail and the next one starts another', async t => {
  const { child, socket, warnings } = await openProcess(t, './echo-main.ts')
  const { address } = await openGate(t, socket)
  const hanging = send(address, '/api/hang')
  const stream = await open(address, '/api/silent')
  const { json: first } = await send(address, '/api/pid')
  process.kill(first, 'SIGKILL')
  t.match(await hanging, { status: 503, json: { detail: /may have taken effect/ } })
  await t.rejects(text(stream), { code: 'ECONNRESET' }, 'a stream does not look complete')
  await until(() => warnings.length > 0)
  const { json: second } = await send(address, '/api/pid')
  t.type(second, 'number')
  t.not(second, first)
  await child.close()
  t.ok(hasEnded(second), 'which ends with the broker')
})

t.test('a process that is ended for lack of memory does not start again at once', async t => {
  const { child, socket, warnings } = await openProcess(t, './echo-main.ts', { pauseMs: 600_000 })
  const { address } = await openGate(t, socket)
  const { json: pid } = await send(address, '/api/pid')
  t.equal(child.pid, pid)
  child.evict()
  await until(() => hasEnded(pid))
  t.equal((await send(address, '/api/pid')).status, 503)
  t.match(warnings, [/for lack of memory/])
})

t.test('the process does not start unless the broker can spare its memory', async t => {
  const { child, socket, warnings } = await openProcess(t, './echo-main.ts', { pauseMs: 600_000 }, leanStartBytes - 1)
  const { address } = await openGate(t, socket)
  const json = {
    detail: /was not run, because the broker is short of memory/,
    code: 'POLICY_VIOLATION',
    canRetry: true
  }
  const refusal = { status: 503, headers: { 'retry-after': '10' }, json }
  t.match(await send(address, '/api/pid'), refusal)
  t.match(await send(address, '/api/echo', { method: 'POST', body: 'x'.repeat(1 << 20) }), refusal, 'during the pause')
  t.equal(child.pid, undefined)
  t.match(warnings, [/cannot start for lack of memory/])
})

t.test('an idle process ends, but never under a request', async t => {
  const { socket, warnings } = await openProcess(t, './echo-main.ts', { idleMs: 1 })
  const delegation = writeDelegation({ caller: admin, hasCookie: false, broker, dialAt: socket })
  const pidNow = async (): Promise<number> => {
    const peer = net.connect(socket.address)
    peer.write(
      request('GET /api/pid', `${keyHeader}: ${socket.key}\r\n${delegationHeader}: ${delegation}\r\n${closing}`)
    )
    return JSON.parse(bodyOf(await text(peer)))
  }
  // Each request arrives about when the process reports that it is idle.
  const pids = new Set<number>()
  for (let round = 0; round < 300 && pids.size < 3; round++) {
    pids.add(await pidNow())
    for (let turn = 0; turn < 5 * round; turn++) await setImmediate()
  }
  await until(() => [...pids].every(hasEnded))
  t.same(warnings, [])
})

t.test('a process that cannot start gives a clear response, and is not started for each request', async t => {
  const { socket, warnings } = await openProcess(t, './http-kit.ts', { pauseMs: 600_000 })
  const { address } = await openGate(t, socket)
  for (let i = 0; i < 3; i++) t.match(await send(address, '/ui'), { status: 503, json: { detail: /cannot start/ } })
  t.same(warnings, ["the console's process could not start"])
})
