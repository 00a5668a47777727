/** The alerts about memory, from the threads' gauges. */
import t from 'tap'
import { type MemoryUse, memoryUses } from '../../../src/runtime/metrics/memory-uses.ts'
import { createMetrics, ThreadCounters, metrics } from '../../../src/runtime/metrics/metrics.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { sampleBroker, totalsOf } from '../../../src/broker/monitor/counter-samples.ts'
import { alertRules } from '../../../src/broker/monitor/rules.ts'
import { Sample } from '../../../src/broker/monitor/sample.ts'

t.test('an alert fires before the broker is full, and names the largest uses', async t => {
  const own = new ThreadCounters(createMetrics(1), 0)
  own.set(metrics.memoryFillRatio, 0.9)
  for (const [use, mebibytes] of Object.entries({ caches: 4, jobs: 50, waiting_messages: 200, other: 90 })) {
    own.set(metrics.memoryUseBytes, mebibytes * 2 ** 20, memoryUses.indexOf(use as MemoryUse))
  }
  const counters = { monotonicMs: 0, totals: totalsOf([own]), topics: new Map(), cpuSeconds: 0 }
  const sample = new Sample()
  sampleBroker(sample, counters, counters, 0)
  const { MemoryNearlyFull: nearly, MemoryFull: full } = alertRules(brokerConfig())
  t.equal(nearly.forMs, 0)
  t.equal(full.check(sample)!.size, 0)
  t.equal(
    nearly.summary('a', nearly.check(sample)!.get('')!, sample, ''),
    'Broker a uses 90 % of its memory budget; the largest uses are waiting messages 200 MiB, jobs 50 MiB'
  )
})
