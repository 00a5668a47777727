import t from 'tap'
import { seededRandom } from '../../src/base/prng.ts'
import { FrameCutter } from '../../src/net/frame-cutter.ts'
import { FramePool } from '../../src/net/frame-pool.ts'
import { openingBytesMax } from '../../src/net/peers/frames.ts'

class Reader {
  readonly pool: FramePool
  readonly cutter: FrameCutter
  readonly frames: Buffer[] = []
  broke: string | undefined
  resumed = 0
  wanted = Infinity
  /** So many offers are answered with `later`. */
  rejections = 0
  waits = false
  /** Bytes read so far. */
  taken = 0

  constructor (
    {
      sharedBytes = 1000,
      poolBytes = 1 << 20,
      frameBytesMax = 100 << 20,
      trustsLengths = true,
      pool = new FramePool(poolBytes)
    } = {}
  ) {
    this.pool = pool
    this.cutter = new FrameCutter({
      shared: new Uint8Array(sharedBytes),
      pool: this.pool,
      frameBytesMin: 8,
      frameBytesMax,
      trustsLengths,
      owner: {
        frame: (bytes, start, end) => {
          if (this.rejections > 0) {
            this.rejections--
            return 'later'
          }
          this.frames.push(Buffer.from(bytes.subarray(start, end)))
          return this.frames.length < this.wanted ? 'taken' : 'enough'
        },
        invalidLength: size => {
          this.broke = `a frame of ${size} bytes`
        },
        starved: () => {
          this.broke = 'no memory'
        },
        resume: () => {
          this.resumed++
          this.waits = false
        }
      }
    })
  }

  /**
   * As a socket that has so much: at most what fits into the buffer. @returns bytes that were read, and whether to go
   * on
   */
  read (bytes: Uint8Array, buffer = this.cutter.buffer): { count: number, goOn: boolean } {
    const count = Math.min(bytes.length, buffer.length)
    buffer.set(bytes.subarray(0, count))
    this.taken += count
    return { count, goOn: this.cutter.take(count, buffer) }
  }

  readAll (bytes: Uint8Array): boolean {
    for (let at = 0; at < bytes.length;) {
      const { count, goOn } = this.read(bytes.subarray(at))
      at += count
      if (!goOn) return false
    }
    return true
  }
}

function frame (size: number, fill: number): Buffer {
  const bytes = Buffer.alloc(4 + size, fill)
  bytes.writeInt32BE(size)
  return bytes
}

t.test('frames of all sizes, cut anywhere, come whole and in order', async t => {
  const random = seededRandom(2)
  const sizes = [8, 9, 995, 996, 997, 1000, 1003, 4000, 8, 300_000, 50, 2_000_000, 8, 8, 8, 262_140, 262_141, 12]
  const frames = sizes.map((size, i) => frame(size, i + 1))
  const stream = Buffer.concat(frames)
  for (const piece of [1_000_000, 1000, 333, 7]) {
    const reader = new Reader({ poolBytes: 8 << 20 })
    for (let at = 0; at < stream.length;) {
      // The last 10,000 bytes in small pieces too, where large ones come first.
      const size = 1 + Math.floor(random.next() * (at > stream.length - 10_000 ? 7 : piece))
      reader.readAll(stream.subarray(at, at + size))
      at += size
    }
    t.same(reader.frames.map(({ length }) => length), sizes)
    t.ok(reader.frames.every((bytes, i) => bytes.equals(frames[i]!.subarray(4))))
    t.equal(reader.pool.lentBytes, 0)
  }
})

t.test('one frame, cut at every place', async t => {
  const two = Buffer.concat([frame(20, 1), frame(9, 2)])
  for (let cut = 0; cut <= two.length; cut++) {
    const reader = new Reader({ sharedBytes: 64 })
    t.ok(reader.readAll(two.subarray(0, cut)))
    t.equal(reader.frames.length, cut >= two.length ? 2 : cut >= 24 ? 1 : 0, 'nothing before it is whole')
    t.ok(reader.readAll(two.subarray(cut)))
    t.same(reader.frames, [frame(20, 1).subarray(4), frame(9, 2).subarray(4)])
    t.equal(reader.pool.lentBytes, 0)
  }
})

