// own process: it counts resources of the process
import t from 'tap'
import type { HttpLimits, OpenConsole } from '../../../src/net/http/http-server.ts'
import { bodyOf, everything, patient, readBytes, request, Server, statusOf } from './kit.ts'

const hasty: HttpLimits = { ...patient, requestMsMax: 50 }
/** More than the kernel keeps for a client that does not read. */
const hugePage = 'x'.repeat(64 << 20)

t.test('each page is given once, whole, and ends its connection', async t => {
  const server = await Server.open(t)
  for (
    const [path, status, body] of [
      ['/health', 200, '{"status":"ok"}\n'],
      ['/metrics', 200, 'metric 1\n'],
      ['/metrics?name=x', 200, 'metric 1\n'],
      ['/cluster/status', 200, '{"topics":[]}\n']
    ] as const
  ) {
    const response = await server.ask(t, request(`GET ${path}`, 'connection: keep-alive\r\n'))
    t.same([statusOf(response), bodyOf(response)], [status, body], path)
    t.match(response, /\r\nconnection: close\r\n/)
    const head = await server.ask(t, request(`HEAD ${path}`))
    t.same([statusOf(head), bodyOf(head)], [status, ''], `${path}, its head only`)
    t.match(head, `content-length: ${body.length}\r\n`)
  }
  await server.ended(8)
  t.ok(server.closed.every(reason => reason === ''), 'which is no news')
})

t.test('what is not served, and pages that cannot be made', async t => {
  const server = await Server.open(t, {
    health: () => ({ healthy: false, text: { status: 'degraded' } }),
    metrics: async () => {
      throw new Error('no numbers')
    },
    clusterStatus: () => {
      throw new Error('no topics')
    }
  })
  for (
    const [line, status] of [
      ['GET /', 404],
      ['GET /health/', 404],
      ['HEAD /nothing', 404],
      ['POST /health', 405],
      ['PUT /nothing', 405],
      ['DELETE /metrics', 405],
      ['OPTIONS *', 405],
      ['GET /health', 503],
      ['GET /metrics', 500],
      ['HEAD /cluster/status', 500]
    ] as const
  ) {
    const response = await server.ask(t, request(line))
    t.equal(statusOf(response), status, line)
    if (status === 405) t.match(response, /\r\nallow: GET, HEAD\r\n/)
  }
})

t.test('a request that comes byte by byte', async t => {
  const server = await Server.open(t)
  const client = await server.connect(t)
  const response = everything(client)
  client.setNoDelay(true)
  for (const byte of request('GET /health')) {
    client.write(byte)
    await new Promise(resolve => setImmediate(resolve))
  }
  t.equal(bodyOf(await response), '{"status":"ok"}\n')
})

t.test('what is no HTTP, or too much of it, is said so and ends its connection', async t => {
  const server = await Server.open(t)
  for (
    const [name, bytes, status] of [
      ['a header without a colon', 'GET / HTTP/1.1\r\nbad header without colon\r\n\r\n', 400],
      ['a version of its own', 'GET /health HTTP/9.9\r\n\r\n', 400],
      ['no host', 'GET /health HTTP/1.1\r\n\r\n', 400],
      ['large headers', request('GET /health', `x: ${'a'.repeat(66_000)}\r\n`), 431],
      ['a large path', request(`GET /${'a'.repeat(66_000)}`), 431]
    ] as const
  ) {
    t.equal(statusOf(await server.ask(t, bytes)), status, name)
  }
})

t.test('headers that do not end are refused once, however much comes behind', async t => {
  const server = await Server.open(t)
  await server.ask(t, request('GET /health')) // HTTP is loaded: what comes is looked at read by read
  const response = await server.ask(t, `GET /health HTTP/1.1\r\nx: ${'a'.repeat(66_000 + 4 * readBytes)}`)
  t.equal(response, 'HTTP/1.1 431 Request Header Fields Too Large\r\ncontent-length: 0\r\nconnection: close\r\n\r\n')
})

