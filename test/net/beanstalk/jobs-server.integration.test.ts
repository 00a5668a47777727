// own process: it measures the memory of the process
/**
 * Cases that scripts for a real beanstalkd cannot cover: failing leaders, exhausted memory, flooding and slow clients.
 */
import { once } from 'node:events'
import net from 'node:net'
import { text as textOf } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { until } from '../../support/until.ts'
import { startServer, type TestServer } from './kit.ts'
import { play } from './play.ts'

async function start (t: Test, options: Parameters<typeof startServer>[0] = {}): Promise<TestServer> {
  const server = await startServer(options)
  t.teardown(async () => await server[Symbol.asyncDispose]())
  return server
}

/** Returns all that comes until the server ends the connection. */
async function responsesTo (port: number, pieces: Iterable<Uint8Array | string>): Promise<string> {
  const socket = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true })
  let text = ''
  socket.on('data', bytes => {
    text += String(bytes)
  })
  for (const piece of pieces) await new Promise(resolve => socket.write(piece, resolve))
  socket.end()
  await once(socket, 'end')
  return text
}

t.test('a stream of commands means the same however it is cut', async t => {
  const commands: string[] = ['watch fax']
  for (let i = 1; i <= 60; i++) {
    commands.push(
      `use ${i % 2 === 0 ? 'fax' : 'default'}`,
      `put 0 0 60 ${i}\r\n${'\r\n'.repeat(i).slice(0, i)}`,
      'x'.repeat(i * 9),
      'reserve-with-timeout 0',
      `release ${i} 5 0`,
      'peek-ready',
      `delete ${i}`,
      `put 0 0 1 70000\r\n${'y'.repeat(70000)}`,
      'put 0 0 1 2\r\nabcd',
      `delete ${i}`
    )
  }
  const stream = Buffer.from(commands.join('\r\n') + '\r\n')
  const whole = await responsesTo((await start(t)).port, [stream])
  t.ok(
    whole.includes('RESERVED') && whole.includes('JOB_TOO_BIG') && whole.includes('EXPECTED_CRLF') &&
      whole.includes('RELEASED')
  )
  for (const isFar of [false, true]) {
    const random = seededRandom(isFar ? 3 : 4)
    const pieces: Uint8Array[] = []
    for (let at = 0; at < stream.length;) {
      const size = 1 + Math.floor(random.next() * (random.next() < 0.5 ? 30 : 30_000))
      pieces.push(stream.subarray(at, at += size))
    }
    t.equal(await responsesTo((await start(t, { isFar })).port, pieces), whole)
  }
})

t.test('a client that leaves does not wait any more, and a job that comes for it all the same is for others', async t => {
  const { port, leader, time } = await start(t, { isFar: true })
  await play(port, 'a+ reserve\n10\na leave', time)
  await until(() => leader.waiting === 0)
  // The job and the end of the wait are on their way at the same time.
  const waiting = net.connect(port, '127.0.0.1')
  waiting.write('reserve\r\n')
  await until(() => leader.waiting === 1)
  leader.ask({
    kind: 'put-jobs',
    jobs: [{ tube: 'default', priority: 0, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.from('x') }]
  }, () => waiting.destroy())
  await until(() => leader.reserved === 0)
  t.match(await play(port, 'b reserve-with-timeout 0', time), /RESERVED 1 1/)
})

t.test('a leader that fails', async t => {
  const { port, leader, time } = await start(t)
  await play(port, 'a put 0 0 60 1~x', time)
  const socket = net.connect(port, '127.0.0.1')
  const ask = async (text: string): Promise<string> => {
    socket.write(text)
    return String((await once(socket, 'data'))[0])
  }
  t.equal(await ask('reserve\r\n'), 'RESERVED 1 1\r\nx\r\n')
  leader.errorCode = ErrorCode.NOT_ENOUGH_REPLICAS
  t.equal(await ask('put 0 0 60 1\r\nx\r\n'), 'INTERNAL_ERROR\r\n')
  t.equal(await ask('delete 1\r\n'), 'INTERNAL_ERROR\r\n')
  t.equal(await ask('release 1 0 0\r\n'), 'INTERNAL_ERROR\r\n')
  t.equal(await ask('reserve\r\n'), 'INTERNAL_ERROR\r\n')
  t.equal(await ask('stats\r\n'), 'INTERNAL_ERROR\r\n')
  leader.errorCode = ErrorCode.KAFKA_STORAGE_ERROR
  t.equal(await ask('put 0 0 60 1\r\nx\r\n'), 'OUT_OF_MEMORY\r\n')
  leader.errorCode = ErrorCode.NONE
  t.equal(await ask('delete 1\r\n'), 'DELETED\r\n', 'the client still has its reservation')
  socket.destroy()
})

