// own process: it watches how the process uses its files and sockets
/** Reads of real segment files that go to real sockets, copied and with `sendfile`. */
import fs from 'node:fs'
import type net from 'node:net'
import t, { type Test } from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { ffiProblem } from '../../../src/runtime/linux/ffi.ts'
import { PageCache } from '../../../src/runtime/linux/page-cache.ts'
import { copySocket, nameSocket } from '../../../src/runtime/linux/socket-copy.ts'
import type { ReadLease } from '../../../src/storage/log/reading/read-buffers.ts'
import type { ReadPlan } from '../../../src/storage/log/reading/read-plan.ts'
import { type CachedFiles, SegmentRange } from '../../../src/storage/log/reading/segment-ranges.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { nodeSockets } from '../../../src/net/node-sockets.ts'
import { Connection, unsentMsMax } from '../../../src/net/connection.ts'
import { FramePool } from '../../../src/net/frame-pool.ts'
import { handleOf } from '../../../src/net/socket-internals.ts'
import { WriteJoiner } from '../../../src/net/write-joiner.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { connectedPair, type SocketKind } from '../../net/socket-kinds.ts'
import { firstSeed } from '../../support/seeds.ts'
import { until } from '../../support/until.ts'
import { expectsSendfile } from './kit.ts'

type Lease = ReadLease | SegmentRange

const noise = Buffer.from(Uint32Array.from({ length: 1 << 17 }, (_, index) => Math.imul(index, 0x9e3779b1)).buffer)
const batch = (bytes: number, attributes = 0, producerId = -1): Uint8Array =>
  buildBatch({ records: [{ value: noise.subarray(0, bytes) }], attributes, producerId })
const repeated = (count: number, bytes: number): Uint8Array[] => Array<Uint8Array>(count).fill(batch(bytes))
/** These are more than a loopback connection holds while its client does not read. */
const large = repeated(32, 256 * 1024)
const onlySendfile = { skip: !expectsSendfile && 'sendfile is not available here' }

/** Returns the content of a file with one offset for each batch. */
function contentOf (batches: readonly Uint8Array[], term = 1): Buffer {
  const content = Buffer.concat(batches)
  for (let offset = 0, at = 0; offset < batches.length; at += batches[offset++]!.length) {
    stamp(content, at, offset, term)
  }
  return content
}

/** A thread's reader, and a folder for its segments. */
async function openFiles (t: Test, path: 'copy' | 'sendfile', filesMax = 128) {
  const directory = await temporaryFolder(t)
  const state = { sentBytes: 0, isCached: true, aheadBytesMax: Infinity }
  const onSent = (bytes: number): void => {
    state.sentBytes += bytes
  }
  const real = new PageCache({ onSent, onUnavailable: () => {} })
  const pageCache: CachedFiles = {
    peek: (...all) => state.isCached ? real.peek(...all) : undefined,
    send: (...all) => real.send(...all),
    sendAhead: (socket, bytes) => real.sendAhead(socket, bytes.subarray(0, state.aheadBytesMax))
  }
  const reader = new SegmentReader({ disk: new RealDisk(), filesMax, ...path === 'sendfile' ? { pageCache } : {} })
  t.teardown(async () => await reader.close())
  let count = 0
  const write = (batches: readonly Uint8Array[]) => {
    const segmentBase = count++ as Offset
    const file = segmentPath(directory, segmentBase, 'log')
    const content = contentOf(batches)
    fs.writeFileSync(file, content)
    const plan: ReadPlan = {
      segmentBase,
      fileId: fs.statSync(file).ino,
      position: 0,
      indexed: true,
      version: 1,
      bytes: content.length,
      offset: 0 as Offset,
      endOffset: batches.length as Offset,
      highWatermark: batches.length as Offset,
      hot: true,
      visibleOnly: true,
      indexHint: undefined,
      aborted: [],
      terms: [],
      continues: false,
      fillerTerm: undefined,
      memory: undefined
    }
    const read = async (changes: object = {}, maxBytes = content.length, minOne = true, lends = true) =>
      await new Promise<Lease | undefined>((resolve, reject) => {
        reader[lends ? 'readOrLend' : 'read'](directory, { ...plan, ...changes }, maxBytes, minOne, (error, lease) => {
          if (error === undefined) resolve(lease)
          else reject(error)
        })
      })
    const isOpen = (): boolean =>
      fs.existsSync('/proc/self/fd') && fs.readdirSync('/proc/self/fd').some(fd => targetOf(fd).startsWith(file))
    return { file, content, read, isOpen }
  }
  return { write, state, forget: () => reader.forget(directory) }
}

