/** Copies of data folders that start beside the running cluster. */
import type { Battlefield } from '../faults/fault-kind.ts'
import { raftAddress } from '../sim-broker.ts'
import { Copies } from '../duplicate-brokers.ts'
import type { Scenario } from './scenario.ts'

export const duplicateBrokers = {
  twins: {
    story: 'copies of one, two or all brokers start twice beside their originals, which may be paused or out of reach',
    shape: { partitions: 3 },
    script: [{ waitMs: 1000 }],
    direct: field => () => play(field)
  }
} satisfies Record<string, Scenario>

function play (field: Battlefield): void {
  const { world, brokers, peers, random } = field
  const below = (end: number): number => Math.floor(random.next() * end)
  const copies = new Copies(field)
  const chosen = 1 + below(2 ** brokers.length - 1)
  const originals = brokers.filter((_, index) => (chosen >> index & 1) === 1)
  const all = originals.map(original => copies.of(original))
  for (const [index, duplicate] of all.entries()) {
    if (below(3) === 0) duplicate.configure({ advertisedRaftAddr: raftAddress(originals[index]!.number) })
  }
  for (let round = 0; round < 2; round++) {
    world.run(world.nowMs + 1000 + below(2000))
    const trouble = (['none', 'pause', 'cut'] as const)[below(3)]
    const cuts = trouble === 'cut' ? all.map(({ number }, index) => [number, originals[index]!.number] as const) : []
    if (trouble === 'pause') {
      originals[0]!.pause()
      world.plan(below(8000), 'go-on', undefined, () => originals[0]!.goOn())
    }
    for (const way of cuts) peers.cut(...way)
    copies.expectToStop(...all)
    for (const way of cuts) peers.mend(...way)
    world.await('the pause ends', 8000, () => !originals[0]!.incarnation!.paused)
  }
}