t.test('a server that stops takes no jobs, and its clients can finish theirs', async t => {
  const { port, server, leader, time } = await start(t)
  await play(port, 'a put 0 0 60 1~x\na put 0 0 60 1~y', time)
  const socket = net.connect(port, '127.0.0.1')
  let text = ''
  socket.on('data', bytes => {
    text += String(bytes)
  })
  socket.write('reserve\r\nreserve\r\n')
  await until(() => text.includes('y\r\n'))
  server.quiesce()
  socket.write('put 0 0 60 1\r\nx\r\ndelete 1\r\nreserve\r\n')
  await until(() => leader.waiting === 1)
  t.equal(server.openCommands, 0, 'nobody waits for a client that waits for a job')
  server.end()
  await once(socket, 'close')
  t.match(text, /DRAINING\r\nDELETED\r\n$/)
  t.equal(leader.reserved + leader.waiting, 0, 'the other job is given back')
})

t.test('memory for bodies is shared, and a connection waits if none is free', async t => {
  const { port, server } = await start(t, { isFar: true, memoryBytes: 256 * 1024 })
  const put = (bytes: number): string => `put 0 0 60 ${bytes}\r\n${'x'.repeat(bytes)}\r\n`
  const responses = await Promise.all(
    Array.from({ length: 20 }, async (_, i) => await responsesTo(port, [put(2500 * i), put(10), put(3000)]))
  )
  for (const response of responses) t.match(response, /^(INSERTED \d+\r\n){3}$/)
  t.equal(server.pool.lentBytes, 0)
})

t.test('a put that finds no memory when the reserve before it ends waits, although its client sends on', async t => {
  const memoryBytes = 256 * 1024
  const { port, server, leader, time } = await start(t, { memoryBytes })
  const held = server.pool.acquire(memoryBytes)!
  const socket = net.connect({ port, host: '127.0.0.1', noDelay: true })
  const responses = textOf(socket)
  socket.write(`reserve-with-timeout 1\r\nput 0 0 60 60000\r\n${'x'.repeat(8000)}`)
  await until(() => leader.waiting === 1)
  await time.sleep(2000)
  await until(() => server.pool.isAwaited)
  // With the backlog used up, a further read would cost the client its connection.
  let addedBytes = 0
  while (server.backlog.add(8000, 0)) addedBytes += 8000
  await new Promise(resolve => socket.write(`${'x'.repeat(52_000)}\r\n`, resolve))
  await time.sleep(1)
  server.backlog.remove(addedBytes)
  server.pool.release(held)
  socket.end()
  t.equal(await responses, 'TIMED_OUT\r\nINSERTED 1\r\n')
})

t.test('a client that sends and does not read is not read either', async t => {
  const { port, server, time } = await start(t)
  await play(port, 'a put 0 0 60 60000~x{60000}', time)
  const socket = net.connect(port, '127.0.0.1')
  socket.pause()
  const peeks = Buffer.from('peek 1\r\n'.repeat(10_000))
  let sent = 0
  // Buffers of the system on both sides take some megabytes; 600 MB of answers would follow from each piece.
  while (
    sent < 200 &&
    await Promise.race([
      new Promise<boolean>(resolve => socket.write(peeks, () => resolve(true))),
      new Promise<boolean>(resolve => setTimeout(() => resolve(false), 500))
    ])
  ) sent++
  t.ok(sent < 200, `${sent} pieces`)
  t.ok(process.memoryUsage().arrayBuffers < 300e6)
  t.match(await play(port, 'b peek 2', time), /NOT_FOUND/, 'others are served')
  socket.destroy()
  await until(() => server.openCommands === 0)
})

