/** Looks for a planted bug with the walk or the scenario that it names. */
import { runSeed } from '../run-seed.ts'
import { scenarios } from '../scenarios/all.ts'
import { modelTests } from '../models/all.ts'
import { Violation } from '../world.ts'
import type { Mutation } from './mutation.ts'

/**
 * How many seeds are tried. A scenario should find its bugs with a third of its seeds or more, and a walk with one in
 * fifty: then they miss one by chance less than once in a million times.
 */
export function seedsMaxOf (mutation: Mutation): number {
  return 'model' in mutation ? 1000 : 40
}

export function finderOf (mutation: Mutation): string {
  return 'model' in mutation ? `walk ${mutation.model}` : `scenario ${mutation.scenario}`
}

/**
 * Runs one seed with the bug and, if that fails, without it.
 * @returns the invariant or the walk that reports the bug, {@link byAssertion},
 *   or undefined if the seed does not find it
 * @throws Error  the seed fails without the bug too, or the planted code no longer fits the product
 */
export async function check (seed: number, mutation: Mutation): Promise<string | undefined> {
  const takeOut = mutation.inject()
  const found = await run(seed, mutation).finally(takeOut)
  // A script that stalls is no verdict of an invariant.
  if (found === undefined || found.by === 'ScriptPlayed') return undefined
  const where = `${finderOf(mutation)}, seed ${seed}`
  if (failsItself.test(found.text)) throw new Error(`${mutation.name} is broken in ${where}: ${found.text}`)
  if (!sound.has(where)) {
    const without = await run(seed, mutation)
    if (without !== undefined) throw new Error(`${where} fails without a planted bug: ${without.by}: ${without.text}`)
    sound.add(where)
  }
  return isAssertion.test(found.text) ? byAssertion : found.by
}

/** The product's own checks have found the bug, in an actor or in its `checkInvariants()`. */
export const byAssertion = 'an assertion'
const isAssertion = /AssertionError.*\n.*\/src\/base\/assert\.ts.*\n.*\/src\//

/** An error whose stack begins in the planted code. */
const failsItself = /(Type|Reference)Error.*\n.*\/mutations\//

/** Runs that are known to pass without a bug. Most bugs share theirs with others. */
const sound = new Set<string>()

async function run (seed: number, mutation: Mutation): Promise<{ by: string, text: string } | undefined> {
  if ('model' in mutation) {
    const text = await modelTests[mutation.model](seed)
    return text === undefined ? undefined : { by: `${mutation.model}-walk`, text }
  }
  const { error } = await runSeed(seed, { scenario: scenarios[mutation.scenario] })
  if (error === undefined) return undefined
  if (error instanceof Violation) return { by: error.invariant, text: error.message }
  return { by: 'NoUncaughtError', text: (error as Error).stack ?? String(error) }
}

/** Tries seeds from `first` on. @returns the first one that finds the bug, or undefined if none does */
export async function search (first: number, mutation: Mutation): Promise<{ seed: number, by: string } | undefined> {
  for (let seed = first; seed < first + seedsMaxOf(mutation); seed++) {
    const by = await check(seed, mutation)
    if (by !== undefined) return { seed, by }
  }
  return undefined
}
