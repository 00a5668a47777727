/** Many random runs. A failure prints its seed, and `RAFT_SEED=123 node test/replication/raft/random.deep.test.ts` replays it. */
import t from 'tap'
import { assert } from '../../../src/base/assert.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { testSeeds } from '../../support/seeds.ts'
import { Group } from './kit.ts'
import { fails, Run, steps } from './random-run.ts'

const only = process.env.RAFT_SEED
const seeds = only === undefined ? testSeeds(Number(process.env.RAFT_SEEDS ?? 150)) : [Number(only)]

t.test(`${seeds.length} random runs of ${steps} steps`, async t => {
  const seen: Record<string, number> = {}
  for (const seed of seeds) {
    const what = fails(seed, seen)
    if (what !== undefined) t.fail(`RAFT_SEED=${seed}: ${what}`)
  }
  t.comment(seen)
  if (only !== undefined) return t.pass(`seed ${only}`)
  for (const [what, least] of Object.entries({
    proposed: 4,
    committed: 5,
    leaders: 2,
    crashes: 2,
    changes: 1,
    retained: 1,
    'failed disks': 0.2,
    'steps under a full leader': 0.5,
    'steps with an inherited log': 1,
    forgot: 0.03
  })) {
    t.ok((seen[what] ?? 0) >= least * seeds.length, `${what}: ${seen[what]}`)
  }
})

t.test('the same seed gives the same run', async t => {
  const shape = (): string => {
    const run = new Run(7)
    assert(run.play() === undefined, 'it is a good one')
    return [...run.group.members.values()].map(({ raft, log }) =>
      `${raft.toString()} ${log.batches.map(({ key }) => key).join()}`
    ).join('\n')
  }
  t.equal(shape(), shape())
})

t.test('offsets of retention are ends of batches', async t => {
  const group = new Group([1])
  group.elect(1)
  group.at(1).propose('a', 2)
  group.settle()
  t.throws(() => group.at(1).retainFrom(1 as Offset), { name: 'AssertionError' })
})