t.test("a length that is no frame's, or above the bound of the moment", async t => {
  for (const size of [0, 7, -1, -0x80000000, 1001, 0x7fffffff]) {
    const reader = new Reader({ frameBytesMax: 1000 })
    const head = Buffer.alloc(20)
    head.writeInt32BE(size)
    t.notOk(reader.readAll(head))
    t.equal(reader.broke, `a frame of ${size} bytes`)
    t.notOk(reader.readAll(frame(10, 1)), 'nothing follows')
    t.equal(reader.frames.length, 0)
    t.equal(reader.pool.lentBytes, 0)
  }
  const reader = new Reader({ frameBytesMax: 1000 })
  reader.cutter.frameBytesMax = 5000
  t.ok(reader.readAll(frame(5000, 1)))
  t.equal(reader.frames.length, 1)
})

t.test('memory for a frame that does not go on is given back with its connection', async t => {
  const reader = new Reader()
  reader.readAll(frame(50_000, 1).subarray(0, 2000))
  t.equal(reader.pool.lentBytes, 64 * 1024)
  reader.cutter.close()
  t.equal(reader.pool.lentBytes, 0)
})

t.test('an unauthenticated client gets memory for the bytes received, not for the announced length', async t => {
  const reader = new Reader({ frameBytesMax: openingBytesMax, trustsLengths: false })
  const whole = frame(openingBytesMax, 5)
  for (const [at, lentBytes] of [[5, 0], [4095, 4096], [5000, 8192], [40_000, 65_536]] as const) {
    t.ok(reader.readAll(whole.subarray(reader.taken, at)))
    t.equal(reader.pool.lentBytes, lentBytes, `after ${at} bytes`)
  }
  t.ok(reader.readAll(whole.subarray(reader.taken)))
  t.same(reader.frames, [whole.subarray(4)])
  t.equal(reader.pool.lentBytes, 0)
})

t.test('connections that stop at the start of a frame do not hold up the requests of others', async t => {
  const stalled = frame(50 << 20, 1)
  for (const [sentBytes, requestBytes] of [[4, 40 << 20], [200, 40 << 20], [5000, 4 << 20]] as const) {
    const options = { pool: new FramePool(32 << 20), sharedBytes: 256 << 10 }
    for (let i = 0; i < 64; i++) new Reader(options).readAll(stalled.subarray(0, sentBytes))
    const reader = new Reader(options)
    const request = frame(requestBytes, 2)
    for (let reads = 0; reads < 1000 && reader.taken < request.length; reads++) {
      const { resumed } = reader
      if (!reader.read(request.subarray(reader.taken)).goOn && reader.resumed === resumed) break
    }
    t.ok(reader.frames[0]?.equals(request.subarray(4)), `beside 64 connections that sent ${sentBytes} bytes`)
  }
})

t.test('without memory it waits, with a copy of what has come, and goes on when there is some', async t => {
  const reader = new Reader({ poolBytes: 64 * 1024 })
  const held = reader.pool.acquire(64 * 1024)!
  const large = frame(3000, 7)
  const { count, goOn } = reader.read(large)
  t.equal(count, 1000)
  t.notOk(goOn)
  const buffer = reader.cutter.buffer
  buffer.fill(0) // others read into the shared memory meanwhile
  t.equal(reader.resumed, 0)
  reader.pool.release(held)
  t.equal(reader.resumed, 1)
  // The first read after it still goes where the socket was told before.
  const next = reader.read(large.subarray(1000), buffer)
  t.ok(next.goOn)
  t.ok(reader.readAll(large.subarray(1000 + next.count)))
  t.same(reader.frames, [large.subarray(4)])
  t.equal(reader.pool.lentBytes, 0)
})

