/** The gauge and the log lines of shared limits. */
import t from 'tap'
import { createMetrics, ThreadCounters, metrics } from '../../../src/runtime/metrics/metrics.ts'
import { sharedLimitNames } from '../../../src/runtime/metrics/shared-limits.ts'
import { LimitWatchdog, repeatMs } from '../../../src/broker/watchdogs/limit-watchdog.ts'
import { GroupKit } from '../../actors/coordinator/groups/group-kit.ts'

t.test('the fullest coordinator counts, and the log names the prefix of most of its groups', async t => {
  const counters = new ThreadCounters(createMetrics(1), 0)
  const lines: unknown[][] = []
  const kit = new GroupKit({ groupsMax: 10 })
  const logger = { warn: (...line: unknown[]) => lines.push(line) }
  const watchdog = new LimitWatchdog({ metrics: counters, logger, clock: { monotonicMs: () => kit.now } })
  const ratio = (): number => counters.at(metrics.limitUsed, sharedLimitNames.indexOf('groups'))
  const commit = (groupId: string): void => {
    kit.commit({ groupId })
    watchdog.measure(report => {
      kit.coordinator.measureLimits(report)
      report('groups', 1, 10)
    })
  }
  for (let index = 0; index < 8; index++) commit(`anonymous.${index}`)
  t.equal(ratio(), 0.8)
  t.same(lines, [])
  commit('audit')
  t.match(lines.splice(0), [[{ limit: 'groups', used: 9, max: 10, prefix: /^anonymous\.$/ }, /is nearly reached/]])
  commit('billing')
  commit('billing')
  t.match(lines.splice(0), [[{ used: 10 }, /coordinator is reached/]])
  kit.advance(repeatMs)
  commit('billing')
  t.equal(lines.length, 1)
  watchdog.measure(() => {})
  t.equal(ratio(), 0, 'the coordinators have moved away')
})

t.test('the amounts of one name add up, and it is listed once', async t => {
  const lines: unknown[] = []
  const watchdog = new LimitWatchdog({
    metrics: new ThreadCounters(createMetrics(1), 0),
    logger: { warn: ({ largest }) => lines.push(largest) },
    clock: { monotonicMs: () => 0 }
  })
  watchdog.measure(report => report('share_windows', 9, 10, () => [['audit', 3], ['orders', 2], ['orders', 2]]))
  t.same(lines, [['orders', 'audit']])
})
