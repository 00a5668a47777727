/** The Grafana dashboard: one row of plots for each part of RingMQ, for the cluster that one Prometheus job scrapes. */

/** A query by its legend. */
type Queries = Readonly<Record<string, string>>
type Plot = readonly [title: string, unit: string, queries: Queries]

const of = (name: string, labels = ''): string =>
  `${name.startsWith('process_') ? '' : 'ringmq_'}${name}{job="$job"${labels}}`
const rate = (name: string, labels = ''): string => `rate(${of(name, labels)}[$__rate_interval])`
const quantile = (share: number, name: string): string =>
  `histogram_quantile(${share}, sum by (le) (${rate(`${name}_bucket`)}))`
const percentiles = (name: string): Queries => ({ p50: quantile(0.5, name), p99: quantile(0.99, name) })
const byBroker = (query: string): Queries => ({ '{{instance}}': query })
/** Two brokers can briefly report the same group or tube, so those take `max`. */
const topTen = (merge: 'sum' | 'max', label: string, query: string): Queries => ({
  [`{{${label}}}`]: `topk(10, ${merge} by (${label}) (${query}))`
})
const slowestTubes = (name: string): Queries => ({
  '{{tube}}': `topk(10, histogram_quantile(0.99, sum by (tube, le) (${rate(`${name}_bucket`)})))`
})

/** Each of these numbers is red when it is above 0. */
const problems: Queries = {
  'Brokers down': `sum(max by (broker) (${of('broker_down')}))`,
  // Without a majority, no controller counts the offline partitions, but each broker still counts its own.
  'Offline partitions': `max(${of('offline_partitions')}) > 0 or max(${of('leaderless_partitions')})`,
  'Under-replicated partitions': `sum(${of('under_replicated_partitions')})`,
  'Damaged partitions': `sum(${of('quarantined_partitions')})`,
  'Buried jobs': `sum(${of('jobs_buried')})`,
  'Hanging transactions': `sum(${of('transactions_hanging')})`
}

const rows: Readonly<Record<string, readonly Plot[]>> = {
  Traffic: [
    ['Messages in', 'cps', byBroker(rate('appended_records_total'))],
    ['Bytes', 'Bps', { received: `sum(${rate('received_bytes_total')})`, sent: `sum(${rate('sent_bytes_total')})` }],
    ['Produce latency', 's', percentiles('produce_seconds')],
    ['Requests', 'reqps', topTen('sum', 'api', rate('requests_total'))],
    ['Errors', 'cps', topTen('sum', 'class', rate('errors_total'))],
    ['Connections', 'short', byBroker(of('connections'))]
  ],
  Topics: [
    ['Messages in by topic', 'cps', topTen('sum', 'topic', rate('topic_appended_records_total'))],
    ['Bytes out by topic', 'Bps', topTen('sum', 'topic', rate('topic_fetched_bytes_total'))],
    ['Size of all replicas', 'bytes', topTen('sum', 'topic', of('topic_log_bytes'))]
  ],
  'Tiered storage': [
    ['Archived', 'bytes', topTen('sum', 'topic', of('topic_archive_bytes'))],
    ['Backlog', 'bytes', byBroker(of('archive_backlog_bytes'))],
    ['Longest wait for an upload', 's', byBroker(of('archive_backlog_seconds'))],
    ['Partitions whose archive fails', 'short', topTen('sum', 'problem', of('archive_problems'))],
    ['Requests to the store', 'reqps', topTen('sum', 'operation', rate('archive_requests_total'))],
    ['Traffic of the store', 'Bps', {
      written: `sum(${rate('archive_sent_bytes_total')})`,
      read: `sum(${rate('archive_received_bytes_total')})`
    }]
  ],
  'Consumer groups': [
    ['Lag in offsets', 'short', topTen('max', 'consumergroup', of('consumergroup_lag_sum'))],
    ['Lag in time', 's', topTen('max', 'consumergroup', of('consumergroup_lag_seconds'))],
    ['Waiting retries', 'short', topTen('max', 'consumergroup', of('consumergroup_waiting_retries'))],
    ['Members', 'short', topTen('max', 'consumergroup', of('consumergroup_members'))]
  ],
  'Share groups': [
    ['Deliveries', 'cps', {
      '{{type}}': `sum by (type) (${rate('share_acknowledged_total')})`,
      'lock expired': `sum(${rate('share_locks_expired_total')})`,
      'skipped at the limit': `sum(${rate('share_exhausted_total')})`
    }],
    ['Longest failure of a message', 's', byBroker(of('share_failing_seconds'))],
    ['Partitions stopped by blocked keys', 'short', byBroker(of('share_windows_full'))]
  ],
  'Delayed messages and transactions': [
    ['Waiting messages', 'short', byBroker(of('pending_messages'))],
    ['Lateness', 's', { ...percentiles('pending_late_seconds'), overdue: `max(${of('pending_overdue_seconds')})` }],
    ['Transactions', 'cps', {
      committed: `sum(${rate('transactions_committed_total')})`,
      aborted: `sum(${rate('transactions_aborted_total')})`
    }],
    ['Held messages', 'short', byBroker(of('pending_held_messages'))],
    ['Conditions that were not met', 'cps', {
      'held messages expired': `sum(${rate('pending_expired_total')})`,
      'cancels and releases without a target': `sum(${rate('signals_unmatched_total')})`
    }],
    ['Cancels and releases that wait', 'short', byBroker(of('signals_waiting'))]
  ],
  Schedules: [
    ['Schedules', 'short', byBroker(of('schedules'))],
    ['Ticks', 'cps', {
      run: `sum(${rate('schedule_runs_total')})`,
      dropped: `sum(${rate('schedule_dropped_ticks_total')})`
    }],
    ['Overdue tick', 's', byBroker(of('schedule_overdue_seconds'))]
  ],
  Jobs: [
    ['Ready jobs', 'short', topTen('max', 'tube', of('tube_ready'))],
    ['Oldest ready job', 's', topTen('max', 'tube', of('tube_oldest_ready_seconds'))],
    ['Jobs', 'cps', {
      put: `sum(${rate('tube_put_total')})`,
      completed: `sum(${rate('tube_completed_total')})`,
      cancelled: `sum(${rate('tube_cancelled_total')})`
    }],
    ['Attempts by outcome', 'cps', { '{{outcome}}': `sum by (outcome) (${rate('tube_attempts_total')})` }],
    [
      'Failed attempts',
      'cps',
      topTen('sum', 'tube', rate('tube_attempts_total', ',outcome=~"retried|failed|stalled"'))
    ],
    ['Waiting time, p99', 's', slowestTubes('tube_wait_seconds')],
    ['Running time, p99', 's', slowestTubes('tube_run_seconds')],
    ['Tubes at a limit', 'short', {
      concurrency: `sum(${of('tube_at_concurrency_limit')})`,
      rate: `sum(${of('tube_at_rate_limit')})`
    }],
    ['Keys at their limit', 'short', topTen('max', 'tube', of('tube_keys_at_limit'))],
    ['Blocked and failed jobs', 'short', {
      blocked: `max(${of('jobs_blocked')})`,
      failed: `max(${of('jobs_failed')})`
    }],
    ['Kept jobs', 'short', topTen('max', 'tube', of('tube_done'))],
    ['Size of results', 'bytes', { kept: `max(${of('job_result_bytes')})` }],
    ['Lost results', 'cps', {
      dropped: `sum(${rate('job_results_dropped_total')})`,
      evicted: `sum(${rate('job_results_evicted_total')})`
    }]
  ],
  Brokers: [
    ['Busiest thread', 'percentunit', byBroker(`max by (instance) (${of('thread_event_loop_utilization_ratio')})`)],
    [
      'CPU',
      'short',
      byBroker(`${rate('process_cpu_user_seconds_total')} + ${rate('process_cpu_system_seconds_total')}`)
    ],
    ['Memory', 'bytes', byBroker(of('process_resident_memory_bytes'))],
    ['Memory budget used', 'percentunit', byBroker(of('memory_fill_ratio'))],
    ['Disk used', 'percentunit', byBroker(of('disk_used_ratio'))],
    ['Sync time', 's', percentiles('sync_seconds')],
    ['Partitions led', 'short', byBroker(of('leader_partitions'))]
  ]
}