t.test('several that each need more than there is do not wait for each other', async t => {
  const pool = new FramePool(1024 * 1024)
  const readers = [1, 2, 3].map(() => new Reader({ pool, sharedBytes: 200_000 }))
  const large = frame(2_000_000, 3)
  const at = [0, 0, 0]
  for (let rounds = 0; rounds < 200 && readers.some(({ frames }) => frames.length === 0); rounds++) {
    readers.forEach((reader, i) => {
      if (at[i]! >= large.length || reader.waits) return
      reader.waits = true
      const { count, goOn } = reader.read(large.subarray(at[i]!))
      at[i]! += count
      if (goOn) reader.waits = false
    })
  }
  t.same(readers.map(({ frames }) => frames.length), [1, 1, 1])
  t.ok(readers.some(({ resumed }) => resumed > 0), 'one had to wait')
  t.equal(pool.lentBytes, 0)
})

t.test('one that is closed while it waits leaves the line', async t => {
  const reader = new Reader({ poolBytes: 64 * 1024 })
  const held = reader.pool.acquire(64 * 1024)!
  reader.read(frame(3000, 7))
  reader.cutter.close()
  reader.pool.release(held)
  t.equal(reader.resumed, 0)
  t.equal(reader.pool.lentBytes, 0)
})

t.test('no memory even to wait: it is given up', async t => {
  const reader = new Reader({ poolBytes: 64 * 1024 })
  const held = reader.pool.acquire(64 * 1024)!
  t.ok(reader.pool.wait({ memoryFree: () => {} }, 1, 64 * 1024))
  t.notOk(reader.read(frame(3000, 7)).goOn)
  t.match(reader.broke, /no memory/)
  reader.pool.release(held)
})

t.test('a frame that its owner wants later is offered again, with all behind it', async t => {
  const frames = [frame(100, 1), frame(50, 2), frame(2000, 3)]
  const stream = Buffer.concat(frames)
  const reader = new Reader()
  reader.rejections = 3
  t.notOk(reader.readAll(stream))
  for (const left of [1, 0]) {
    t.equal(reader.cutter.offerAgain(), undefined, 'it stays where it is')
    t.ok(reader.cutter.waits)
    t.equal(reader.rejections, left)
  }
  t.equal(reader.frames.length, 0)
  const used = reader.cutter.offerAgain()!
  t.notOk(reader.cutter.waits)
  t.equal(reader.frames.length, 2)
  t.equal(reader.cutter.offerAgain(), undefined)
  t.ok(reader.readAll(stream.subarray(reader.taken)))
  t.same(reader.frames, frames.map(bytes => bytes.subarray(4)))
  reader.pool.release(used)
  t.equal(reader.pool.lentBytes, 0)
})

t.test('an owner that wants no more gets no more', async t => {
  const reader = new Reader()
  reader.wanted = 2
  t.notOk(reader.readAll(Buffer.concat([frame(8, 1), frame(8, 2), frame(8, 3)])))
  t.equal(reader.frames.length, 2)
})

t.test('many large requests at once all wait for their turn, even if the first one disconnects', async t => {
  for (const frameBytes of [1_900_000, 2_500_000, 9_000_000]) {
    const options = { pool: new FramePool(4 << 20), sharedBytes: 64 << 10 }
    const readers = Array.from({ length: 10 }, () => new Reader(options))
    const large = frame(frameBytes, 3)
    for (let round = 0; round < 5000; round++) {
      if (round === 10) readers.shift()!.cutter.close()
      for (const reader of readers) {
        const { taken, cutter, broke } = reader
        if (taken < large.length && !cutter.waits && broke === undefined) {
          reader.read(large.subarray(taken, taken + 65536))
        }
      }
    }
    t.same(readers.map(({ frames, broke }) => broke ?? frames[0]?.equals(large.subarray(4))), Array(9).fill(true))
    t.equal(options.pool.lentBytes, 0)
  }
})

t.test('only those bytes of a frame are due for which it has memory', async t => {
  const [frameBytes, arrivedBytes] = [100_000, 5000]
  for (const trustsLengths of [true, false]) {
    const { cutter, pool } = new Reader({ sharedBytes: arrivedBytes, trustsLengths })
    t.equal(cutter.dueBytes, 0)
    new DataView(cutter.buffer.buffer).setInt32(0, frameBytes - 4)
    cutter.take(arrivedBytes, cutter.buffer)
    t.equal(cutter.dueBytes, (trustsLengths ? frameBytes : pool.lentBytes) - arrivedBytes)
  }
})
