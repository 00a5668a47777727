/** Connections whose writes pass through a batch, on real sockets and a real ring. */
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import type { Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { seededRandom } from '../../src/base/prng.ts'
import { SendRing, sendRingProblem } from '../../src/runtime/linux/send-ring.ts'
import { nodeSockets } from '../../src/net/node-sockets.ts'
import { Connection } from '../../src/net/connection.ts'
import { FramePool } from '../../src/net/frame-pool.ts'
import { batchedBytesMax, batchMemoryBytes, type Sender, WriteBatch } from '../../src/net/write-batch.ts'
import { WriteJoiner } from '../../src/net/write-joiner.ts'
import { until } from '../support/until.ts'
import { connectedPair, type SocketKind } from './socket-kinds.ts'

const skip = sendRingProblem()
/** A thread may open only a few rings in its life, so the tests share one. */
let sharedRing: SendRing | undefined
t.teardown(() => sharedRing?.close())

function ringWith (changes: (ring: SendRing) => Partial<Sender> = () => ({})): Sender {
  const ring = sharedRing ??= new SendRing(batchMemoryBytes)
  return {
    sendsMax: ring.sendsMax,
    memory: ring.memory,
    problem: undefined,
    queue: (socket, start, bytes) => ring.queue(socket, start, bytes),
    submit: () => ring.submit(),
    close: () => {},
    ...changes(ring)
  }
}

async function setUp (t: Test, count: number, openSender: () => Sender = ringWith, kind: SocketKind = 'tcp') {
  const sent: number[] = []
  const problems: string[] = []
  const batch = new WriteBatch({
    openSender: () => openSender(),
    onSent: writes => sent.push(writes),
    onUnavailable: reason => problems.push(reason)
  })
  const connections: Connection[] = []
  const clients: Socket[] = []
  const dependencies = {
    owner: { handleClosed: () => {}, handleDirty: () => {} },
    limits: { requestBytesMax: 100, unsentBytesMax: 1 << 20 },
    shared: new Uint8Array(100),
    pool: new FramePool(1 << 20),
    joiner: new WriteJoiner(16384),
    sockets: { ...nodeSockets, batch }
  }
  for (let id = 0; id < count; id++) {
    const accept = (handle: unknown, remote: string): unknown =>
      connections.push(new Connection({ ...dependencies, id, handle, remote }))
    clients.push((await connectedPair(kind, accept)).client)
  }
  t.teardown(() => clients.forEach(client => client.destroy()))
  const turn = (work: (connection: Connection) => void): void => {
    batch.begin(2)
    connections.forEach(work)
    batch.end()
  }
  /** Ends the connections, and returns all that each client has got. */
  const received = async (): Promise<string[]> => {
    for (const connection of connections) connection.end('')
    return await Promise.all(clients.map(async client => String(await buffer(client))))
  }
  return { batch, connections, clients, sent, problems, turn, received }
}

function send (connection: Connection, ...texts: string[]): void {
  const parts = texts.map(text => Buffer.from(text))
  for (const part of parts) connection.write(part)
  // A session reuses the memory as soon as it may.
  if (connection.flush()) parts.forEach(part => part.fill('!'))
}

t.test('the writes of a turn leave together, in as many calls as the ring needs', { skip }, async t => {
  const { turn, sent, received, connections } = await setUp(t, 70)
  for (const word of ['a', 'b', 'c']) turn(connection => send(connection, word, String(connection.id)))
  t.same(sent, [64, 6, 64, 6, 64, 6])
  const long = 'x'.repeat(batchedBytesMax)
  turn(connection => send(connection, long))
  t.equal(sent[6], batchMemoryBytes / batchedBytesMax)
  t.same(await received(), connections.map(({ id }) => `a${id}b${id}c${id}${long}`))
})

t.test('nothing overtakes a write that waits in the batch', { skip }, async t => {
  const long = 'x'.repeat(batchedBytesMax + 1)
  const steps: Array<(connection: Connection) => void> = [
    connection => send(connection, long),
    connection => connection.send(Buffer.from(long), { release: () => {} }),
    connection => connection.end('done'),
    connection => connection.destroy('done')
  ]
  const { turn, received } = await setUp(t, steps.length)
  turn(connection => {
    send(connection, 'first')
    steps[connection.id]!(connection)
  })
  t.same(await received(), [`first${long}`, `first${long}`, 'first', 'first'])
})

t.test('a connection that may move has nothing left in the batch', { skip }, async t => {
  const { turn, sent } = await setUp(t, 1)
  turn(connection => {
    send(connection, 'first')
    t.same([connection.isFlushed, sent], [true, [1]])
  })
})

t.test('a full socket blocks nothing, and gets the rest through Node', { skip }, async t => {
  const { turn, connections, sent, received } = await setUp(t, 1)
  let expected = ''
  while (connections[0]!.isFlushed) {
    const text = `${expected.length} `.padEnd(7001, '.')
    turn(connection => send(connection, text))
    expected += text
  }
  const calls = sent.length
  turn(connection => send(connection, 'last'))
  t.equal(sent.length, calls, 'a later write queues behind the rest')
  t.ok((await received())[0] === `${expected}last`)
})

t.test('sends that are cut anywhere lose and repeat no byte', { skip }, async t => {
  const random = seededRandom(5)
  const cutting = (ring: SendRing): Partial<Sender> => ({
    queue: (socket, start, bytes) => ring.queue(socket, start, Math.floor(random.next() * (bytes + 1)))
  })
  const { turn, received } = await setUp(t, 3, () => ringWith(cutting))
  const expected = ['', '', '']
  for (let round = 0; round < 100; round++) {
    turn(connection => {
      while (random.next() < 0.6) {
        const text = `${round}-${expected[connection.id]!.length} `
        send(connection, text)
        expected[connection.id] += text
      }
    })
    await new Promise(resolve => setImmediate(resolve))
  }
  t.same(await received(), expected)
})

t.test('a reset connection closes, and the others get their writes', { skip }, async t => {
  const { turn, connections, clients } = await setUp(t, 2)
  connections[0]!.pause()
  await once(clients[0]!.resetAndDestroy(), 'close')
  turn(connection => send(connection, 'hello'))
  t.equal(String(await once(clients[1]!, 'data')), 'hello')
  await until(() => connections[0]!.closed)
  t.match(connections[0]!.closeReason, /EPIPE|ECONNRESET/)
})

t.test('TLS never bypasses its encryption', { skip }, async t => {
  const { turn, sent, received } = await setUp(t, 1, ringWith, 'tls')
  turn(connection => send(connection, 'secret'))
  t.same([await received(), sent], [['secret'], []])
})

t.test('the sender opens only for several connections, and its failure is reported once', async t => {
  const { batch, turn, problems, received } = await setUp(t, 1, () => {
    throw new Error('refused')
  })
  batch.begin(1)
  batch.end()
  t.same(problems, [])
  for (const word of ['a', 'b']) turn(connection => send(connection, word))
  t.same([await received(), problems], [['ab'], ['refused']])
})

function failingSender (submit: () => number[]): Sender {
  const sender = {
    sendsMax: 2,
    memory: new Uint8Array(batchMemoryBytes),
    problem: undefined as string | undefined,
    queue: () => {},
    submit: () => {
      sender.problem = 'failed'
      return submit()
    },
    close: () => {}
  }
  return sender
}

t.test('after a sender has refused a batch, Node writes it and all later ones', async t => {
  const { turn, problems, received } = await setUp(t, 3, () => failingSender(() => [0, 0]))
  for (const word of ['a', 'b']) turn(connection => send(connection, word))
  t.same([await received(), problems], [['ab', 'ab', 'ab'], ['failed']])
})

t.test('a batch with an unknown outcome closes its connections', async t => {
  const { turn, received } = await setUp(t, 3, () =>
    failingSender(() => {
      throw new Error('unknown')
    }))
  for (const word of ['a', 'b']) turn(connection => send(connection, word))
  t.same(await received(), ['', '', 'ab'])
})

t.test('a ring holds no descriptor that a terminated thread would leak, and checks each range', { skip }, async t => {
  const before = readdirSync('/proc/self/fd').length
  const ring = new SendRing(10)
  t.ok(readdirSync('/proc/self/fd').length <= before)
  t.throws(() => ring.queue(-1, 5, 6), /within its memory/)
  ring.close()
  t.throws(() => ring.queue(-1, 0, 1), /room/)
})
