/** The lines of the job queue's tubes on the metrics page. */
import type { TubeCounts } from '../../actors/partition/jobs/messages.ts'
import { attemptsIn, durationBounds, durationsIn, noFigures } from '../../protocol/domain/attempt-figures.ts'
import { recordCounts } from '../../protocol/domain/record-states.ts'
import { escapedLabel, metricHead } from './metric-text.ts'

export interface TubeMetric {
  readonly name: string
  readonly help: string
  readonly type?: 'counter'
  /** Returns undefined if the metric does not apply to the tube. */
  readonly value: (tube: TubeCounts) => number | undefined
}

/** The metrics of each tube. The counters restart from zero when another broker becomes the job queue's leader. */
const tubeMetrics: readonly TubeMetric[] = [
  { name: 'ready', help: 'Jobs that wait for a worker', value: ({ ready }) => ready },
  { name: 'delayed', help: 'Jobs that are not due yet', value: ({ delayed }) => delayed },
  { name: 'reserved', help: 'Jobs that a worker has reserved', value: ({ reserved }) => reserved },
  { name: 'buried', help: 'Buried jobs, which wait to be kicked', value: ({ buried }) => buried },
  { name: 'blocked', help: 'Jobs that wait for their children', value: ({ blocked = 0 }) => blocked },
  {
    name: 'failed',
    help: 'Jobs that are buried, wait for a buried descendant, or are kept after failing in a flow',
    value: tube => tube.buried + recordCounts(tube).failed
  },
  { name: 'done', help: 'Completed jobs that are kept', value: tube => recordCounts(tube).done },
  { name: 'cancelled', help: 'Cancelled jobs that are kept', value: ({ cancelled = 0 }) => cancelled },
  {
    name: 'oldest_ready_seconds',
    help: 'How long the oldest ready job has waited for a worker under the current leader',
    value: ({ oldestReadyMs }) => oldestReadyMs / 1000
  },
  { name: 'waiting_workers', help: 'Requests that wait for a job', value: ({ waiting }) => waiting },
  {
    name: 'paused',
    help: 'Whether the tube is paused',
    value: ({ pauseLeftMs }) => pauseLeftMs > 0 ? 1 : 0
  },
  {
    name: 'limited',
    help: 'Whether a limit holds back all ready jobs, so that more workers would not help',
    value: ({ limits, heldBy }) => heldBy === 'keyHold' ? 1 : limits && Number(heldBy !== undefined)
  },
  {
    name: 'at_concurrency_limit',
    help: 'Whether ready jobs wait because of the concurrency limit',
    value: ({ limits, heldBy }) => limits && Number(heldBy === 'concurrency')
  },
  {
    name: 'at_rate_limit',
    help: 'Whether ready jobs wait because of the rate limit',
    value: ({ limits, heldBy }) => limits && Number(heldBy === 'rate')
  },
  { name: 'keys', help: 'Fairness keys with unfinished jobs', value: ({ keys }) => keys },
  {
    name: 'keys_at_limit',
    help: 'Fairness keys whose ready jobs wait because of a hold, concurrency limit or rate limit',
    value: ({ limits, heldBy, keysAtLimit }) => keysAtLimit || (limits && Number(heldBy === 'keyConcurrency'))
  },
  { name: 'put_total', help: 'Jobs put', type: 'counter', value: ({ put }) => put },
  { name: 'deleted_total', help: 'Jobs completed or cancelled', type: 'counter', value: ({ deleted }) => deleted },
  { name: 'completed_total', help: 'Jobs completed', type: 'counter', value: ({ completed }) => completed },
  {
    name: 'cancelled_total',
    help: 'Jobs cancelled, also by a deletion, a debounced put or keepFailed',
    type: 'counter',
    value: ({ deleted, completed = 0 }) => deleted - completed
  },
  {
    name: 'timeouts_total',
    help: 'Reservations that ended because the worker took too long',
    type: 'counter',
    value: ({ timeouts }) => timeouts
  },
  {
    name: 'exhausted_total',
    help: 'Jobs that were buried at the limit set by jobs limit --attempts',
    type: 'counter',
    value: ({ limits, exhausted }) => limits && exhausted
  }
]

const durationHelps = [
  ['wait', 'How long jobs were ready before an attempt'],
  ['run', 'How long attempts took']
] as const

/** A tube has these lines before its first attempt too, because Prometheus counts no increase up to a first sample. */
function attemptLines (tubes: readonly TubeCounts[]): string {
  const measured = tubes.map(({ name, figures = noFigures() }) => ({ label: `tube="${escapedLabel(name)}"`, figures }))
  let text = metricHead('ringmq_tube_attempts_total', 'Attempts that have ended, by tube and outcome', 'counter')
  for (const { label, figures } of measured) {
    for (const [outcome, count] of Object.entries(attemptsIn(figures))) {
      text += `ringmq_tube_attempts_total{${label},outcome="${outcome}"} ${count}\n`
    }
  }
  for (const [duration, help] of durationHelps) {
    const name = `ringmq_tube_${duration}_seconds`
    text += metricHead(name, `${help}, by tube`, 'histogram')
    for (const { label, figures } of measured) {
      const { counts, seconds } = durationsIn(figures, duration)
      let total = 0
      for (const [bucket, count] of counts.entries()) {
        text += `${name}_bucket{${label},le="${durationBounds[bucket] ?? '+Inf'}"} ${total += count}\n`
      }
      text += `${name}_sum{${label}} ${seconds}\n${name}_count{${label}} ${total}\n`
    }
  }
  return text
}

export interface ShownTubes {
  readonly tubes: readonly TubeCounts[]
  /** The number of tubes that are omitted because there would be too many lines. */
  readonly omitted: number
}

export function tubeLines ({ tubes, omitted }: ShownTubes): string {
  const labels = tubes.map(({ name }) => `{tube="${escapedLabel(name)}"}`)
  let text = ''
  for (const { name, help, type, value } of tubeMetrics) {
    text += metricHead(`ringmq_tube_${name}`, `${help}, by tube`, type)
    for (const [index, tube] of tubes.entries()) {
      const number = value(tube)
      if (number !== undefined) text += `ringmq_tube_${name}${labels[index]!} ${number}\n`
    }
  }
  return `${text}${attemptLines(tubes)}${
    metricHead('ringmq_tubes_omitted', 'Tubes that are left out because of metrics.tubes')
  }ringmq_tubes_omitted ${omitted}\n`
}
