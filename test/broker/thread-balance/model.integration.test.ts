/** A short round of the model, and the mutants that it must find. */
import t from 'tap'
import { LoadBoard } from '../../../src/runtime/threads/load-board.ts'
import { testSeeds } from '../../support/seeds.ts'
import { runModel } from './model.ts'

/** A mutant may break several rules. Returns whether some seed breaks the given one. */
async function breaks (Board: typeof LoadBoard, rule: RegExp): Promise<boolean> {
  for (let seed = 1; seed <= 100; seed++) {
    if (await runModel(seed, Board).then(() => false, ({ message }: Error) => rule.test(message))) return true
  }
  return false
}

t.test('moves for load, towards clients and onto fewer threads settle', async t => {
  const reasons = new Set<string>()
  for (const seed of testSeeds(40)) {
    const { moves } = await runModel(seed).catch(cause => {
      throw new Error(`npm run trial balance-model -- --seeds 1 --seed ${seed}`, { cause })
    })
    for (const { reason } of moves) reasons.add(reason)
  }
  t.strictSame([...reasons].sort(), ['calm', 'clients', 'load'])
})

t.test('they alternate if a partition that was given away follows its clients like any other', async t => {
  class WithoutHysteresis extends LoadBoard {
    override timesGiven = (): number => 0
  }
  t.ok(await breaks(WithoutHysteresis, /partitions do not settle/))
})

t.test('overloaded threads choose the same idle one if they do not lock it', async t => {
  class WithoutLocks extends LoadBoard {
    override tryLock = (): boolean => true
  }
  t.ok(await breaks(WithoutLocks, /two threads give to the same one/))
})
