/** What a pool of clients' requests does about stalled uploads, floods and a shortage of memory. */
import t from 'tap'
import { Backlog, shortBacklogBytes } from '../../src/net/backlog.ts'
import { Input } from '../../src/net/beanstalk/input.ts'
import { FrameCutter } from '../../src/net/frame-cutter.ts'
import { FramePool } from '../../src/net/frame-pool.ts'
import { asideChecks, pipelineChecks, stallChecks, UploadWatchdog } from '../../src/net/upload-watchdog.ts'
import { MemoryKit } from '../runtime/memory-kit.ts'

const [kib, mib] = [2 ** 10, 2 ** 20]
const poolBytes = 4 * mib
/** A broker with this limit can set no batch aside. */
const tinyBytes = 8 * mib
const batchBytes = 1_000_000
const shared = new Uint8Array(64 * kib)

/** A connection that sends one frame. */
class Sender {
  readonly cutter: FrameCutter
  state: 'open' | 'served' | 'closed' = 'open'
  isPostponed = false
  readonly #pool: FramePool
  readonly #frameBytes: number
  #buffer: Uint8Array = shared
  #sentBytes = 0

  constructor (pool: FramePool, frameBytes: number) {
    this.#pool = pool
    this.#frameBytes = frameBytes
    const owner = {
      frame: () => {
        if (this.isPostponed) return 'later' as const
        this.state = 'served'
        return 'taken' as const
      },
      invalidLength: () => {},
      starved: () => {
        this.state = 'closed'
      },
      resume: () => {}
    }
    this.cutter = new FrameCutter({
      shared,
      pool,
      owner,
      frameBytesMin: 0,
      frameBytesMax: 32 * mib,
      trustsLengths: true
    })
  }

