/** The cache of downloads, in virtual time. */
import t from 'tap'
import { ColdCache, coldLimits, type Download } from '../../../src/actors/partition/archive/cold-cache.ts'

const { stayMs, turnMs, idleMs, tickMs, loadingMax, entriesMax } = coldLimits

class Bench {
  readonly cache: ColdCache<string>
  readonly started: string[] = []
  readonly discarded: string[] = []
  tick: (() => void) | undefined
  result = (key: string): Promise<string | undefined> => Promise.resolve(key)
  #now = 0

  constructor (bytesMax: number) {
    const every = (_: number, tick: () => void) => {
      this.tick = tick
      return () => (this.tick = undefined)
    }
    this.cache = new ColdCache({ clock: { wallMs: () => 0, monotonicMs: () => this.#now }, every }, bytesMax)
  }

  wake (): void {}

  /** The key's first letter is its lane. */
  download (key: string, more?: Partial<Download<string>>): Download<string> {
    const load = () => {
      this.started.push(key)
      return this.result(key)
    }
    return { key, owner: this, lane: key[0]!, bytes: 1, load, discard: value => this.discarded.push(value), ...more }
  }

  want (key: string, more?: Partial<Download<string>>) {
    return this.cache.want(this.download(key, more))
  }

  /** Lets time pass, while readers keep asking for these keys. */
  async pass (ms: number, ...keys: string[]): Promise<void> {
    for (const end = this.#now + ms; this.#now < end; this.tick?.()) {
      for (const key of keys) this.want(key)
      await new Promise(setImmediate)
      this.cache.checkInvariants()
      this.#now += tickMs
    }
  }
}

for (const [reader, limitMs, keys] of [['stalls', stayMs, ['b']], ['never finishes', turnMs, ['a', 'b']]] as const) {
  t.test(`a reader that ${reader} keeps its chunk from others for a bounded time`, async t => {
    const bench = new Bench(1)
    bench.want('a')
    await bench.pass(limitMs - tickMs, ...keys)
    t.same(bench.started, ['a'])
    await bench.pass(tickMs, ...keys)
    t.same([bench.started, bench.discarded], [['a', 'b'], ['a']])
  })
}

t.test("a glance frees its own chunk soon, but not a reader's", async t => {
  const bench = new Bench(2)
  bench.want('read')
  for (const key of ['read', 'seen']) bench.want(key, { isGlance: true })
  await bench.pass(stayMs / 2, 'a', 'b')
  t.same(bench.discarded, ['seen'])
})

t.test('a topic with many waiting partitions does not hold up another', async t => {
  const bench = new Bench(1)
  await bench.pass(tickMs, 'a1', 'a2', 'a3', 'a4', 'b1')
  for (let count = 0; count < 4; count++) {
    bench.cache.finish(bench.want(bench.started.at(-1)!))
    await bench.pass(tickMs)
  }
  t.same(bench.started, ['a1', 'a2', 'b1', 'a3', 'a4'])
})

t.test('reading ahead takes half of the cache at most, and yields to readers that wait', async t => {
  const bench = new Bench(4)
  bench.want('a1')
  for (const key of ['a2', 'a3']) bench.cache.wantAhead(bench.download(key))
  await bench.pass(tickMs, 'b', 'c', 'd')
  t.same([bench.started, bench.discarded], [['a1', 'a2', 'b', 'c', 'd'], ['a2']])
})

t.test('a failing download is repeated with pauses, and only while a reader asks', async t => {
  const bench = new Bench(1)
  bench.result = async () => undefined
  await bench.pass(4000, 'a')
  await bench.pass(stayMs)
  t.same([bench.started.length, bench.cache.bytes, bench.tick], [4, 0, undefined])
})

t.test('a hung store gets few downloads, and those whose readers have left never start', async t => {
  const bench = new Bench(100)
  const { promise, resolve } = Promise.withResolvers<string>()
  bench.result = () => promise
  for (let n = 0; n < 50; n++) bench.want(`a${n}`)
  await bench.pass(stayMs)
  resolve('late')
  await bench.pass(idleMs)
  t.same([bench.started.length, bench.discarded.length, bench.tick], [loadingMax, loadingMax, undefined])
})

t.test('a partition that closes and reopens during a download gets a download of its own', async t => {
  const bench = new Bench(1)
  bench.want('a')
  bench.cache.forget(bench)
  const entry = bench.want('a')
  t.same(bench.started, ['a'], 'the first one still takes the space')
  await bench.pass(tickMs)
  t.same([bench.started, bench.discarded, entry.status], [['a', 'a'], ['a'], 'ready'])
})

t.test('tiny entries are bounded in number, and an index counts with its real size', async t => {
  const bench = new Bench(entriesMax * 1000)
  bench.want('tiny')
  bench.want('index', { bytes: 0, measure: () => 5000 })
  await bench.pass(tickMs)
  t.equal(bench.cache.bytes, 6000)
})