t.test('a client that is still sending can finish, and gets its response', async t => {
  const server = await Server.open(t)
  const rest = hugePage.slice(0, 16 << 20)
  const announced = `content-length: ${rest.length}\r\n`
  for (
    const [start, status] of [
      ['GET /health?', 431],
      [request('POST /metrics', announced), 405],
      [request('POST /api/v1/topics', announced), 404]
    ] as const
  ) {
    const client = await server.connect(t)
    t.error(await new Promise(resolve => client.write(start + rest, resolve)))
    t.equal(statusOf(await everything(client)), status)
  }

  const strict = await Server.open(t, {}, hasty)
  const client = await strict.connect(t)
  client.write('GET / HTTP/9.9\r\n\r\n')
  await t.resolves(strict.ended(1), 'but it cannot keep the connection')
})

t.test('a body that nobody wants does not keep its request from being answered', async t => {
  const server = await Server.open(t)
  t.equal(
    statusOf(await server.ask(t, request('POST /metrics', 'content-length: 40000\r\n') + 'a'.repeat(40_000))),
    405
  )
  t.equal(
    statusOf(await server.ask(t, request('POST /metrics', 'content-length: 40000\r\n'))),
    405,
    'nor one that does not come'
  )
})

t.test('one request a connection: those sent behind it get no answer, and no page is made for them', async t => {
  let made = 0
  const server = await Server.open(t, {
    metrics: async () => {
      made++
      await new Promise(resolve => setImmediate(resolve))
      return { contentType: 'text/plain', text: 'metric 1\n' }
    }
  })
  for (const behind of [
    request('GET /metrics').repeat(300),
    'GET /metrics HTTP/1.0\r\nconnection: keep-alive\r\n\r\n'.repeat(10),
    'no HTTP at all\r\n\r\n'
  ]) {
    made = 0
    const response = await server.ask(t, request('GET /metrics') + behind)
    t.same([statusOf(response), bodyOf(response)], [200, 'metric 1\n'])
    t.equal(made, 1)
  }
})

t.test('a stream that node gives up ends its connection', async t => {
  const server = await Server.open(t, { metrics: async () => await new Promise<never>(() => {}) })
  t.equal(await server.ask(t, request('GET /metrics') + request('CONNECT x:1')), '')
})

t.test('requests that share a page of metrics also share its encoding', async t => {
  let encodings = 0
  const page = {
    contentType: 'text/plain',
    get text () {
      return `metric ${++encodings}\n`
    }
  }
  const server = await Server.open(t, { metrics: async () => page })
  for (let i = 0; i < 2; i++) t.equal(bodyOf(await server.ask(t, request('GET /metrics'))), 'metric 1\n')
})

t.test('a request has its time: to be sent, to be answered, to be read', async t => {
  for (
    const [name, bytes, own] of [
      ['half a line', 'GET /hea', {}],
      ['half the headers', 'GET /health HTTP/1.1\r\nhost: x\r\n', {}],
      ['more bytes than are kept', request('GET /health', `x:${' '.repeat(150_000)}\r\n`), {}],
      ['a page that is never made', request('GET /metrics'), {
        metrics: async () => await new Promise<never>(() => {})
      }],
      ['an expectation that is not met, and no further request', request('GET /health', 'expect: wonders\r\n'), {}]
    ] as const
  ) {
    const server = await Server.open(t, own, hasty)
    // Bytes that the server has not read turn its close into a reset.
    await server.ask(t, bytes).catch(() => {})
    await server.ended(1)
    t.match(server.closed, [/an HTTP request timed out after 50 ms/], name)
  }
  const server = await Server.open(t, { metrics: async () => ({ contentType: 'text/plain', text: hugePage }) }, hasty)
  const client = await server.connect(t)
  client.pause()
  client.write(request('GET /metrics'))
  await server.ended(1)
  t.match(server.closed, [/an HTTP request timed out after 50 ms/], 'a client that does not read')
})