  /** Sends until the cutter pauses. Like a socket, it asks for the next buffer right after each read. */
  send (bytes = Infinity): this {
    const end = Math.min(this.#frameBytes, this.#sentBytes + bytes)
    while (this.#sentBytes < end && !this.cutter.waits && this.state === 'open') {
      if (this.#sentBytes === 0) new DataView(shared.buffer).setInt32(0, this.#frameBytes - 4)
      const count = Math.min(this.#buffer.length, end - this.#sentBytes)
      this.#sentBytes += count
      this.cutter.take(count, this.#buffer)
      this.#buffer = this.cutter.buffer
    }
    this.#pool.checkInvariants()
    return this
  }
}

function open (limitBytes = 512 * mib) {
  const kit = new MemoryKit({ limitBytes })
  const pool = new FramePool(poolBytes)
  const due: Array<() => void> = []
  const watchdog = new UploadWatchdog(pool, kit.memory, {
    later: (_delayMs, callback) => {
      due.push(callback)
      return () => {}
    }
  })
  const check = (count: number): void => {
    while (count-- > 0) for (const callback of due.splice(0)) callback()
    pool.checkInvariants()
  }
  const stall = (count: number, from = pool): Sender[] =>
    Array.from({ length: count }, () => new Sender(from, batchBytes).send(shared.length))
  return { kit, pool, watchdog, check, stall }
}

const countOf = (senders: Sender[], wanted: Sender['state']): number =>
  senders.filter(({ state }) => state === wanted).length

t.test('a request passes stalled uploads, which can still finish', async t => {
  const { kit, pool, check, stall } = open()
  const stalled = stall(20)
  const healthy = new Sender(pool, 300 * kib).send()
  t.equal(healthy.state, 'open')
  check(asideChecks)
  t.equal(healthy.send().state, 'served')
  check(10 * stallChecks)
  t.equal(countOf(stalled.map(sender => sender.send()), 'served'), stalled.length)
  kit.press()
  t.notOk(kit.memory.uses().has('requests'), 'all memory has come back')
})

t.test('if nothing can be set aside, only the uploads that have stalled are closed', async t => {
  const { pool, check, stall } = open(tinyBytes)
  const [silent, slow, postponed] = stall(poolBytes / mib) as [Sender, Sender, Sender]
  postponed.isPostponed = true
  postponed.send()
  const healthy = new Sender(pool, batchBytes).send()
  for (let i = 0; i <= stallChecks; i++) {
    slow.send(8 * kib)
    check(1)
  }
  t.equal(silent.state, 'closed')
  t.equal(slow.state, 'open')
  t.equal(postponed.state, 'open')
  t.equal(healthy.send().state, 'served')
})

t.test("a user that exhausts its share does not end another's stalled upload", async t => {
  const { pool, check, stall } = open(tinyBytes)
  const [other] = stall(1, pool.share(poolBytes / 2))
  const [own] = stall(3, pool.share(poolBytes / 2))
  check(stallChecks + 1)
  t.equal(own!.state, 'closed')
  t.equal(other!.state, 'open')
})

t.test("a user's flood of small requests does not displace another's larger one when memory runs short", async t => {
  const { kit, pool, check } = open()
  const share = pool.share(poolBytes / 2)
  const addFlood = (): Sender[] => Array.from({ length: 100 }, () => new Sender(share, 100 * kib).send(shared.length))
  const flood = addFlood()
  kit.board.publishBytes('brink', 60 * mib)
  kit.measure(500 * mib)
  const other = new Sender(pool.share(poolBytes / 2), 300 * kib).send()
  t.equal(other.state, 'open')
  flood.push(...addFlood())
  check(1)
  for (const sender of flood) sender.send()
  t.equal(other.send().state, 'served')
})

t.test("a request displaces one of another user's large waiters, and not many small ones", async t => {
  const { pool, stall } = open()
  const flooder = pool.share(poolBytes)
  stall(poolBytes / mib, flooder)
  const small = Array.from({ length: 50 }, () => new Sender(flooder, batchBytes).send(kib))
  const large = stall(poolBytes / shared.length - 1, flooder)
  const other = stall(1, pool.share(poolBytes))
  t.same([small, large, other].map(senders => countOf(senders, 'closed')), [0, 1, 0])
})

for (const floodBytes of [100 * kib, batchBytes]) {
  t.test(`a flood of ${floodBytes} bytes that has got no buffer does not displace quiet users`, async t => {
    const { kit, pool, check, stall } = open()
    const [first, second, third, flooder] = Array.from({ length: 4 }, () => pool.share(poolBytes / 2))
    for (const user of [first, second]) stall(2, user)
    const quiet = [first, third].map(user => new Sender(user!, 300 * kib).send())
    const flood = Array.from({ length: 200 }, () => new Sender(flooder!, floodBytes).send())
    kit.board.publishBytes('brink', 60 * mib)
    kit.measure(500 * mib)
    check(1)
    t.equal(countOf(quiet, 'open'), quiet.length)
    t.equal(countOf(flood, 'open'), poolBytes / 8 / shared.length - quiet.length)
  })
}

t.test('beside a flood, a small request is served at once, and a middling one may wait', async t => {
  const { pool, stall } = open()
  const flood = stall(poolBytes / mib + poolBytes / shared.length + 1)
  t.equal(countOf(flood, 'closed'), 1)
  t.equal(new Sender(pool, 40 * kib).send(16 * kib).send().state, 'served')
  t.equal(new Sender(pool, 300 * kib).send().state, 'open')
  t.equal(countOf(flood, 'closed'), 2)
})

t.test('a smaller request overtakes all waiters but the first', async t => {
  const { pool, check, stall } = open()
  const flood = stall(20)
  const healthy = new Sender(pool, 300 * kib).send()
  check(1)
  for (const sender of flood.slice(0, 2)) sender.send()
  t.equal(healthy.send().state, 'served')
})

t.test('a waiter keeps the buffer that it has got, although others wait', async t => {
  const senders = open().stall(8)
  senders[0]!.send()
  t.equal(senders[poolBytes / mib]!.send().state, 'served')
})

t.test('the pool and its waiters hold a quarter while memory is short', async t => {
  const { kit, pool, stall } = open()
  kit.measure(500 * mib)
  stall(100)
  t.equal(pool.heldBytes, 2 * poolBytes / 4)
})

t.test('at the brink, the waiters give up what they were allowed to keep before', async t => {
  const { kit, pool, stall, check } = open()
  kit.board.publishBytes('brink', 60 * mib)
  stall(100)
  kit.measure(500 * mib)
  check(1)
  t.equal(pool.heldBytes - pool.lentBytes, poolBytes / 8)
})

t.test('an upload that was set aside, and has stalled, loses its connection once memory is short', async t => {
  const { kit, stall, check } = open()
  const [first] = stall(100)
  check(stallChecks)
  t.equal(first!.state, 'open')
  kit.measure(500 * mib)
  check(1)
  t.equal(first!.state, 'closed')
})

t.test('a frame above 16 MiB gets one exact buffer, and keeps its turn until it is accepted', async t => {
  const { kit, pool } = open()
  const [first, second] = [new Sender(pool, 17 * mib), new Sender(pool, 17 * mib)]
  first.isPostponed = true
  first.send()
  kit.press()
  t.equal(pool.heldBytes, 17 * mib)
  t.equal(second.send().state, 'open')
  t.equal(new Sender(pool, batchBytes).send().state, 'served')
  first.isPostponed = false
  pool.release(first.cutter.offerAgain()!)
  t.equal(second.send().state, 'served')
})

t.test('such a frame is not received while it would exceed the memory limit', async t => {
  const { kit, pool, check } = open()
  kit.measure(500 * mib)
  const sender = new Sender(pool, 17 * mib).send()
  check(2)
  t.equal(sender.send().state, 'open')
  kit.measure(450 * mib)
  check(2)
  t.equal(kit.memory.allocatedBytes, 0, 'a slow upload holds no allocation')
  t.equal(sender.send().state, 'served')
})

t.test("a beanstalkd client's stalled body gives way too", async t => {
  const { kit, pool, check, stall } = open(tinyBytes)
  let reason = ''
  const owner = { hasCapacity: true, starved: (text: string) => (reason = text) }
  const input = new Input(pool, new Backlog(mib, kit.memory), owner as never)
  input.expectBody(3 * mib)
  input.take(shared)
  stall(1)
  check(stallChecks + 1)
  t.match(reason, /stalled within a request/)
})

t.test('while memory is short, a backlog beyond its lower limit takes only small inputs', async t => {
  const kit = new MemoryKit()
  const backlog = new Backlog(64 * mib, kit.memory)
  t.ok(backlog.add(2 * shortBacklogBytes, 0))
  kit.measure(500 * mib)
  t.ok(backlog.add(kib, 0))
  t.notOk(backlog.add(kib, 4 * kib))
})

t.test('while memory is short, a backlog may take half of what is left before the brink', async t => {
  const kit = new MemoryKit()
  const backlog = new Backlog(64 * mib, kit.memory)
  kit.board.publishBytes('brink', 60 * mib)
  kit.measure(392 * mib)
  t.ok(kit.memory.isShort)
  const spareBytes = (kit.memory.leftBytes - 60 * mib) / 2 / kit.memory.threads
  t.notOk(backlog.add(spareBytes + 1, 0))
  t.ok(backlog.add(spareBytes, 0))
  backlog.remove(spareBytes)
  kit.board.publish('recovering', 1)
  t.notOk(backlog.add(shortBacklogBytes + 1, 0), 'but not after an overload')
})

t.test('a very large request gets no buffer until the overload is over', async t => {
  const { kit, pool, check } = open()
  kit.measure(420 * mib)
  kit.board.publish('recovering', 1)
  const sender = new Sender(pool, 19 * mib).send()
  t.ok(sender.cutter.waits)
  kit.board.publish('recovering', 0)
  check(1)
  t.equal(sender.send().state, 'served')
})

t.test('requests that are pipelined behind long polls do not keep the pool for good', async t => {
  const { pool, check } = open(tinyBytes)
  const postpone = (frameBytes: number): Sender => {
    const sender = Object.assign(new Sender(pool, frameBytes), { isPostponed: true })
    new DataView(shared.buffer).setInt32(0, frameBytes - 4)
    sender.cutter.take(shared.length, shared)
    return sender
  }
  const single = postpone(shared.length)
  const fitting = poolBytes / pool.lentBytes
  const pipelined = Array.from({ length: 1.5 * fitting }, () => postpone(kib))[fitting / 2]
  const healthy = new Sender(pool, batchBytes).send()
  check(pipelineChecks - 1)
  t.same([pipelined!.state, healthy.send().state], ['open', 'open'])
  check(1)
  t.same([pipelined!.state, single.state, healthy.send().state], ['closed', 'open', 'served'])
})
