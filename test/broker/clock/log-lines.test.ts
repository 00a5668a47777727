/** What a broker logs about its clock. */
import t from 'tap'
import { createMetrics } from '../../../src/runtime/metrics/metrics.ts'
import type { ReactorInit } from '../../../src/broker/actor-specs.ts'
import { openClockKeeper } from '../../../src/broker/reactor/open-clock-keeper.ts'
import type { ReactorIo } from '../../../src/broker/reactor/reactor-io.ts'
import { ClockFile } from '../../../src/broker/clock/clock-file.ts'
import { createClockWords } from '../../../src/broker/clock/guarded-clock.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { deletionWaitMs } from './kit.ts'

t.test('a single broker that boots in 1970 and then gets the time mentions no other brokers', async t => {
  let [bootedAt, now] = [0, 0]
  const clock = { wallMs: () => bootedAt + now, monotonicMs: () => now }
  const disk = new MemoryDisk(clock)
  await disk.makeFolder('/d/meta')
  await new ClockFile(disk, '/d').write({ dateMs: 1_700_000_000_000, waits: [] })
  const lines: string[] = []
  const write = (_: object, text: string): number => lines.push(text)
  const config = { dataDir: '/d', logClockJumpWaitMs: deletionWaitMs }
  const keeper = await openClockKeeper(
    { config, clockWords: createClockWords(), metrics: createMetrics(2) } as unknown as ReactorInit,
    { clock, disk, log: { logger: { info: write, error: write } } } as unknown as ReactorIo
  )
  for (; now < 10_000; now += 1000) keeper.tick(true)
  bootedAt = 1_800_000_000_000
  keeper.tick(true)
  await keeper.close(true)
  t.match(lines.join('\n'), "this machine's clock is no longer in doubt")
  t.notMatch(lines.join('\n'), 'other brokers')
})