function targetOf (fd: string): string {
  try {
    return fs.readlinkSync(`/proc/self/fd/${fd}`)
  } catch {
    return ''
  }
}

/** A connection whose client reads nothing until `received` is called, and whose timers fire only on demand. */
async function connect (t: Test, kind: SocketKind = 'tcp', unsentBytesMax = 1 << 20) {
  const timers = new Map<() => void, number>()
  const state = { leases: 0, frames: 0 }
  let connection!: Connection
  const { client, close } = await connectedPair(kind, (handle, remote) => {
    connection = new Connection({
      id: 1,
      handle,
      remote,
      owner: { handleClosed: () => {}, handleDirty: () => {}, handleFrame: () => ++state.frames > 0 },
      limits: { requestBytesMax: 1024, unsentBytesMax },
      shared: new Uint8Array(1024),
      pool: new FramePool(1 << 20),
      joiner: new WriteJoiner(16384),
      sockets: {
        ...nodeSockets,
        later: (delayMs, callback) => {
          timers.set(callback, delayMs)
          return () => timers.delete(callback)
        }
      }
    })
  })
  client.on('error', () => {})
  t.teardown(close)
  const send = (...parts: Array<Lease | string | undefined>): boolean => {
    for (const part of parts) {
      connection.write(typeof part === 'string' ? Buffer.from(part) : part!.bytes)
      if (typeof part === 'string') continue
      state.leases++
      connection.lend({
        release: () => {
          state.leases--
          part!.release()
        }
      })
    }
    return connection.flush()
  }
  return { connection, client, timers, state, send }
}

/** Reads until `bytes` have arrived or the connection has closed. */
async function received (client: net.Socket, bytes = Infinity): Promise<Buffer> {
  const chunks: Buffer[] = []
  await new Promise<void>(resolve => {
    const take = (chunk: Buffer): void => {
      chunks.push(chunk)
      if ((bytes -= chunk.length) > 0) return
      client.pause().off('data', take).off('close', resolve)
      resolve()
    }
    client.on('data', take).on('close', resolve).resume()
  })
  return Buffer.concat(chunks)
}

/** Lets the event loop read what has arrived on its sockets. */
async function pollSockets (): Promise<void> {
  for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate)
}

const joined = (...parts: Array<Uint8Array | string>): Buffer => Buffer.concat(parts.map(part => Buffer.from(part)))

for (const path of ['copy', 'sendfile'] as const) {
  t.test(`a client that reads late gets all responses in order, then the end (${path})`, async t => {
    const files = await openFiles(t, path)
    const [first, second] = [files.write(large), files.write(repeated(9, 10_000))]
    const { send, client, connection, state, timers } = await connect(t)
    t.equal(send('a', await first.read(), 'b', await second.read(), await second.read()), false, 'the socket is full')
    send('c', 'd')
    send('e', 'f')
    send(await second.read(), 'g')
    connection.end('done')
    const expected = joined('a', first.content, 'b', second.content, second.content, 'cdef', second.content, 'g')
    t.ok((await received(client)).equals(expected))
    await until(() => connection.closed)
    t.equal(connection.takeTraffic().written, expected.length)
    t.same([state.leases, timers.size], [0, 0])
    if (expectsSendfile) t.equal(files.state.sentBytes > expected.length / 2, path === 'sendfile')
  })

  t.test(`no request is read until the unsent bytes have left (${path})`, async t => {
    const segment = (await openFiles(t, path)).write(large)
    const { send, client, state } = await connect(t)
    send(await segment.read())
    await new Promise(resolve => client.write(Buffer.alloc(4), resolve))
    await received(client, 1)
    t.equal(state.frames, 0)
    client.resume()
    await until(() => state.frames === 1 && state.leases === 0)
  })

  t.test(`a slow client keeps its connection, but its requests wait after a minute (${path})`, async t => {
    const segment = (await openFiles(t, path)).write(large)
    const { send, client, timers, state } = await connect(t, 'tcp', Infinity)
    send(await segment.read())
    client.write(Buffer.alloc(4))
    await until(() => state.frames === 1)
    t.same([...timers.values()], [unsentMsMax])
    for (const timeUp of timers.keys()) timeUp()
    await new Promise(resolve => client.write(Buffer.alloc(4), resolve))
    await pollSockets()
    t.equal(state.frames, 1)
    t.ok((await received(client, segment.content.length)).equals(segment.content))
    await until(() => state.frames === 2 && state.leases === 0)
  })

  t.test(`a client that half-closes gets whole responses, as far as they were written (${path})`, async t => {
    const segment = (await openFiles(t, path)).write(large)
    const { send, client, connection, state, timers } = await connect(t, 'tcp', Infinity)
    send('a', await segment.read(), 'b')
    await new Promise<void>(resolve => client.end(resolve))
    await pollSockets()
    send('too late', await segment.read())
    t.ok((await received(client)).equals(joined('a', segment.content, 'b')))
    await until(() => connection.closed)
    t.same([connection.closeReason, state.leases, timers.size], [undefined, 0, 0])
  })

  for (const how of ['end', 'destroy'] as const) {
    t.test(`${how} frees a connection whose client does not read (${path})`, async t => {
      const segment = (await openFiles(t, path)).write(large)
      const { send, client, connection, state, timers } = await connect(t)
      send(await segment.read(), 'next')
      connection[how]('done')
      for (const timeUp of timers.keys()) timeUp()
      await until(() => connection.closed && state.leases === 0)
      const bytes = await received(client)
      t.ok(bytes.length < segment.content.length && bytes.equals(segment.content.subarray(0, bytes.length)))
    })
  }

  t.test(`a segment is replaced and closed while it is sent (${path})`, async t => {
    const files = await openFiles(t, path)
    const segment = files.write(large)
    const { send, client } = await connect(t)
    send(await segment.read())
    fs.renameSync(files.write(repeated(1, 10)).file, segment.file)
    files.forget()
    // This file would get the segment's descriptor number if that had been closed.
    const other = await files.write(repeated(9, 10_000)).read()
    t.ok((await received(client, segment.content.length)).equals(segment.content))
    other!.release()
    await until(() => !segment.isOpen())
  })

  t.test(`a client leaves, and the next gets its descriptor but none of its bytes (${path})`, async t => {
    const files = await openFiles(t, path)
    const segment = files.write(large)
    const gone = await connect(t)
    gone.send(await segment.read(), await segment.read())
    files.state.isCached = false
    await received(gone.client, 1)
    gone.client.resetAndDestroy()
    await until(() => gone.connection.closed)
    const next = await connect(t)
    next.send('own')
    next.connection.end('done')
    t.equal(String(await received(next.client)), 'own')
    t.same([gone.state.leases, gone.timers.size], [0, 0])
    files.forget()
    await until(() => !segment.isOpen())
  })
}

