import t from 'tap'
import { apiIndex, createMetrics, ThreadCounters, metrics } from '../../../src/runtime/metrics/metrics.ts'
import type { GroupLags } from '../../../src/net/http/group-lines.ts'
import { metricsPage } from '../../../src/net/http/metrics-page.ts'

const facts = {
  version: '1.2.3',
  isController: true,
  partitions: { leaderless: 4, underReplicated: 5, offline: 6 },
  topics: new Map([['orders', [1, 2, 3, 9, 0, 70, 8, 1]]]),
  slots: new Map(),
  groups: undefined,
  knowsController: true,
  replicasBehind: 4,
  deadLetterTopics: [],
  sampled: [],
  tubes: undefined
}

t.test('the page sums threads and shows them', async t => {
  const shared = createMetrics(3)
  const [first, second] = [new ThreadCounters(shared, 1), new ThreadCounters(shared, 2)]
  first.add(metrics.requests, 3, apiIndex(0))
  second.add(metrics.requests, 4, apiIndex(0))
  second.add(metrics.requests, 1, apiIndex(10026))
  first.set(metrics.connections, 2)
  second.set(metrics.connections, 5)
  first.set(metrics.transactionsOldestSeconds, 20)
  second.set(metrics.transactionsOldestSeconds, 30)
  first.observe(metrics.groupCommitBytes, 2000)
  second.observe(metrics.groupCommitBytes, 5000000)
  const { text, contentType } = await metricsPage(
    shared,
    { api: key => ['produce', 'fetch'][key], command: index => ['put'][index] },
    facts
  )
  t.match(contentType, /^text\/plain/)
  const lines = new Set(text.split('\n'))
  for (const line of [
    'ringmq_requests_total{api="produce"} 7',
    'ringmq_requests_total{api="10026"} 1',
    'ringmq_requests_total{api="fetch"} 0',
    'ringmq_errors_total{class="storage"} 0',
    'ringmq_build_info{version="1.2.3"} 1',
    'ringmq_active_controller 1',
    'ringmq_offline_partitions 6',
    'ringmq_catching_up_replicas 4',
    'ringmq_leaderless_partitions 4',
    'ringmq_under_replicated_partitions 5',
    'ringmq_topic_appended_records_total{topic="orders"} 1',
    'ringmq_topic_log_bytes{topic="orders"} 9',
    'ringmq_connections 7',
    'ringmq_transactions_oldest_seconds 30',
    'ringmq_thread_connections{thread="main"} 0',
    'ringmq_thread_connections{thread="1"} 5',
    '# TYPE ringmq_group_commit_bytes histogram',
    'ringmq_group_commit_bytes_bucket{le="1024"} 0',
    'ringmq_group_commit_bytes_bucket{le="4096"} 1',
    'ringmq_group_commit_bytes_bucket{le="+Inf"} 2',
    'ringmq_group_commit_bytes_sum 5002000',
    'ringmq_group_commit_bytes_count 2'
  ]) t.ok(lines.has(line), line)
  t.same(text.match(/^ringmq_job_commands_total.*/gm), ['ringmq_job_commands_total{command="put"} 0'])
  t.match(text, /^process_cpu_user_seconds_total \d/m)
  t.match(text, /^process_resident_memory_bytes \d/m)
  t.equal(
    [...lines].filter(line => line.startsWith('ringmq_requests_total{')).length,
    3,
    'keys that no API has are left out'
  )
})

