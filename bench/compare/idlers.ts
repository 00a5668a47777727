/** Brokers that are measured after an idle time. Each serves one round, and all idle at the same time. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Group, Row, Target, Work } from './row.ts'
import { type Contestant, startTarget } from './targets.ts'

/** Returns work whose every turn waits until the next broker has idled for `idleMs`, measures it and stops it. */
export async function startIdlers (
  contestant: Contestant,
  group: Group,
  row: Row,
  { rounds, idleMs }: { readonly rounds: number, readonly idleMs: number }
): Promise<Work> {
  const idlers: Array<{ readonly target: Target, readonly rested: Promise<void> }> = []
  while (idlers.length < rounds) {
    const target = await startTarget(contestant, group)
    await row.beforeIdling!(target)
    idlers.push({ target, rested: sleep(idleMs) })
  }
  return {
    ready: idlers[0]!.rested,
    turn: async () => {
      const { target, rested } = idlers.shift()!
      await rested
      return await (await row.open(target)).turn().finally(target.stop)
    }
  }
}
