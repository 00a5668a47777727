/** Seeds of the simulator in which replays pause at random. `SEEDS=N` runs that many. */
import t from 'tap'
import { pauseLimits, ReplayPause } from '../../src/actors/partition/pending/replay-pause.ts'
import { seededRandom } from '../../src/base/prng.ts'
import { MemoryBudget } from '../../src/runtime/memory-budget.ts'
import { testSeeds } from '../support/seeds.ts'
import { overrideGetter, overrideWithin } from './mutations/mutation.ts'
import { runSeed } from './run-seed.ts'
import { adjust, undoAll } from './undo.ts'

/** Only the replays see the brink, so that the brokers refuse nothing. */
const setBrink = (isReached: boolean): () => void =>
  overrideGetter(MemoryBudget.prototype, 'brinkBytes', () => () => isReached ? Infinity : 0)

for (const seed of testSeeds(Number(process.env.SEEDS ?? 1))) {
  t.test(`seed ${seed}`, async t => {
    t.setTimeout(0)
    const random = seededRandom(seed)
    let checks = 0
    t.teardown(undoAll(
      adjust(pauseLimits, { spareSlots: 0, spareShare: 0, checkMs: 100 }),
      overrideWithin(ReplayPause.prototype, 'maybeBegin', () => setBrink(random.next() < 0.5)),
      overrideWithin(ReplayPause.prototype, 'maybeEnd', () => {
        checks++
        return setBrink(random.next() < 0.75)
      })
    ))
    const { error } = await runSeed(seed, { workflows: true })
    t.equal(error, undefined)
    t.ok(checks > 0, 'a replay has paused')
  })
}
