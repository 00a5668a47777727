/** The table of one row: each server's CPU and rate, and ratios that pair the figures of the same round. */
import type { Values } from '../cluster/figures.ts'
import { figure, median } from '../harness.ts'
import type { Turn } from './row.ts'

/** What a row measured on one server. */
export interface Outcome {
  readonly name: string
  readonly rounds: Turn[]
  /** Figures that were counted over several rounds. */
  readonly counts: Values[]
}

/** Returns CPU µs for each request, job or message; for bulk work, CPU seconds per GB. */
export const costOf = ({ ranSeconds, count }: Turn, isBulk = false): number => ranSeconds / count * (isBulk ? 1e3 : 1e6)
const rateOf = ({ count, seconds }: Turn): number => count / seconds

function ratioOf (outcome: Outcome, base: Outcome, value: (turn: Turn) => number): string {
  if (outcome === base) return '–'
  const ratios = outcome.rounds.map((turn, round) => value(turn) / value(base.rounds[round]!)).sort((a, b) => a - b)
  const range = (outside: number): string => `${ratios[outside]!.toFixed(2)}–${ratios.at(-1 - outside)!.toFixed(2)}`
  return `${median(ratios).toFixed(3)} (${range(ratios.length >> 2)}; ${range(0)})`
}

/** @param outcomes  the earlier commit's comes first */
export function tableOf (title: string, isBulk: boolean, outcomes: readonly Outcome[]): string {
  const line = (name: string, cell: (outcome: Outcome) => string): string =>
    `| ${[name, ...outcomes.map(cell)].join(' | ')} |`
  const bases = outcomes.filter(({ name }, index) => index === 0 || name === 'kafka')
  const detailsOf = ({ rounds, counts }: Outcome): Values[] => [...rounds.map(turn => turn.details ?? {}), ...counts]
  const details = new Set(outcomes.flatMap(detailsOf).flatMap(values => Object.keys(values)))
  return [
    line(title, ({ name }) => name),
    `|${'---|'.repeat(1 + outcomes.length)}`,
    line(isBulk ? 'CPU s/GB' : 'CPU µs each', ({ rounds }) => figure(median(rounds.map(turn => costOf(turn, isBulk))))),
    ...bases.map(base => line(`CPU ÷ ${base.name}`, outcome => ratioOf(outcome, base, costOf))),
    line(isBulk ? 'MB/s' : 'per second', ({ rounds }) => figure(median(rounds.map(rateOf)))),
    line(`rate ÷ ${bases[0]!.name}`, outcome => ratioOf(outcome, bases[0]!, rateOf)),
    ...Array.from(details, name => line(name, own => figure(median(detailsOf(own).flatMap(all => all[name] ?? [])))))
  ].join('\n')
}
