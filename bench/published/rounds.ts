/** How a benchmark hands the figures of each round to `npm run bench published`, which runs it as a child process. */
import { appendFileSync, readFileSync } from 'node:fs'

/** The environment variable that names the file. */
export const roundsVariable = 'BENCH_ROUNDS_FILE'

/** The values of all rounds, by {@link keyOf}. */
export type Rounds = Record<string, number[]>

export const keyOf = (benchCase: string, figure: string, server: string): string =>
  `${benchCase} | ${figure} | ${server}`

/** Does nothing in a benchmark that runs by itself. */
export function recordRound (
  benchCase: string,
  server: string,
  figures: Readonly<Record<string, number | undefined>>
): void {
  const file = process.env[roundsVariable]
  if (file === undefined) return
  for (const [figure, value] of Object.entries(figures)) {
    if (Number.isFinite(value)) appendFileSync(file, `${keyOf(benchCase, figure, server)}\t${value!.toPrecision(5)}\n`)
  }
}

export function readRounds (file: string): Rounds {
  const rounds: Rounds = {}
  for (const [, key, value] of readFileSync(file, 'utf8').matchAll(/^(.*)\t(.*)$/gm)) {
    rounds[key!] = [...rounds[key!] ?? [], Number(value)]
  }
  return rounds
}
