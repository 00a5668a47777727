/** Mutants test the simulator and the models rather than the broker, so CI runs only a part of them for each change. */
import { sourcesDigest } from '../../scripts/build/current.mjs'

const parts = 8

/** Returns every eighth mutant in CI, and elsewhere all. The sources choose the first, so equal code runs equal tests. */
export function sampleOf<Mutant> (mutants: readonly Mutant[]): readonly Mutant[] {
  if (process.env.CI !== 'true') return mutants
  const first = Number.parseInt(sourcesDigest().slice(0, 8), 16) % Math.min(parts, mutants.length)
  return mutants.filter((_, index) => index % parts === first)
}