const datasource = { type: 'prometheus', uid: '$datasource' }
/** Grafana's grid has 24 columns. */
const [columns, plotWidth, plotHeight, numberHeight] = [24, 8, 8, 4]

const targetsOf = (queries: Queries): object[] =>
  Object.entries(queries).map(([legendFormat, expr], i) => ({
    refId: 'ABCDEFGH'[i],
    datasource,
    expr,
    legendFormat,
    // Grafana's window for rates is four times this. It assumes 15 s, but Prometheus scrapes once a minute by default.
    ...expr.includes('$__rate_interval') && { interval: '1m' }
  }))

export function dashboardFile (): string {
  const width = columns / Object.keys(problems).length
  const thresholds = { mode: 'absolute', steps: [{ color: 'green', value: null }, { color: 'red', value: 1 }] }
  const panels: object[] = Object.entries(problems).map(([title, query], i) => ({
    type: 'stat',
    title,
    datasource,
    gridPos: { x: i * width, y: 0, w: width, h: numberHeight },
    fieldConfig: { defaults: { thresholds }, overrides: [] },
    targets: targetsOf({ [title]: query })
  }))
  let y = numberHeight
  for (const [title, plots] of Object.entries(rows)) {
    panels.push({ type: 'row', title, gridPos: { x: 0, y: y++, w: columns, h: 1 } })
    for (const [i, [title, unit, queries]] of plots.entries()) {
      const x = i * plotWidth % columns
      panels.push({
        type: 'timeseries',
        title,
        datasource,
        gridPos: { x, y, w: plotWidth, h: plotHeight },
        fieldConfig: { defaults: { unit, min: 0 }, overrides: [] },
        targets: targetsOf(queries)
      })
      if (x + plotWidth === columns || i === plots.length - 1) y += plotHeight
    }
  }
  const variables = [
    { name: 'datasource', label: 'Data source', type: 'datasource', query: 'prometheus' },
    {
      name: 'job',
      label: 'Cluster',
      type: 'query',
      datasource,
      query: 'label_values(ringmq_build_info, job)',
      refresh: 2
    }
  ]
  const dashboard = {
    uid: 'ringmq',
    title: 'RingMQ',
    schemaVersion: 39,
    refresh: '30s',
    time: { from: 'now-1h', to: 'now' },
    graphTooltip: 1,
    templating: { list: variables },
    panels: panels.map((panel, i) => ({ id: i + 1, ...panel }))
  }
  return JSON.stringify(dashboard, undefined, 2) + '\n'
}