t.test('a connection can move once its ranges are sent', onlySendfile, async t => {
  const segment = (await openFiles(t, 'sendfile')).write(large)
  const { send, client, connection, state } = await connect(t)
  send(await segment.read())
  t.equal(connection.isFlushed, false)
  t.ok((await received(client, segment.content.length)).equals(segment.content))
  await until(() => connection.isFlushed)
  connection.transfer(() => {
    const moved = handleOf(copySocket(nameSocket(connection.descriptor)!)!)
    const socket = nodeSockets.open(moved, { buffer: () => new Uint8Array(1), callback: () => true })
    socket.write(Buffer.from('moved'))
    socket.destroySoon()
  })
  t.equal(String(await received(client)), 'moved')
  await until(() => connection.closed && state.leases === 0)
})

t.test('only a plain connection sends files', async t => {
  t.equal((await connect(t)).connection.sendsFiles, true)
  t.equal((await connect(t, 'tls')).connection.sendsFiles, false)
})

t.test('a range holds the bytes that a copy would', onlySendfile, async t => {
  const random = seededRandom(firstSeed)
  const below = (end: number): number => Math.floor(random.next() * end)
  const files = await openFiles(t, 'sendfile')
  const { send, client } = await connect(t)
  const batches = Array.from({ length: 120 }, (_, offset) =>
    offset % 40 === 39
      ? batch(20, 0x20)
      : offset % 25 === 24
      ? batch(30_000, 0x10, 7)
      : batch(below([100, 40_000, 40_000, 150_000][below(4)]!)))
  const segment = files.write(batches)
  const counts = { ranges: 0, copies: 0, different: 0 }
  for (let round = 0; round < 300; round++) {
    const offset = below(batches.length)
    const position = batches.slice(0, Math.max(0, offset - below(3))).reduce((sum, { length }) => sum + length, 0)
    const changes = {
      offset,
      position,
      bytes: segment.content.length - position,
      endOffset: Math.min(batches.length, offset + 1 + below(30)),
      spanEnd: offset - offset % 40 + 39,
      aborted: below(2) === 0 ? [] : [{ producerId: 7, first: 24, marker: 74 }]
    }
    const [maxBytes, minOne] = [below(400_000), below(2) === 0]
    const lease = await segment.read(changes, maxBytes, minOne)
    if (!(lease instanceof SegmentRange)) {
      counts.copies++
      lease?.release()
      continue
    }
    counts.ranges++
    send(lease)
    const sent = await received(client, lease.length)
    const copy = await segment.read(changes, maxBytes, minOne, false) as ReadLease
    // A copy may end earlier, if the batches before the wanted one took part of its buffer.
    const isRight = sent.subarray(0, copy.bytes.length).equals(copy.bytes) &&
      (sent.length === copy.bytes.length || position < lease.position)
    if (!isRight) counts.different++
    copy.release()
  }
  t.equal(counts.different, 0)
  t.ok(counts.ranges > 30 && counts.copies > 30, JSON.stringify(counts))
})

