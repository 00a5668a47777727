/** Presents the results of `bench scaling`, always together with their workload. */
import { cpus } from 'node:os'
import { version } from '../../../base/package-version.ts'
import { formatBytes } from '../../../base/text/units.ts'
import { plural, tableText } from '../../terminal/table.ts'
import type { BrokerFacts } from '../broker-facts.ts'
import type { Measured } from '../round.ts'
import { rangeOf, ratiosOf } from '../summary.ts'
import { brokerText, flushText, short, timeText, topicText, whole, workText } from '../wording.ts'
import type { Panel } from './chart.ts'
import type { Limit } from './limit.ts'
import { defaultWarmUpMs, type Plan, type Step } from './plan.ts'

export interface Result extends Measured, BrokerFacts {
  /** `RingMQ`, or the address of the compared broker. */
  readonly broker: string
  readonly isCompared: boolean
  readonly partitions: number
  readonly connections: number
  readonly clientThreads: number
  readonly clientCores: number
  /** The cores that other programs and the kernel kept busy, or null if that is unknown. */
  readonly otherCores: number | null
  readonly measuredMs: number
  readonly limit: Limit
  /** The figures of all rounds, of which this result is one. */
  readonly rounds: readonly Measured[]
}

const explanations: Readonly<Record<Limit, string>> = {
  broker: "The broker's threads were saturated, so this is their full rate.",
  cores: 'The machine had no core left for broker and client. Go by the rate per core.',
  client: 'The client was saturated, not the broker. Raise --client-threads.',
  disk: 'The broker waited for the disk. Try a faster one with --dir, or more --connections.',
  uneven: 'Some broker threads were saturated while others idled. Raise --partitions.',
  load: 'Nothing was saturated. Raise --connections or --in-flight.',
  unknown: 'The client and this machine had time left, but the broker did not show what it waited for.'
}

/** The report warns if other programs kept more than this share of the cores busy. */
const otherShareMax = 0.2

const processor = (): string => cpus()[0]?.model.trim() ?? process.arch

export const machineOf = ({ cores }: Plan): object => ({
  cores,
  processor: processor(),
  platform: process.platform,
  node: process.versions.node
})

export const machineText = ({ cores }: Plan): string =>
  `machine   ${plural(cores, 'core')}, ${processor()}, ${process.platform}, Node.js ${process.versions.node}`

export const dataText = ({ diskBytesMax, dir, isDirInMemory }: Plan): string =>
  `data      up to ${formatBytes(diskBytesMax)} in ${dir}${isDirInMemory ? ', which is in memory' : ''}`

export function headingOf (plan: Plan): string[] {
  const { steps, flush, threadAddresses } = plan
  const first = steps[0]!
  const each = (noun: string, count: (step: Step) => number): string => {
    const counts = steps.map(count)
    if (new Set(counts).size === 1) return plural(count(first), noun)
    return `${counts.slice(0, -1).join(', ')} and ${counts.at(-1)} ${noun}s`
  }
  return [
    machineText(plan),
    `brokers   RingMQ ${version}, ${each('thread', step => step.brokerThreads)}` +
    `${threadAddresses ? ' with addresses' : ''}, ${flushText(flush)}`,
    `workload  ${workText(first)}`,
    `topic     ${each('partition', step => step.partitions)}, ${topicText(first)}`,
    `client    ${each('thread', step => step.load.threads)}, ${each('connection', step => step.load.connections)}, ` +
    `${plural(first.load.inFlight, 'request')} in flight on each`,
    dataText(plan),
    `time      ${timeText(first)}`
  ]
}

export function jsonOf (plan: Plan, results: readonly Result[]): object {
  const { steps, cores, ...settings } = plan
  const { load, durationMs, warmUpMs, rounds, replicas } = steps[0]!
  const { valueBytes, batch, inFlight, compression, isCompacted } = load
  const workload = { work: 'produce', valueBytes, batch, inFlight, acks: 'all', compression, replicas, isCompacted }
  return { version, machine: machineOf(plan), ...workload, durationMs, warmUpMs, rounds, ...settings, results }
}

const labelOf = ({ isCompared, broker, brokerThreads }: Result): string =>
  isCompared ? broker : plural(brokerThreads!, 'thread')

