/** The memory budget of whole brokers, with an injected measurement. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { createMetrics, ThreadCounters } from '../../src/runtime/metrics/metrics.ts'
import { createMemoryBoard, shareHostMemory } from '../../src/broker/main/memory-watchdog.ts'
import { sizeBroker } from '../../src/broker/main/sizing.ts'
import { brokerConfig } from '../../src/config/config.ts'
import { MemoryBoard } from '../../src/runtime/memory-board.ts'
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

t.test('a reserve takes at most half, and a soft limit is no limit', async t => {
  const budgetOf = (limit: 'soft' | 'hard'): number => {
    const machine = { cores: 1, memoryBytes: 128 * mib, limit }
    const sizing = sizeBroker(brokerConfig({ memoryReserveBytes: 128 * mib }), () => true, machine)
    return createMemoryBoard(sizing, machine).bytes('budget')
  }
  t.equal(budgetOf('hard'), 128 * mib / 2)
  t.ok(budgetOf('soft') > 128 * mib)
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
