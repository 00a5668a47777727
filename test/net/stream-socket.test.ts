/** What connections expect of a socket, for both ways of reading TCP and TLS. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { seededRandom } from '../../src/base/prng.ts'
import { innerOf, type NodeSocket } from '../../src/net/client-socket.ts'
import { openSocket } from '../../src/net/node-sockets.ts'
import { aheadBytesMax } from '../../src/net/read-ahead.ts'
import { encryptedBytesRead } from '../../src/net/socket-internals.ts'
import { grownBytes, narrowSliceBytes, narrowSlicesMin } from '../../src/net/stream-socket.ts'
import { until } from '../support/until.ts'
import { connectedPair, type Pair, type SocketKind, testEachSocket } from './socket-kinds.ts'

async function setUp (t: Test, kind: SocketKind, { halfOpen = false } = {}) {
  const server = {
    socket: undefined as unknown as NodeSocket,
    buffer: (): Uint8Array => shared,
    /** Returns whether reading goes on. */
    onRead: (): boolean => true,
    dueBytes: (): number => 0,
    chunks: [] as Buffer[],
    bytes: 0,
    events: [] as string[]
  }
  const shared = new Uint8Array(65536)
  const pair = await connectedPair(kind, handle => {
    const callback = (count: number, buffer: Uint8Array): boolean => {
      server.chunks.push(Buffer.from(buffer.subarray(0, count)))
      server.bytes += count
      return server.onRead()
    }
    const ended = (): number => server.events.push(`ended after ${server.bytes}`)
    const read = { buffer: () => server.buffer(), callback, dueBytes: () => server.dueBytes() }
    server.socket = openSocket(handle, read, halfOpen ? ended : undefined)
    server.socket.on('error', () => server.events.push('error'))
    server.socket.on('close', () => server.events.push(`closed after ${server.bytes}`))
    server.socket.resume()
  })
  const received: Buffer[] = []
  pair.client.on('error', () => {}).on('data', (chunk: Buffer) => received.push(chunk))
  t.teardown(() => {
    pair.close()
    server.socket.destroy()
  })
  return { ...pair, server, received }
}

const sizeOf = (chunks: readonly Buffer[]): number => chunks.reduce((sum, { length }) => sum + length, 0)

t.test("this version of Node lets TLS decrypt into the reader's buffers", async t => {
  const { server, client } = await setUp(t, 'tls')
  client.write('abc')
  await until(() => server.bytes === 3)
  t.equal(innerOf(server.socket).listenerCount('data'), 0)
})

testEachSocket('no bytes arrive during a pause or within a resume, and none are lost', async (t, kind) => {
  const { server, client } = await setUp(t, kind)
  const random = seededRandom(3)
  const stream = randomBytes(1_000_000)
  let [isPaused, violations, pauses] = [false, 0, 0]
  server.dueBytes = () => Math.floor(random.next() * 50_000)
  server.buffer = () => new Uint8Array(1 + Math.floor(random.next() * 30_000))
  server.onRead = () => {
    if (isPaused) violations++
    if (random.next() < 0.5) return true
    pauses++
    isPaused = true
    setImmediate(() => {
      server.socket.resume()
      isPaused = false
    })
    if (random.next() < 0.5) return false
    server.socket.pause()
    return true
  }
  for (let at = 0; at < stream.length; at += 7000) client.write(stream.subarray(at, at + 7000))
  await until(() => server.bytes === stream.length)
  t.ok(Buffer.concat(server.chunks).equals(stream))
  t.equal(violations, 0)
  t.ok(pauses > 10)
})

testEachSocket('the end of the stream comes after the bytes that wait for a resume', async (t, kind) => {
  for (const halfOpen of [false, true]) {
    const { server, client, received } = await setUp(t, kind, { halfOpen })
    server.buffer = () => new Uint8Array(1000)
    server.onRead = () => {
      setImmediate(() => server.socket.resume())
      return false
    }
    server.dueBytes = () => aheadBytesMax
    client.end(Buffer.alloc(40_000))
    await until(() => server.events.length > 0)
    t.same(server.events, [halfOpen ? 'ended after 40000' : 'closed after 40000'])
    if (!halfOpen) continue
    server.socket.write(Buffer.from('late'))
    server.socket.end()
    await once(client, 'close')
    t.equal(Buffer.concat(received).toString(), 'late', 'a half-closed client still gets responses')
  }
})