export const known = (value: number | null, format: (value: number) => string): string =>
  value === null ? 'unknown' : format(value)

export function tableOf (results: readonly Result[]): string {
  return tableText(results, {
    broker: labelOf,
    'messages/s': result => whole(result.messagesPerSecond),
    'bytes/s': result => formatBytes(Math.round(result.bytesPerSecond)),
    'cores busy': result => known(result.cores, cores => cores.toFixed(2)),
    'per core': result => known(result.messagesPerCore, whole),
    'p99 ms': result => short(result.p99Ms),
    limit: result => result.limit
  })
}

export function panelsOf (results: readonly Result[]): Panel[] {
  const panel = (title: string, name: keyof Measured, format: (value: number) => string): Panel => ({
    title,
    bars: results.map((result, index) => {
      const [value, first] = [result[name], results[0]![name]]
      const range = rangeText(result, results[0]!, name)
      const factor = index > 0 && value !== null && first ? ` (${(value / first).toFixed(2)}×${range})` : ''
      const limit = name === 'messagesPerSecond' && result.limit !== 'broker' ? `  limit: ${result.limit}` : ''
      return {
        label: labelOf(result),
        value: value ?? 0,
        text: known(value, format) + factor + limit,
        isCompared: result.isCompared
      }
    })
  })
  return [
    panel('Messages per second', 'messagesPerSecond', whole),
    panel('Messages per second and busy core', 'messagesPerCore', whole),
    panel('p99 latency in ms at that rate (lower is better)', 'p99Ms', short)
  ]
}

function rangeText (result: Result, first: Result, name: keyof Measured): string {
  const ratios = ratiosOf(result.rounds, first.rounds)
  const { lowest: { [name]: lowest }, highest: { [name]: highest } } = rangeOf(ratios)
  return ratios.length < 2 || lowest === null ? '' : `, ${lowest.toFixed(2)}–${highest!.toFixed(2)}`
}

export const legendOf = (results: readonly Result[]): string[] =>
  Array.from(new Set(results.map(({ limit }) => limit)), limit => `Limit "${limit}": ${explanations[limit]}`)

/** Returns the caveats that are printed with the results, such as a shortened run or a busy machine. */
export function notesOf<Row extends Result> (
  { steps, cores, flush, isDirInMemory }: Plan,
  results: readonly Row[],
  nameOf: (row: Row) => string = labelOf
): string[] {
  const notes = results.filter(({ measuredMs }) => measuredMs < steps[0]!.durationMs).map(result =>
    `The run with ${nameOf(result)} used up its --disk-space, and was measured for only ${
      short(result.measuredMs / 1000)
    } s.`
  )
  if (results.some(({ isCompared, brokerThreads }) => !isCompared && brokerThreads! > cores)) {
    notes.push(`Rows with more than ${plural(cores, 'thread')} share cores, so they do not predict a larger machine.`)
  }
  if (steps[0]!.warmUpMs < defaultWarmUpMs) {
    notes.push('After so short a --warm-up, the threads may still be compiling their code, which lowers the rates.')
  }
  const otherCores = Math.max(...results.map(result => result.otherCores ?? 0))
  if (otherCores > otherShareMax * cores) {
    notes.push(`Other programs and the kernel kept up to ${otherCores.toFixed(1)} cores busy, which lowers the rates.`)
  }
  if (isDirInMemory && flush === 'always') notes.push('Syncs cost nothing in memory. Choose a disk with --dir.')
  const other = results.find(({ isCompared }) => isCompared)
  if (other === undefined) return notes
  notes.push(`${other.broker} got the same loads as RingMQ: ${brokerText(other)}.`)
  if (other.brokerThreads === null) {
    notes.push('A Kafka that has just started gets faster for minutes, so repeat the command until its figures settle.')
    if (steps[0]!.load.batch === 1) notes.push('Single messages favour RingMQ. For bulk, try --size 1KiB --batch 16.')
  }
  if (other.flush !== null && other.flush !== flush) notes.push('The brokers differ in durability; see --flush.')
  if (other.cores === null) {
    notes.push('Its CPU time is known only if it runs as your user, directly on this Linux machine.')
  }
  return notes
}
