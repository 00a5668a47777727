/**
 * The series that each broker samples for its history. A name begins with its scope, and a series of any scope but
 * `broker` exists once for each *key*: the name of a topic, group or tube, or the index of a thread.
 */

export type SeriesScope = 'broker' | 'thread' | 'topic' | 'group' | 'tube'

export interface SeriesKind {
  readonly unit: 'count' | 'count/s' | 'bytes' | 'bytes/s' | 'seconds' | 'ratio'
  /**
   * How the values of several brokers are combined. It also decides how samples are merged into a longer interval: a
   * `max` series that is not a rate keeps the peak, and all others take the mean.
   */
  readonly merge: 'sum' | 'max'
  readonly help: string
}

const sum = (unit: SeriesKind['unit'], help: string): SeriesKind => ({ unit, merge: 'sum', help })
const max = (unit: SeriesKind['unit'], help: string): SeriesKind => ({ unit, merge: 'max', help })

export const seriesKinds = {
  'broker.messagesIn': sum('count/s', 'Messages appended by leaders; delayed ones count at their delivery'),
  'broker.messagesOut': sum('count/s', 'Offsets that consumer groups have committed'),
  'broker.bytesIn': sum('bytes/s', 'Bytes appended by leaders'),
  'broker.bytesOut': sum('bytes/s', 'Bytes fetched by clients'),
  'broker.requests': sum('count/s', 'Requests completed'),
  'broker.errors': sum('count/s', 'Errors in responses'),
  'broker.produceP50': max('seconds', 'Median time of a produce request'),
  'broker.produceP99': max('seconds', '99th percentile of the time of a produce request'),
  'broker.syncP99': max('seconds', '99th percentile of the time of a write with its sync'),
  'broker.connections': sum('count', 'Open connections'),
  'broker.cpu': sum('ratio', 'CPU time of the process, in cores'),
  'broker.activeThreads': sum('count', 'Threads whose partitions have had work in the last minute'),
  'broker.memory': sum('bytes', 'Resident memory of the process'),
  'broker.logBytes': sum('bytes', 'Size of the logs'),
  'broker.diskUsed': max('ratio', 'Used share of the disk that holds the data folder'),
  'broker.diskFree': sum('bytes', 'Free space on the disk that holds the data folder'),
  'broker.leaders': sum('count', 'Partitions led'),
  'broker.pending': sum('count', 'Delayed and half messages waiting'),
  'broker.delivered': sum('count/s', 'Delayed and half messages delivered'),
  'broker.lateP99': max('seconds', '99th percentile of the time from the due time of a message to its delivery'),
  'broker.overdue': max('seconds', 'How long a due message has been waiting for its delivery'),
  'broker.transactions': sum('count', 'Open transactions'),
  'thread.utilization': max('ratio', 'Share of time that the thread was busy'),
  'topic.messagesIn': sum('count/s', 'Messages appended; delayed ones count at their delivery'),
  'topic.messagesOut': sum('count/s', 'Offsets that consumer groups have committed'),
  'topic.bytesIn': sum('bytes/s', 'Bytes appended'),
  'topic.bytesOut': sum('bytes/s', 'Bytes fetched by clients'),
  'topic.logBytes': sum('bytes', 'Size of the logs of all replicas'),
  'topic.pending': sum('count', 'Delayed and half messages waiting'),
  'topic.skew': max('ratio', 'Rate of the busiest partition of an ordered topic, over the mean of the others'),
  'group.lag': max('count', 'Offsets that the group has not read'),
  'group.lagSeconds': max('seconds', 'Estimated age of the oldest message that the group has not read'),
  'group.messagesOut': max('count/s', 'Offsets that the group has committed'),
  'group.members': max('count', 'Members of the group'),
  'tube.ready': max('count', 'Jobs that wait for a worker'),
  'tube.delayed': max('count', 'Jobs that are not due yet'),
  'tube.reserved': max('count', 'Jobs that a worker has reserved'),
  'tube.buried': max('count', 'Buried jobs'),
  'tube.oldestReady': max('seconds', 'How long the oldest ready job has waited for a worker under the current leader'),
  'tube.put': sum('count/s', 'Jobs put'),
  'tube.deleted': sum('count/s', 'Jobs completed or deleted'),
  'tube.completed': sum('count/s', 'Attempts that completed their jobs'),
  'tube.retried': sum('count/s', 'Attempts that failed, and whose jobs run again'),
  'tube.failed': sum('count/s', 'Attempts that failed for good'),
  'tube.stalled': sum('count/s', 'Attempts that lost their workers or exceeded their time to run'),
  'tube.waitP50': max('seconds', 'Median time for which a job was ready before it started'),
  'tube.waitP99': max('seconds', '99th percentile of the time for which a job was ready before it started'),
  'tube.runP50': max('seconds', 'Median time of an attempt'),
  'tube.runP99': max('seconds', '99th percentile of the time of an attempt')
} as const satisfies Record<`${SeriesScope}.${string}`, SeriesKind>

export type SeriesName = keyof typeof seriesKinds
export const seriesNames = Object.keys(seriesKinds) as SeriesName[]
export const isSeriesName = (name: string): name is SeriesName => Object.hasOwn(seriesKinds, name)
export const scopeOf = (name: SeriesName): SeriesScope => name.slice(0, name.indexOf('.')) as SeriesScope

/** `now` is one fresh sample. The other two span an hour and a day at the default `monitor.interval`. */
export const historyRanges = ['now', 'hour', 'day'] as const
export type HistoryRange = (typeof historyRanges)[number]

/** A gauge on the /metrics page whose values come from periodic sampling. Its name lacks the prefix `ringmq_`. */
export interface Gauge {
  readonly name: string
  readonly help: string
  readonly label: string
  /** The label value is empty if the gauge has no label. */
  readonly values: ReadonlyArray<readonly [label: string, value: number, otherLabels?: Record<string, string>]>
}