t.test('nothing waits for the time of a request that is over', async t => {
  const server = await Server.open(t)
  const timers = (): number => process.getActiveResourcesInfo().filter(name => name === 'Timeout').length
  const before = timers()
  const client = await server.connect(t)
  client.write('GET /hea')
  while (timers() === before) await new Promise(resolve => setImmediate(resolve))
  client.write('lth HTTP/1.1\r\nhost: x\r\n\r\n')
  t.equal(statusOf(await everything(client)), 200)
  await server.ended(1)
  t.equal(timers(), before)
})

t.test('a page that the kernel does not take at once arrives whole', async t => {
  const server = await Server.open(t, { metrics: async () => ({ contentType: 'text/plain', text: hugePage }) })
  const client = await server.connect(t)
  client.pause()
  client.write(request('GET /metrics'))
  await server.hasResponded()
  const response = await everything(client)
  t.ok(bodyOf(response) === hugePage)
  await server.ended(1)
  t.same(server.closed, [''])
})

t.test('while clients do not take what they asked for, others get short answers only', async t => {
  const server = await Server.open(t, {
    clusterStatus: () => ({ topics: hugePage }),
    metrics: async () => ({ contentType: 'text/plain', text: 'm'.repeat(2000) })
  })
  const client = await server.connect(t)
  client.pause()
  client.write(request('GET /cluster/status'))
  await server.hasResponded()
  t.equal(statusOf(await server.ask(t, request('GET /metrics'))), 503)
  t.equal(statusOf(await server.ask(t, request('GET /health'))), 200)
  client.destroy()
  await server.ended(3)
  t.equal(statusOf(await server.ask(t, request('GET /metrics'))), 200, 'until it has left')
  t.ok(
    bodyOf(await server.ask(t, request('GET /cluster/status'))).length > hugePage.length,
    'a large answer alone is given'
  )
  t.equal(statusOf(await server.ask(t, request('GET /metrics'))), 200, 'and has been taken')
})

t.test('a client that leaves before its page is made costs nothing', async t => {
  const page = Promise.withResolvers<string>()
  const requested = Promise.withResolvers<void>()
  const server = await Server.open(t, {
    metrics: async () => {
      requested.resolve()
      return { contentType: 'text/plain', text: await page.promise }
    },
    clusterStatus: () => ({ topics: 'x'.repeat(2000) })
  })
  const client = await server.connect(t)
  client.write(request('GET /metrics'))
  await requested.promise
  client.destroy()
  await server.ended(1)
  page.resolve(hugePage)
  await new Promise(resolve => setImmediate(resolve))
  t.equal(statusOf(await server.ask(t, request('GET /cluster/status'))), 200, 'its page is not counted as unsent')
})

t.test('the time that the console needs to load does not count against the first request', async t => {
  const gate: Awaited<ReturnType<OpenConsole>> = {
    serve: async ({ response }) => {
      response.setHeader('connection', 'close').end('the page')
    }
  }
  const loaded = Promise.withResolvers<typeof gate>()
  const asked = Promise.withResolvers<void>()
  const slow = await Server.open(t, {}, { ...patient, requestMsMax: 500 }, async () => {
    asked.resolve()
    return await loaded.promise
  })
  const first = slow.ask(t, request('GET /ui'))
  await asked.promise
  t.equal(await slow.ask(t, 'GET /hea'), '', 'the time limit of a later request has passed')

  const stuck = await Server.open(t, {}, { ...patient, loadMsMax: 10 }, async () => await loaded.promise)
  t.match(await stuck.ask(t, request('GET /ui')), /^HTTP\/1.1 503 [^]*retry-after: 5[^]*still loading the console/)
  loaded.resolve(gate)
  t.equal(bodyOf(await first), 'the page')
  t.equal(bodyOf(await stuck.ask(t, request('GET /ui'))), 'the page')
})