t.test('every line is Prometheus text', async t => {
  const { text } = await metricsPage(createMetrics(2), {}, facts)
  for (const line of text.trim().split('\n')) t.match(line, /^(# (HELP|TYPE) \w+ .+|\w+(\{\w+="[^"]*"\})? [-+.\de]+|)$/)
})

t.test('consumer groups: names of users are escaped; a sum needs all partitions', async t => {
  const lags = (...lags: Array<number | undefined>): object => [{
    topic: 'orders',
    partitions: lags.map((lag, index) => ({ index, committed: 7, lag }))
  }]
  const groups = {
    groups: [
      { groupId: 'a "b"\\\n{c}', members: 2, idleMs: 0, topics: lags(3, 4) },
      { groupId: 'half', members: 0, idleMs: 0, topics: lags(3, undefined) }
    ],
    omitted: 2
  } as GroupLags
  const { text } = await metricsPage(createMetrics(1), {}, { ...facts, groups })
  t.same(text.split('\n').filter(line => line.startsWith('ringmq_consumergroup')), [
    'ringmq_consumergroup_current_offset{consumergroup="a \\"b\\"\\\\\\n{c}",topic="orders",partition="0"} 7',
    'ringmq_consumergroup_current_offset{consumergroup="a \\"b\\"\\\\\\n{c}",topic="orders",partition="1"} 7',
    'ringmq_consumergroup_current_offset{consumergroup="half",topic="orders",partition="0"} 7',
    'ringmq_consumergroup_current_offset{consumergroup="half",topic="orders",partition="1"} 7',
    'ringmq_consumergroup_lag{consumergroup="a \\"b\\"\\\\\\n{c}",topic="orders",partition="0"} 3',
    'ringmq_consumergroup_lag{consumergroup="a \\"b\\"\\\\\\n{c}",topic="orders",partition="1"} 4',
    'ringmq_consumergroup_lag{consumergroup="half",topic="orders",partition="0"} 3',
    'ringmq_consumergroup_lag_sum{consumergroup="a \\"b\\"\\\\\\n{c}"} 7',
    'ringmq_consumergroup_members{consumergroup="a \\"b\\"\\\\\\n{c}"} 2',
    'ringmq_consumergroup_members{consumergroup="half"} 0',
    'ringmq_consumergroups_omitted 2'
  ])
})

t.test('tubes of the job queue', async t => {
  const counts = {
    urgent: 0,
    ready: 2,
    delayed: 3,
    reserved: 4,
    buried: 5,
    blocked: 21,
    failed: 22,
    done: 23,
    cancelled: 3,
    givenUp: 1,
    completed: 7,
    oldestReadyMs: 6500,
    waiting: 7,
    using: 0,
    watching: 0,
    put: 8,
    deleted: 9,
    timeouts: 10,
    pauses: 0,
    pauseMs: 9000,
    pauseLeftMs: 11
  }
  const tubes = { tubes: [{ name: 'a"b', ...counts }, { name: 'c', ...counts, pauseLeftMs: 0 }], omitted: 2 }
  const { text } = await metricsPage(createMetrics(1), {}, { ...facts, tubes })
  const lines = text.split('\n').filter(line => line.startsWith('ringmq_tube'))
  t.same(lines.filter(line => !/"c"|_attempts_|_(wait|run)_seconds/.test(line)), [
    'ringmq_tube_ready{tube="a\\"b"} 2',
    'ringmq_tube_delayed{tube="a\\"b"} 3',
    'ringmq_tube_reserved{tube="a\\"b"} 4',
    'ringmq_tube_buried{tube="a\\"b"} 5',
    'ringmq_tube_blocked{tube="a\\"b"} 21',
    'ringmq_tube_failed{tube="a\\"b"} 28',
    'ringmq_tube_done{tube="a\\"b"} 19',
    'ringmq_tube_cancelled{tube="a\\"b"} 3',
    'ringmq_tube_oldest_ready_seconds{tube="a\\"b"} 6.5',
    'ringmq_tube_waiting_workers{tube="a\\"b"} 7',
    'ringmq_tube_paused{tube="a\\"b"} 1',
    'ringmq_tube_put_total{tube="a\\"b"} 8',
    'ringmq_tube_deleted_total{tube="a\\"b"} 9',
    'ringmq_tube_completed_total{tube="a\\"b"} 7',
    'ringmq_tube_cancelled_total{tube="a\\"b"} 2',
    'ringmq_tube_timeouts_total{tube="a\\"b"} 10',
    'ringmq_tubes_omitted 2'
  ])
  t.ok(lines.includes('ringmq_tube_paused{tube="c"} 0'))
  t.ok(lines.includes('ringmq_tube_attempts_total{tube="c",outcome="failed"} 0'), 'counters begin at 0')

  const limits = { concurrency: 0, keyConcurrency: 2, rate: 5, perMs: 1000, burst: 0, attemptsMax: 3 }
  const limited = { name: 'd', ...counts, limits, heldBy: 'rate' as const, keys: 12, keysAtLimit: 13, exhausted: 14 }
  const page = await metricsPage(createMetrics(1), {}, { ...facts, tubes: { tubes: [limited], omitted: 0 } })
  t.same(page.text.match(/^ringmq_tube_(limited|at_|keys|exhausted).*$/gm), [
    'ringmq_tube_limited{tube="d"} 1',
    'ringmq_tube_at_concurrency_limit{tube="d"} 0',
    'ringmq_tube_at_rate_limit{tube="d"} 1',
    'ringmq_tube_keys{tube="d"} 12',
    'ringmq_tube_keys_at_limit{tube="d"} 13',
    'ringmq_tube_exhausted_total{tube="d"} 14'
  ])
})
