/**
 * Results as the tables of docs/reference/performance.md: servers beside each other, and what ours costs against each
 * of the others.
 */
import { figure, type Result } from '../harness.ts'
import { type Contestant, isOurs, labelOf, type ServerName } from './contestants.ts'
import type { Case, Metric } from './rows.ts'

/** Results of a case by {@link labelOf} the contestant. */
export type CaseResults = ReadonlyMap<string, readonly Result[]>

const titles: Record<ServerName, string> = {
  kafka: 'Kafka',
  redis: 'Redis',
  nats: 'NATS',
  iggy: 'Iggy',
  'iggy-memory': 'Iggy, answers from memory',
  tansu: 'Tansu, SQLite',
  'tansu-memory': 'Tansu, in memory',
  limit: 'limit',
  ringmq: 'RingMQ',
  'ringmq-one': 'RingMQ, 1 thread',
  'ringmq-addresses': 'RingMQ, thread addresses'
}

/** More ratios than these get tables of their own. */
const ratiosBesideMax = 4

interface MeasuredCase {
  readonly work: Case
  readonly results: CaseResults
}

interface Column {
  readonly title: string
  readonly cell: (metric: Metric, results: CaseResults) => string
}

/** Ours against each other server with the same flushing; against its `os` where it was measured only so. */
function ratiosOf (ours: Contestant, all: readonly Contestant[]): Column[] {
  return [...new Set(all.map(({ name }) => name))].filter(name => !isOurs(name)).map(name => ({
    title: `÷ ${titles[name]}`,
    cell: (metric, results) => {
      const theirs = results.get(labelOf({ name, flush: ours.flush })) ?? results.get(labelOf({ name, flush: 'os' }))
      const own = results.get(labelOf(ours))
      return own === undefined || theirs === undefined ? '–' : figure(metric.value(own) / metric.value(theirs))
    }
  }))
}

function table (cases: readonly MeasuredCase[], columns: readonly Column[]): string {
  const text = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`
  const body = cases.flatMap(({ work, results }) =>
    work.metrics.map(metric => text([work.title, metric.name, ...columns.map(({ cell }) => cell(metric, results))]))
  )
  return [
    text(['work', 'figure', ...columns.map(({ title }) => title)]),
    `|${'---|'.repeat(columns.length + 2)}`,
    ...body
  ].join('\n')
}

/**
 * Markdown for the cases of a row, a line for each case and metric; only of servers that were measured.
 * A few ratios stand beside the figures; many follow them, in one table for each way to start RingMQ.
 */
export function markdownTable (cases: readonly MeasuredCase[]): string {
  const contestants = cases[0]!.work.contestants.filter(contestant =>
    cases.some(({ results }) => results.has(labelOf(contestant)))
  )
  const figures = contestants.map((contestant): Column => ({
    title: titles[contestant.name],
    cell: (metric, results) => {
      const own = results.get(labelOf(contestant))
      return own === undefined ? '–' : metric.of(own)
    }
  }))
  const ours = contestants.filter(({ name }) => isOurs(name)).map(own => ({
    title: titles[own.name],
    ratios: ratiosOf(own, contestants)
  }))
  const beside = ours.flatMap(({ title, ratios }) =>
    ratios.map(ratio => ({ ...ratio, title: `${title} ${ratio.title}` }))
  )
  if (beside.length <= ratiosBesideMax) return table(cases, [...figures, ...beside])
  return [
    table(cases, figures),
    ...ours.map(({ title, ratios }) => `${title} ÷ each of the others:\n\n${table(cases, ratios)}`)
  ].join('\n\n')
}
