/** Mutants test the simulator and the models rather than the broker, so CI runs only a part of them for each commit. */
import { spawnSync } from 'node:child_process'

const parts = 8

/** Returns every eighth mutant in CI, beginning with one that the commit chooses, and elsewhere all of them. */
export function sampleOf<Mutant> (mutants: readonly Mutant[]): readonly Mutant[] {
  if (process.env.CI !== 'true') return mutants
  const { status, stdout } = spawnSync('git', ['rev-parse', '--short=8', 'HEAD'], { encoding: 'utf8' })
  if (status !== 0) return mutants
  const first = Number.parseInt(stdout, 16) % Math.min(parts, mutants.length)
  return mutants.filter((_, index) => index % parts === first)
}
