/** The table of one case: each server's CPU and rate, and ratios that pair the figures of the same round. */
import type { Values } from '../cluster/figures.ts'
import { figure, median } from '../harness.ts'
import type { Turn } from './case.ts'
import { compilingShareMax } from './warm-up.ts'

/** What a case measured on one server. */
export interface Outcome {
  readonly name: string
  readonly rounds: Turn[]
  /** The threads of each RingMQ broker, unless it has its default. */
  readonly threads?: number | undefined
}

export const labelOf = ({ name, threads }: Outcome): string => threads === undefined ? name : `${name}/${threads}`

/** Returns CPU µs for each request, job or message; for bulk work, CPU seconds per GB. */
export const costOf = ({ ranSeconds, count }: Turn, isBulk = false): number => ranSeconds / count * (isBulk ? 1e3 : 1e6)
export const rateOf = ({ count, seconds }: Turn): number => count / seconds

function ratioOf (outcome: Outcome, base: Outcome, value: (turn: Turn) => number): string {
  if (outcome === base) return '–'
  const ratios = outcome.rounds.map((turn, round) => value(turn) / value(base.rounds[round]!)).sort((a, b) => a - b)
  const range = (outside: number): string => `${ratios[outside]!.toFixed(2)}–${ratios.at(-1 - outside)!.toFixed(2)}`
  return `${median(ratios).toFixed(3)} (${range(ratios.length >> 2)}; ${range(0)})`
}

function warmthOf ({ rounds }: Outcome): string {
  const shares = rounds.flatMap(({ compilingShare }) => compilingShare ?? [])
  if (shares.length === 0) return '–'
  const cold = `${shares.filter(share => share >= compilingShareMax).length} of ${shares.length} rounds`
  const verdict = median(shares) < compilingShareMax ? 'warm' : '**NOT WARM**'
  return `${figure(100 * median(shares))}: ${verdict}; ${100 * compilingShareMax} or more in ${cold}`
}

/** The base of a ratio is `earlier` or `spread` with as many threads. Without both, it is the first server. */
export function tableOf (title: string, isBulk: boolean, outcomes: readonly Outcome[]): string {
  const line = (name: string, cell: (outcome: Outcome) => string): string =>
    `| ${[name, ...outcomes.map(cell)].join(' | ')} |`
  const first = outcomes.find(({ name }) => name === 'earlier' || name === 'spread') ?? outcomes[0]!
  const baseName = first.name === 'this' ? labelOf(first) : first.name
  const baseOf = (own: Outcome): Outcome =>
    first.name === 'this'
      ? first
      : outcomes.find(({ name, threads }) => name === first.name && threads === own.threads) ?? first
  const kafka = outcomes.find(({ name }) => name === 'kafka')
  const ratios = (what: string, value: (turn: Turn) => number): string[] => [
    line(`${what} ÷ ${baseName}`, outcome => ratioOf(outcome, baseOf(outcome), value)),
    ...kafka === undefined ? [] : [line(`${what} ÷ kafka`, outcome => ratioOf(outcome, kafka, value))]
  ]
  const detailsOf = ({ rounds }: Outcome): Values[] => rounds.map(turn => turn.details ?? {})
  const details = new Set(outcomes.flatMap(detailsOf).flatMap(values => Object.keys(values)))
  return [
    line(title, labelOf),
    `|${'---|'.repeat(1 + outcomes.length)}`,
    line(isBulk ? 'CPU s/GB' : 'CPU µs each', ({ rounds }) => figure(median(rounds.map(turn => costOf(turn, isBulk))))),
    ...ratios('CPU', costOf),
    line(isBulk ? 'MB/s' : 'per second', ({ rounds }) => figure(median(rounds.map(rateOf)))),
    ...ratios('rate', rateOf),
    ...kafka === undefined ? [] : [line('% of CPU in JVM compilers', warmthOf)],
    ...Array.from(details, name => line(name, own => figure(median(detailsOf(own).flatMap(all => all[name] ?? [])))))
  ].join('\n')
}
