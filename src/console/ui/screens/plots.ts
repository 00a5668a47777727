/** The plots of each screen. */
import type { PlotSpec } from '../components/history.tsx'
import { byteRate, bytes, compact, percent, rate, seconds } from '../text/format.ts'

export const clusterPlots: readonly PlotSpec[] = [
  {
    title: 'Messages',
    format: rate,
    lines: { 'broker.messagesIn': 'In', 'broker.messagesOut': 'Offsets read by groups' }
  },
  { title: 'Throughput', format: byteRate, lines: { 'broker.bytesIn': 'In', 'broker.bytesOut': 'Out' } },
  { title: 'Produce latency', format: seconds, lines: { 'broker.produceP50': 'Median', 'broker.produceP99': 'p99' } }
]

export const brokerPlots: readonly PlotSpec[] = [
  ...clusterPlots,
  { title: 'Busy threads', format: percent, lines: { 'thread.utilization': 'Thread' } },
  { title: 'Active threads', format: compact, lines: { 'broker.activeThreads': 'With working partitions' } },
  { title: 'Memory', format: bytes, lines: { 'broker.memory': 'Resident' } },
  { title: 'Disk write and sync', format: seconds, lines: { 'broker.syncP99': 'p99' } }
]

export const topicPlots: readonly PlotSpec[] = [
  {
    title: 'Messages',
    format: rate,
    lines: { 'topic.messagesIn': 'In', 'topic.messagesOut': 'Offsets read by groups' }
  },
  { title: 'Throughput', format: byteRate, lines: { 'topic.bytesIn': 'In', 'topic.bytesOut': 'Out' } },
  { title: 'Size on disk', format: bytes, lines: { 'topic.logBytes': 'All replicas' } },
  { title: 'Delayed and half messages', format: compact, lines: { 'topic.pending': 'Waiting' } }
]

export const groupPlots: readonly PlotSpec[] = [
  {
    title: 'Lag in offsets',
    note: 'Transaction markers take offsets too, so this can be more than the unread messages.',
    format: compact,
    lines: { 'group.lag': 'Offsets' }
  },
  {
    title: 'Age of the oldest unread',
    note: 'The brokers estimate it from whole batches and their arrival. The message can be much older.',
    format: seconds,
    lines: { 'group.lagSeconds': 'Estimate' }
  },
  { title: 'Reading', format: rate, lines: { 'group.messagesOut': 'Offsets committed' } }
]

export const delayedPlots: readonly PlotSpec[] = [
  { title: 'Delayed and half messages', format: compact, lines: { 'broker.pending': 'Waiting' } },
  { title: 'Deliveries', format: rate, lines: { 'broker.delivered': 'Delivered' } },
  { title: 'Lateness', format: seconds, lines: { 'broker.lateP99': 'p99', 'broker.overdue': 'Overdue' } }
]

export const tubePlots: readonly PlotSpec[] = [
  {
    title: 'Jobs',
    format: compact,
    lines: { 'tube.ready': 'Ready', 'tube.reserved': 'Reserved', 'tube.buried': 'Buried' }
  },
  { title: 'Rates', format: rate, lines: { 'tube.put': 'Put', 'tube.deleted': 'Finished' } },
  {
    title: 'Attempts',
    format: rate,
    lines: {
      'tube.completed': 'Completed',
      'tube.retried': 'Retried',
      'tube.failed': 'Failed',
      'tube.stalled': 'Stalled'
    }
  },
  { title: 'Oldest ready job', format: seconds, lines: { 'tube.oldestReady': 'Age' } },
  { title: 'Waiting time', format: seconds, lines: { 'tube.waitP50': 'Median', 'tube.waitP99': 'p99' } },
  { title: 'Running time', format: seconds, lines: { 'tube.runP50': 'Median', 'tube.runP99': 'p99' } }
]