t.test('the body of a job must go on', async t => {
  const { port, server, leader } = await start(t)
  const slow = net.connect(port, '127.0.0.1')
  const idle = net.connect(port, '127.0.0.1')
  slow.write(`put 0 0 60 10000\r\n${'x'.repeat(5000)}`)
  idle.write('put 0 0 60 10')
  await until(() => server.pool.lentBytes > 0)
  server.sweep(5000)
  server.sweep(50_000)
  idle.write('\r\n0123456789\r\n')
  t.equal(String((await once(idle, 'data'))[0]), 'INSERTED 1\r\n')
  server.sweep(20_000)
  await once(slow, 'close')
  t.equal(server.pool.lentBytes, 0)
  t.equal(leader.reserved, 0)
  idle.destroy()
})

t.test('a client watches a thousand tubes at most', async t => {
  const { port } = await start(t)
  const responses = await responsesTo(port, [
    Array.from({ length: 1005 }, (_, i) => `watch fax${i}\r\n`).join('') +
    'watch fax7\r\nignore fax7\r\nwatch gas\r\nwatch hay\r\n'
  ])
  t.match(
    responses,
    /WATCHING 1000\r\n(OUT_OF_MEMORY\r\n){6}WATCHING 1000\r\nWATCHING 999\r\nWATCHING 1000\r\nOUT_OF_MEMORY\r\n$/
  )
})

t.test('more connections than allowed are closed', async t => {
  const { port } = await start(t, { connectionsMax: 1 })
  const first = net.connect(port, '127.0.0.1')
  first.write('use x\r\n')
  await once(first, 'data')
  const second = net.connect(port, '127.0.0.1')
  second.on('error', () => {})
  await once(second, 'close')
  first.write('use y\r\n')
  t.equal(String((await once(first, 'data'))[0]), 'USING y\r\n')
  first.destroy()
})

t.test('an HTTP request closes the connection before its body runs', async t => {
  const { port } = await start(t)
  const body = '\r\nput 0 0 60 1\r\nx\r\n'
  const long = 'x'.repeat(300)
  const heads = ['POST / HTTP/1.1', `POST /${long} HTTP/1.1\r\nHost: ${long}`, 'POST http://a/ HTTP/1.0', 'host: a']
  for (const head of heads) {
    const socket = net.connect(port, '127.0.0.1').on('error', () => {}).resume()
    socket.write(`${head}\r\n${body}`)
    await new Promise(resolve => socket.on('close', resolve))
  }
  const responses = await responsesTo(port, ['POST\r\nhelp\r\npeek-ready\r\n'])
  t.equal(responses, 'UNKNOWN_COMMAND\r\nUNKNOWN_COMMAND\r\nNOT_FOUND\r\n')
})

t.test('clients that only announce a job hold up no other', async t => {
  const { port, server } = await start(t, { memoryBytes: 128 * 1024 })
  const sockets = Array.from({ length: 64 }, () => net.connect(port, '127.0.0.1'))
  await Promise.all(sockets.map(async socket => {
    socket.write('use a\r\nput 0 0 60 65000\r\nxxxx')
    await once(socket, 'data')
  }))
  t.equal(server.pool.lentBytes, 0)
  t.equal(await responsesTo(port, [`put 0 0 60 65000\r\n${'y'.repeat(65000)}\r\n`]), 'INSERTED 1\r\n')
  sockets[0]!.write(`${'z'.repeat(64996)}\r\n`)
  await once(sockets[0]!, 'data')
  t.equal(await responsesTo(port, ['peek 2\r\n']), `FOUND 2 65000\r\nxxxx${'z'.repeat(64996)}\r\n`)
  for (const socket of sockets) socket.destroy()
})

t.test('a worker that leaves is lost, but a stop and an unanswered reserve cost its jobs nothing', async t => {
  const { port, server, leader } = await start(t)
  const postponed: unknown[] = []
  const ask = leader.ask.bind(leader)
  leader.ask = (request, respond) => {
    if (request.kind === 'abandon-jobs') postponed.push(request.postpone)
    ask(request, respond)
  }
  const work = async (commands: string): Promise<net.Socket> => {
    const socket = net.connect(port, '127.0.0.1').on('error', () => {})
    socket.write(commands)
    await once(socket, 'data')
    return socket
  }
  await responsesTo(port, ['put 0 0 60 1\r\nx\r\n'])
  ;(await work('reserve\r\nreserve\r\n')).resetAndDestroy()
  await until(() => postponed.length === 2)
  t.same(postponed.splice(0), [true, false], 'the reserve that waits, and the job that it has')
  const socket = await work('reserve\r\n')
  server.end()
  t.same(postponed, [true])
  socket.destroy()
})
