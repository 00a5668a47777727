/** Formats the figures of `ringmq bench`, and the lines that state what was measured. */
import { formatBytes } from '../../base/text/units.ts'
import { plural } from '../terminal/table.ts'
import type { BrokerFacts } from './broker-facts.ts'
import type { BenchOptions } from './options.ts'

export const whole = (value: number): string => Math.round(value).toLocaleString('en')
export const short = (value: number): string => value >= 99.95 ? whole(value) : value.toPrecision(3)

export function workloadText (options: BenchOptions): string {
  const { load: { work, threads, connections, inFlight, rate }, partitions } = options
  const client = [
    plural(threads, 'thread'),
    // The latency workload has a producer and a consumer for each partition.
    plural(work === 'latency' ? 2 * partitions : connections, 'connection'),
    `${plural(work === 'consume' || work === 'jobs' ? 1 : inFlight, 'request')} in flight on each`,
    rate === 0 ? 'unlimited rate' : `${whole(rate)} ${work === 'jobs' ? 'jobs' : 'messages'}/s`
  ]
  return [
    `workload  ${workText(options)}`,
    ...work === 'jobs' ? [] : [`topic     ${plural(partitions, 'partition')}, ${topicText(options)}`],
    `client    ${client.join(', ')}`,
    `time      ${timeText(options)}`
  ].join('\n')
}

export function workText ({ load: { work, valueBytes, batch, compression, acks } }: BenchOptions): string {
  const size = formatBytes(valueBytes)
  if (work === 'jobs') return `put, reserve and delete jobs of ${size}, 1 per request`
  const codec = compression === 'none' ? 'uncompressed' : compression
  if (work === 'consume') return `consume messages of ${size}, ${batch} per batch, ${codec}`
  const verb = work === 'latency' ? 'produce and consume' : 'produce'
  return `${verb} messages of ${size}, ${batch} per request, ${codec}, acks ${acks === -1 ? 'all' : acks}`
}

export const topicText = ({ replicas, load }: BenchOptions): string =>
  `${plural(replicas, 'replica')}${load.isCompacted ? ', compacted' : ''}`

export const timeText = ({ durationMs, warmUpMs, rounds }: BenchOptions): string =>
  `${durationMs / 1000} s after a warm-up of ${warmUpMs / 1000} s${rounds === 1 ? '' : `, median of ${rounds} rounds`}`

export const flushText = (flush: string | null): string =>
  flush === null ? 'flush unknown' : `flush ${flush} (acknowledges ${flush === 'always' ? 'after' : 'before'} syncing)`

export const brokerText = ({ brokerThreads, flush }: BrokerFacts): string =>
  `${brokerThreads === null ? 'threads unknown' : plural(brokerThreads, 'thread')}, ${flushText(flush)}`
