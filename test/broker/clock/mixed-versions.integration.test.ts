/** The clock of version 0.5.0 beside today's, which also says by which date it deletes. */
import { join } from 'node:path'
import t from 'tap'
import { levelFor } from '../../../src/protocol/domain/versions.ts'
import { openRelease, withoutRelease } from '../../compat/0.5.0/release.ts'
import { type Machine, Machines } from './machines.ts'

const daySeconds = 86_400
const programIn = async (root: string): Promise<Machine['program']> => ({
  ...await import(join(root, 'src/clock/clock-keeper.ts')),
  ...await import(join(root, 'src/actors/controller/fitness/clock-exchange.ts'))
})

t.test('a broker returns beside one of the release, and waits until the upgrade', { skip: withoutRelease }, async t => {
  const { root, level } = openRelease()
  const all = new Machines(3, level)
  const [returning, released] = all.list as [Machine, Machine]
  released.program = await programIn(root)
  for (const machine of all.list) machine.start()
  all.run(10_000)
  returning.stop()
  all.skip(1000 * daySeconds)
  returning.start()
  all.run(10_000)
  t.same(returning.errors, [0, 0, -daySeconds], 'only its deletions wait')
  t.notOk(Reflect.get(released.keeper, 'isInDoubt'), "the release understands today's responses")

  released.stop()
  released.program = returning.program
  released.start()
  Object.assign(all.state, { featureLevel: levelFor.sharedExpiry })
  all.run(10_000)
  t.same(returning.errors, [0, 0, 0])
})

t.test("two brokers of the release boot in 1970, and do not outvote today's", { skip: withoutRelease }, async t => {
  const { root, level } = openRelease()
  const all = Machines.started(3, level)
  const [today, ...released] = all.list as [Machine, Machine, Machine]
  for (const machine of released) {
    machine.stop()
    machine.program = await programIn(root)
    machine.aheadMs = -all.trueMs
    machine.start()
  }
  all.run(10_000)
  t.same(today.errors.slice(0, 2), [0, 0])
})
