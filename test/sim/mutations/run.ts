/**
 * Shows that each planted bug is found by fresh seeds of its walk or scenario.
 *
 * `npm run trial mutations -- [--only NAME,…] [--from SEED] [--rate SEEDS]`
 *
 * With `--rate` it runs that many seeds for each bug, and says how many of them find it.
 */
import { parseArgs } from 'node:util'
import { mutationOf, mutations } from './all.ts'
import { finderOf, check, search, seedsMaxOf } from './detect.ts'
import type { Mutation } from './mutation.ts'

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    from: { type: 'string', default: String(Math.floor(Math.random() * 2 ** 30)) },
    rate: { type: 'string' }
  }
})

interface Result {
  readonly isFound: boolean
  readonly text: string
}

const chosen = values.only?.split(',').map(mutationOf) ?? mutations
const from = Number(values.from)
let missed = 0
console.log(`seeds from ${from} on`)
for (const mutation of chosen) {
  const started = performance.now()
  const result = values.rate === undefined ? findOnce(mutation) : measure(mutation, Number(values.rate))
  const { isFound, text } = await result.catch((error: Error) => ({ isFound: false, text: error.message }))
  if (!isFound) missed++
  const seconds = ((performance.now() - started) / 1000).toFixed(1)
  const verdict = isFound ? 'ok    ' : 'not ok'
  console.log(`${verdict}  ${mutation.name.padEnd(28)}${finderOf(mutation)}: ${text}  ${seconds} s`)
}
console.log(`${chosen.length - missed} found, ${missed} not found`)
if (missed > 0) process.exitCode = 1

async function findOnce (mutation: Mutation): Promise<Result> {
  const found = await search(from, mutation)
  if (found === undefined) return { isFound: false, text: `not found by ${seedsMaxOf(mutation)} seeds` }
  return { isFound: true, text: `${found.by} in seed ${found.seed}, try ${found.seed - from + 1}` }
}

async function measure (mutation: Mutation, seeds: number): Promise<Result> {
  const finds: string[] = []
  for (let seed = from; seed < from + seeds; seed++) {
    const by = await check(seed, mutation)
    if (by !== undefined) finds.push(by)
  }
  return { isFound: finds.length > 0, text: `${finds.length} of ${seeds} seeds (${[...new Set(finds)].join(', ')})` }
}
