/** Brokers that are measured after an idle time. Each serves one round, and all idle at the same time. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Group, BenchCase, Target, Work } from './case.ts'
import { type Contestant, startTarget } from './targets.ts'

/** Returns work whose every turn waits until the next broker has idled for `idleMs`, measures it and stops it. */
export async function startIdlers (
  contestant: Contestant,
  group: Group,
  benchCase: BenchCase,
  { rounds, idleMs }: { readonly rounds: number, readonly idleMs: number }
): Promise<Work> {
  const idlers: Array<{ readonly target: Target, readonly rested: Promise<void> }> = []
  while (idlers.length < rounds) {
    const target = await startTarget(contestant, group)
    await benchCase.beforeIdling!(target)
    idlers.push({ target, rested: sleep(idleMs) })
  }
  return {
    ready: idlers[0]!.rested,
    turn: async () => {
      const { target, rested } = idlers.shift()!
      await rested
      return await (await benchCase.open(target)).turn().finally(target.stop)
    }
  }
}