testEachSocket('a write is finished when the socket says so, and its memory can be reused', async (t, kind) => {
  const { server: { socket }, client, received } = await setUp(t, kind)
  const random = seededRandom(5)
  const expected: Buffer[] = []
  const released: number[] = []
  const first = Buffer.from('short')
  socket.write(first)
  t.equal(socket.writableLength, 0, 'a short write to an idle socket finishes at once')
  expected.push(Buffer.from(first))
  first.fill(0)
  for (let round = 0; round < 60; round++) {
    const pieces = Array.from(
      { length: 1 + round % 4 },
      () => randomBytes(Math.floor(random.next() ** 4 * 300_000))
    )
    expected.push(Buffer.concat(pieces))
    const release = (): void => {
      released.push(round)
      for (const piece of pieces) piece.fill(0)
    }
    socket.cork()
    for (const piece of pieces) socket.write(piece)
    socket.uncork()
    if (socket.writableLength === 0) release()
    else socket.write(new Uint8Array(0), release)
    if (random.next() < 0.5) await nextTurn()
  }
  socket.destroySoon()
  await once(client, 'close')
  t.ok(Buffer.concat(received).equals(Buffer.concat(expected)), 'and all of it leaves before the socket closes')
  t.same(released.toSorted((a, b) => a - b), Array.from({ length: 60 }, (_, round) => round))
})

testEachSocket('a write that never leaves is reported as failed', async (t, kind) => {
  const { server, client } = await setUp(t, kind)
  client.pause()
  const results: boolean[] = []
  server.socket.write(new Uint8Array(64 << 20))
  server.socket.write(new Uint8Array(0), error => results.push(error instanceof Error))
  await nextTurn()
  t.same(results, [])
  server.socket.destroy()
  await until(() => server.events.length > 0 && results.length > 0)
  t.same(results, [true])
})

t.test('a response that follows the end of a client is dropped without an error to log', async t => {
  const { server, client } = await setUp(t, 'tls')
  innerOf(server.socket).on('end', () => server.socket.write(Buffer.from('late')))
  client.end()
  await until(() => server.events.length > 0)
  t.same(server.events, ['closed after 0'])
})

t.test('OpenSSL gets one slice at a time, however much is unsent', async t => {
  const { server: { socket }, client, received } = await setUp(t, 'tls')
  let most = 0
  client.on('data', () => {
    most = Math.max(most, innerOf(socket).writableLength)
  })
  socket.write(new Uint8Array(8 << 20))
  most = innerOf(socket).writableLength
  await until(() => sizeOf(received) === 8 << 20)
  t.equal(most, 64 * 1024)
})

t.test('a socket writes narrow slices until it may grow, and is charged once', async t => {
  const { server: { socket }, received } = await setUp(t, 'tls')
  const bytes = randomBytes((narrowSlicesMin + 20) * narrowSliceBytes)
  const asked: number[] = []
  socket.chargeTo!({ growBuffers: wanted => asked.push(wanted) > 2 })
  socket.write(bytes)
  t.equal(innerOf(socket).writableLength, narrowSliceBytes)
  t.same(asked, [], 'the first slices ask for nothing')
  await until(() => sizeOf(received) === bytes.length)
  t.ok(Buffer.concat(received).equals(bytes))
  t.same(asked, Array(3).fill(grownBytes.writing))
})

/** Sends one byte, and calls `meanwhile` when the server has read it and is about to read ahead. */
async function beginFrame (t: Test, meanwhile: (pair: Pair) => void, mayGrow = true) {
  const { server, ...pair } = await setUp(t, 'tls')
  server.socket.chargeTo!({ growBuffers: () => mayGrow })
  server.socket.pause()
  await new Promise(resolve => pair.client.write('a', resolve))
  server.dueBytes = () => {
    if (server.bytes === 1) meanwhile(pair)
    return aheadBytesMax
  }
  server.socket.resume()
  return { server, ...pair }
}

const withPromptLoopback = { skip: process.platform !== 'linux' && 'needs writes that arrive at once' }

for (const mayGrow of [true, false]) {
  t.test(`the rest of a frame is read ahead only if the socket may grow (${mayGrow})`, withPromptLoopback, async t => {
    const rest = randomBytes(20_000)
    const { server } = await beginFrame(t, ({ client }) => client.write(rest), mayGrow)
    await until(() => server.bytes === 1 + rest.length)
    t.ok(Buffer.concat(server.chunks.slice(1)).equals(rest))
    t.equal(encryptedBytesRead(innerOf(server.socket)) < rest.length, mayGrow)
  })
}

t.test('a frame whose rest has not arrived is completed later', async t => {
  const { server, client } = await beginFrame(t, () => {})
  await until(() => server.bytes === 1)
  client.end('bc')
  await until(() => server.events.length > 0)
  t.same(server.events, ['closed after 3'])
})

t.test('a reset that reading ahead meets is an error', withPromptLoopback, async t => {
  const { server } = await beginFrame(t, ({ wire }) => wire.resetAndDestroy())
  await until(() => server.events.includes('closed after 1'))
  t.same(server.events, ['error', 'closed after 1'])
})

for (const kind of ['tls', 'tls with data events'] as const) {
  t.test(`a damaged record closes the connection (${kind})`, async t => {
    const { server, wire } = await setUp(t, kind)
    wire.write(Buffer.concat([Buffer.of(0x17, 3, 3, 0, 40), Buffer.alloc(40)]))
    await until(() => server.events.length === 2)
    t.same(server.events, ['error', 'closed after 0'])
  })
}
