/** Runs many programs against one storage. They share its servers, and those that need it full run last. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { projectRoot } from '../../support/folders.ts'
import type { Violation } from './checker.ts'
import { Dice } from './dice.ts'
import { isFullSeed, runProgram } from './program.ts'
import { type Library, Scope, sites } from './sites.ts'

export type StorageName = keyof typeof sites

export interface TrialOptions {
  readonly storage: StorageName
  readonly seeds: readonly number[]
  /** The checkout whose library and brokers run; this one by default. */
  readonly root?: string | undefined
  /** No further program starts after this many have failed. */
  readonly failuresMax?: number
  readonly without?: RegExp | undefined
  readonly onFailure: (failure: Failure) => void
}

export interface Failure extends Violation {
  readonly seed: number
}

export interface Trial {
  readonly failures: number
  /** The programs, the successful calls by kind, the failed calls by code, and the faults that have struck. */
  readonly counts: Record<string, number>
}

const programsAtOnce = 24

export async function runTrial (
  { storage, seeds, root = projectRoot, failuresMax = 1, without, onFailure }: TrialOptions
): Promise<Trial> {
  await using scope = new Scope()
  const library: Library = await import(pathToFileURL(join(root, 'src/jobs/index.ts')).href)
  const site = await sites[storage](scope, library, root)
  const counts: Trial['counts'] = {}
  let failures = 0
  const count = (event: string): void => {
    counts[event] = (counts[event] ?? 0) + 1
  }
  const runAll = async (left: number[], atOnce: number): Promise<unknown> =>
    await Promise.all(Array.from({ length: atOnce }, async () => {
      while (left.length > 0 && failures < failuresMax) {
        const seed = left.shift()!
        const violation = await runProgram(seed, { library, site, count, without })
        count('programs')
        if (violation === undefined) continue
        failures++
        onFailure({ seed, ...violation })
      }
    }))
  await runAll(seeds.filter(seed => !isFullSeed(seed)), programsAtOnce)
  const dice = new Dice(seeds[0]!)
  const isOver = (): boolean => counts['programs'] === seeds.length || failures >= failuresMax
  const squeeze = async (): Promise<void> => {
    while (site.squeeze !== undefined && !isOver()) {
      await site.squeeze(dice)
    }
  }
  // These programs spend most of their time waiting for space.
  await Promise.all([squeeze(), runAll(seeds.filter(isFullSeed), 2 * programsAtOnce)])
  return { failures, counts }
}

export const reportOf = (storage: StorageName, { seed, summary, details }: Failure, flags = ''): string =>
  [
    `FAILED ${storage}, seed ${seed}: ${summary}`,
    ...details,
    `Replay: npm run trial job-model -- --storage ${storage} --seed ${seed} --programs 1 --repeat 100${flags}\n`
  ].join('\n')
