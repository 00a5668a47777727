import { once } from 'node:events'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { exchange, ResponseTooLarge } from '../../src/base/http-exchange.ts'

/** Starts a server, and returns a function that creates requests to it. */
async function serve (t: Test, listener: http.RequestListener) {
  const server = http.createServer(listener).listen(0, '127.0.0.1')
  t.teardown(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  return (options: http.RequestOptions = {}) => http.request({ host: '127.0.0.1', port, agent: false, ...options })
}

t.test('reads a body up to the limit, and refuses a larger one', async t => {
  const request = await serve(t, (request, response) => {
    text(request).then(body => response.writeHead(302, { location: '/other' }).end(body))
  })
  const { status, headers, body } = await exchange(request({ method: 'POST' }), { body: 'four', bytesMax: 4 })
  t.same([status, headers.location, body.toString()], [302, '/other', 'four'])
  const larger = exchange(request({ method: 'POST' }), { body: 'fives', bytesMax: 4 })
  t.type(await larger.catch((error: unknown) => error), ResponseTooLarge)
})

t.test('does not wait for an unwanted body, and closes its connection', async t => {
  let closed: Promise<unknown> | undefined
  const request = await serve(t, (_, response) => {
    closed = once(response, 'close')
    response.writeHead(503).write('endless')
  })
  const { status, body } = await exchange(request(), { bytesMax: 100, wantsBody: status => status === 200 })
  t.same([status, body.length], [503, 0])
  await closed
})

t.test('an upgrade counts as a response', async t => {
  const request = await serve(t, ({ socket }) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: other\r\n\r\n')
  })
  t.equal((await exchange(request(), { bytesMax: 100 })).status, 101)
})

t.test('fails if the body is cut off', async t => {
  const request = await serve(t, ({ socket }) => socket.end('HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf'))
  await t.rejects(exchange(request(), { bytesMax: 100 }), { code: 'ECONNRESET' })
})

t.test('a shared agent keeps its connection, and a signal ends the wait for it', async t => {
  const request = await serve(t, ({ url, socket }, response) => {
    if (url !== '/silent') response.end(String(socket.remotePort))
  })
  const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
  const portSeen = async (): Promise<string> => (await exchange(request({ agent }), { bytesMax: 9 })).body.toString()
  t.equal(await portSeen(), await portSeen())

  const [first, second] = [new AbortController(), new AbortController()]
  const ask = ({ signal }: AbortController) =>
    exchange(request({ agent, path: '/silent', signal }), { bytesMax: 9, signal })
  const [holding, waiting] = [ask(first), ask(second)]
  second.abort()
  await t.rejects(waiting, { name: 'AbortError' })
  first.abort()
  await t.rejects(holding, { name: 'AbortError' })
})
