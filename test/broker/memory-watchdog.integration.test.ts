/** The memory budget of whole brokers, with an injected measurement. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t from 'tap'
import { createMetrics, ThreadCounters } from '../../src/runtime/metrics/metrics.ts'
import { watchBounds } from '../../src/broker/main/memory-bounds.ts'
import { consoleBytesOf, shareHostMemory } from '../../src/broker/main/memory-watchdog.ts'
import { sizeBroker } from '../../src/broker/main/sizing.ts'
import { brokerConfig } from '../../src/config/config.ts'
import { MemoryBoard } from '../../src/runtime/memory-board.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { createTopics } from '../../src/protocol/apis/create-topics.ts'
import { RawClient } from '../support/raw-client.ts'
import { startRingmq } from '../support/programs/subjects.ts'
import { eventually } from '../support/until.ts'
import { metricsText, openBroker, temporaryFolder } from './kit.ts'

const mib = 2 ** 20

t.test('a full broker says so, stays ready, and recovers', async t => {
  const folder = await temporaryFolder(t)
  const probe = join(folder, 'status')
  const use = (mebibytes: number): void => writeFileSync(probe, `RssAnon: ${1024 * mebibytes} kB`)
  use(100)
  const broker = await startRingmq({
    flush: 'os',
    threads: 1,
    dataDir: join(folder, 'data'),
    flags: ['--monitor-interval', '1s'],
    env: { NODE_OPTIONS: `-r ${JSON.stringify(join(import.meta.dirname, 'memory-probe.cjs'))}`, MEMORY_PROBE: probe }
  })
  await using stack = new AsyncDisposableStack()
  stack.defer(async () => await broker.stop())
  const page = async (name: string) => await (await fetch(`http://127.0.0.1:${broker.port}/${name}`)).text()
  const shows = async (name: string, text: string) => await eventually(t, () => page(name), text)
  await shows('ready', '"ready"')
  await shows('health', '"ok"')

  use(500)
  await shows('metrics', 'ringmq_alerts_firing{rule="MemoryFull"} 1')
  t.match(await page('metrics'), `ringmq_memory_budget_bytes ${(512 - 96) * mib}\n`)
  t.has(JSON.parse(await page('health')), { status: 'ok', memoryFull: true })
  t.has(JSON.parse(await page('ready')), { status: 'ready' })
  use(100)
  await shows('metrics', '\nringmq_memory_fullness 0')
  t.notMatch(await page('health'), /memoryFull/)
})

t.test('a running broker follows the files of its cgroup', async t => {
  const root = await temporaryFolder(t)
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, 'next'), text)
    renameSync(join(root, 'next'), join(root, path))
  }
  const limit = (name: string, mebibytes: number): void =>
    write(`sys/fs/cgroup/slice/memory.${name}`, `${mebibytes * mib}\n`)
  write('proc/self/cgroup', '0::/slice/unit\n')
  write('proc/self/status', `RssAnon: ${1024 * 500} kB\n`)
  limit('max', 1024)
  const broker = await startRingmq({
    flush: 'os',
    threads: 1,
    dataDir: join(root, 'data'),
    env: { NODE_OPTIONS: `-r ${JSON.stringify(join(import.meta.dirname, 'imitated-files.cjs'))}`, IMITATED_ROOT: root }
  })
  await using stack = new AsyncDisposableStack()
  stack.defer(async () => await broker.stop())
  const address = `127.0.0.1:${broker.port}`
  const shows = async (pattern: RegExp) => await eventually(t, () => metricsText({ address }), pattern)
  const budget = (mebibytes: number): RegExp => new RegExp(`^ringmq_memory_budget_bytes ${mebibytes * mib}$`, 'm')
  const [full, room] = [/^ringmq_memory_fullness [12]/m, /^ringmq_memory_fullness 0/m]
  await shows(budget(1024 - 128))

  limit('max', 512)
  await shows(budget(512 - 96))
  await shows(full)
  const client = await RawClient.connect(address)
  stack.defer(() => client.close())
  const topics = [{ name: 'wide', numPartitions: 4000, replicationFactor: 1, assignments: [], configs: [] }]
  const validate = async () =>
    (await client.call(createTopics, 5, { topics, timeoutMs: 5000, validateOnly: true })).topics[0]
  await eventually(t, validate, { errorCode: ErrorCode.INVALID_PARTITIONS, errorMessage: /its memory of 512 MiB/ })

  limit('max', 1024)
  await shows(room)

  limit('high', 608)
  await shows(budget(608 - 32 - 608 / 16))
  await eventually(t, () => readFileSync(join(root, 'data.log'), 'utf8'), 'nears memory.high')
  await shows(room)
  write('proc/self/status', `RssAnon: ${1024 * 500} kB\nVmSwap: ${1024 * 105} kB\n`)
  await shows(full)
  await shows(new RegExp(`^ringmq_memory_limit_bytes ${1024 * mib}$`, 'm'))
  limit('high', 800)
  await shows(room)

  // The backlog stays below the hard limit, but would stall once it has used up the swap.
  write('proc/meminfo', `SwapTotal: ${1024 * 2048} kB\n`)
  write('proc/self/status', `RssAnon: ${1024 * 790} kB\nVmSwap: ${1024 * 2045} kB\n`)
  await shows(budget(1024 - 128))
  await shows(full)
  write('proc/self/status', `RssAnon: ${1024 * 790} kB\nVmSwap: ${1024 * 1500} kB\n`)
  await shows(room)
})

t.test('a reserve takes at most half, and none is taken from a soft limit', async t => {
  const budgetOf = (limit: 'soft' | 'hard'): number => {
    const machine = { cores: 1, memoryBytes: 128 * mib, limit }
    const sizing = sizeBroker(brokerConfig({ memoryReserveBytes: 128 * mib }), () => true, machine)
    return watchBounds(sizing, machine)().budgetBytes
  }
  t.equal(budgetOf('hard'), 128 * mib / 2)
  t.ok(budgetOf('soft') > 128 * mib)
})

t.test('memory is kept for the console unless the reserve has room for it, is off, or the limit is tiny', async t => {
  const keptMib = (limit: number, reserve: number): number =>
    consoleBytesOf({ ceilingBytes: limit * mib, budgetBytes: (limit - reserve) * mib }) / mib
  t.same([keptMib(512, 96), keptMib(1024, 128)], [32, 32])
  t.same([keptMib(2048, 256), keptMib(512, 0), keptMib(256, 48)], [0, 0, 0])
})

t.test('a broker takes its limit from memory_limit', async t => {
  const broker = await openBroker(t, { memoryLimitBytes: '400MiB' })
  t.match(await metricsText(broker), `\nringmq_memory_limit_bytes ${400 * mib}\n`)
})

t.test('embedded brokers share a quarter of the limit', async t => {
  const counters = new ThreadCounters(createMetrics(1), 0)
  const [first, second] = [MemoryBoard.create(1, 1024 * mib), MemoryBoard.create(1, 1024 * mib)]
  t.teardown(shareHostMemory(first, counters))
  const before = first.spareBytes
  const leave = shareHostMemory(second, counters)
  t.ok(first.spareBytes + second.spareBytes <= 1024 * mib / 4)
  leave()
  t.equal(first.spareBytes, before)
})
