/** Chooses the round that a benchmark prints, and compares two brokers round by round. */
import type { Load } from './load.ts'
import type { Measured } from './round.ts'

type Figure = keyof Measured
export type Ratio = Readonly<Record<Figure, number | null>>

export interface RatioRange {
  readonly lowest: Ratio
  readonly highest: Ratio
}

/** The figures, in the order of a table's columns. */
export const figures: readonly Figure[] = [
  'messagesPerSecond',
  'bytesPerSecond',
  'p50Ms',
  'p99Ms',
  'p999Ms',
  'cores',
  'messagesPerCore'
]

const eachFigure = (valueOf: (name: Figure) => number | null): Ratio =>
  Object.fromEntries(figures.map(name => [name, valueOf(name)])) as Ratio

/** Divides each round of one broker by the same round of another, as far as both have got. */
export const ratiosOf = (firsts: readonly Measured[], seconds: readonly Measured[]): Ratio[] =>
  firsts.slice(0, seconds.length).map((round, index) =>
    eachFigure(name => {
      const [first, second] = [round[name], seconds[index]![name]]
      return first === null || !second ? null : first / second
    })
  )

export function rangeOf (ratios: readonly Ratio[]): RatioRange {
  const sorted = (name: Figure): number[] => ratios.flatMap(ratio => ratio[name] ?? []).sort((a, b) => a - b)
  return {
    lowest: eachFigure(name => sorted(name).at(0) ?? null),
    highest: eachFigure(name => sorted(name).at(-1) ?? null)
  }
}

/**
 * Returns the index of the median round, by the figure that the load is meant to find. The median of each figure by
 * itself would give a row whose columns contradict each other.
 */
export function medianRound (rounds: readonly Ratio[], { work, rate }: Pick<Load, 'work' | 'rate'>): number {
  const throttledName = rounds.every(round => round.messagesPerCore !== null) ? 'messagesPerCore' : 'p50Ms'
  const name = work === 'latency' ? 'p50Ms' : rate === 0 ? 'messagesPerSecond' : throttledName
  return rounds.indexOf(rounds.toSorted((a, b) => (a[name] ?? 0) - (b[name] ?? 0))[(rounds.length - 1) >> 1]!)
}
