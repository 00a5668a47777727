/** The cause of a failure on its way from the store to the summary of the alert. */
import t from 'tap'
import { ArchiveError, failureOf } from '../../../src/storage/tiering/archive-io.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { createMetrics, countersByThread } from '../../../src/runtime/metrics/metrics.ts'
import { ArchiveGauges } from '../../../src/broker/archive/archive-gauges.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { sampleBroker, totalsOf } from '../../../src/broker/monitor/counter-samples.ts'
import { alertRules } from '../../../src/broker/monitor/rules.ts'
import { Sample } from '../../../src/broker/monitor/sample.ts'
import { BackupError, StoreFull } from '../../../src/storage/objects/backup-error.ts'

t.test('the store fails for one cause after the other', async t => {
  const allCounters = countersByThread(createMetrics(2))
  const gauges = new ArchiveGauges(allCounters[0]!, allCounters, { monotonicMs: () => 0 } as Clock)
  const rule = alertRules(brokerConfig()).ArchiveUnavailable
  const summaryOf = (error: Error): string => {
    gauges.noteOwnJob('announce', failureOf(error))
    gauges.measure(new Map())
    const counters = { monotonicMs: 0, totals: totalsOf(allCounters), topics: new Map(), cpuSeconds: 0 }
    const sample = new Sample()
    sampleBroker(sample, counters, counters, 0)
    return rule.summary('one', 1, sample, '')
  }
  t.match(summaryOf(new BackupError('denied', '')), /^The archive is unavailable to broker one, because access/)
  t.match(summaryOf(new BackupError('notFound', '')), /check the mount and archive.store/)
  t.match(summaryOf(new BackupError('unreachable', '')), /does not respond/)
  t.match(summaryOf(new StoreFull('')), /is full/)
  t.match(summaryOf(new ArchiveError('unavailable', '', 'unset')), /archive.store is not set/)
  t.equal(summaryOf(new BackupError('failed', '')), 'The archive is unavailable to broker one')
})