t.test('what is copied although sendfile works', onlySendfile, async t => {
  const files = await openFiles(t, 'sendfile', 2)
  const isLent = async (reading: Promise<Lease | undefined>): Promise<boolean> => {
    const lease = await reading
    lease?.release()
    return lease instanceof SegmentRange
  }
  const plain = repeated(8, 20_000)
  const segment = files.write(plain)
  t.equal(await isLent(segment.read()), true)
  t.equal(await isLent(segment.read({}, 70_000)), false, 'less than 64 KiB')
  t.equal(await isLent(segment.read({ highWatermark: 7 })), false, 'uncommitted batches')
  t.equal(await isLent(files.write(repeated(100, 4000)).read()), false, 'small batches')
  t.equal(await isLent(segment.read({ spanEnd: 6 })), false, 'a batch that is hidden, or was not checked lately')
  const transaction = files.write(plain.toSpliced(6, 0, batch(20, 0x10, 7)))
  t.equal(await isLent(transaction.read()), true)
  t.equal(
    await isLent(transaction.read({ aborted: [{ producerId: 7, first: 6, marker: 9 }] })),
    false,
    'an aborted one'
  )
  const held = await segment.read()
  t.equal(await isLent(transaction.read()), false, 'too many files are lent')
  held!.release()
  t.equal(await isLent(transaction.read()), true)
  files.state.isCached = false
  t.equal(await isLent(segment.read()), false, 'pages that are not cached')
})

t.test('the bytes between ranges arrive in order, however few of them the socket takes', onlySendfile, async t => {
  const files = await openFiles(t, 'sendfile')
  const segment = files.write(repeated(1, 70_000))
  const { send, client } = await connect(t)
  for (const aheadBytesMax of [0, 2, 100]) {
    files.state.aheadBytesMax = aheadBytesMax
    send('first', await segment.read(), 'second', await segment.read(), 'last')
    const expected = joined('first', segment.content, 'second', segment.content, 'last')
    t.ok((await received(client, expected.length)).equals(expected))
  }
})

t.test('pages that leave the cache during a response are read in the pool', onlySendfile, async t => {
  const files = await openFiles(t, 'sendfile')
  const segment = files.write(large)
  const { send, client } = await connect(t)
  send(await segment.read(), 'end')
  files.state.isCached = false
  const { sentBytes } = files.state
  t.ok((await received(client, segment.content.length + 3)).equals(joined(segment.content, 'end')))
  t.equal(files.state.sentBytes, sentBytes)
})

for (const isRewritten of [false, true]) {
  const name = `a segment that is truncated${
    isRewritten ? ' and rewritten' : ''
  } during a response closes the connection`
  t.test(name, onlySendfile, async t => {
    const segment = (await openFiles(t, 'sendfile')).write(large)
    const { send, client, connection, state } = await connect(t)
    send(await segment.read(), 'next')
    fs.truncateSync(segment.file, 0)
    if (isRewritten) fs.appendFileSync(segment.file, contentOf(large, 2))
    const bytes = await received(client)
    t.ok(bytes.length < segment.content.length && bytes.equals(segment.content.subarray(0, bytes.length)))
    t.match(connection.closeReason, /was truncated/)
    await until(() => state.leases === 0)
  })
}

t.test('a rejected system call turns the page cache off, and is reported once', {
  skip: ffiProblem()
}, async t => {
  const reasons: string[] = []
  const cache = new PageCache({ onSent: () => {}, onUnavailable: reason => reasons.push(reason) })
  t.equal(cache.peek(-1, 0, 1), undefined)
  t.equal(cache.send(-1, -1, 0, 1), 0)
  t.same(reasons, [], 'an error of one descriptor does not last')
  // Like some file systems, /proc does not support reads that never wait.
  const file = fs.openSync('/proc/self/status', 'r')
  t.teardown(() => fs.closeSync(file))
  for (let i = 0; i < 2; i++) t.equal(cache.peek(file, 0, 1), undefined)
  t.match(reasons, { length: 1, 0: /^preadv2 failed with E(OP)?NOTSUP/ })
})
