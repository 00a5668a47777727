import t from 'tap'
import { silentLogger } from '../../../src/base/logging/logger.ts'
import { createMetrics, ThreadCounters, metrics } from '../../../src/runtime/metrics/metrics.ts'
import { RetentionReport } from '../../../src/storage/maintenance/retention-lines.ts'

t.test('a pause of retention has a gauge, and a log line at its beginning and its end', async t => {
  const counters = new ThreadCounters(createMetrics(1), 0)
  const lines: string[] = []
  const note = (_: unknown, message: string): number => lines.push(message)
  const logger = { ...silentLogger, info: note, warn: note }
  const report = new RetentionReport({ every: () => () => {}, metrics: counters, logger })
  for (const partitions of [0, 1, 3]) report.setPaused(partitions)
  t.equal(counters.at(metrics.retentionPaused), 3)
  t.match(lines.splice(0), [/^retention by age and size is paused/])
  for (const partitions of [0, 0]) report.setPaused(partitions)
  t.strictSame(lines, ['retention is no longer paused'])
})
