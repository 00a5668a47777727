/** The clock of version 0.5.0 beside today's, which also says by which date it deletes. */
import { join } from 'node:path'
import t from 'tap'
import { sharedExpiryLevel } from '../../src/base/versions.ts'
import { openRelease, withoutRelease } from '../compat/0.5.0/release.ts'
import { type Machine, Machines } from './machines.ts'

const daySeconds = 86_400

t.test('a broker returns beside one of the release, and waits until the upgrade', { skip: withoutRelease }, async t => {
  const { root, level } = openRelease()
  const all = new Machines(3, level)
  const [returning, released] = all.list as [Machine, Machine]
  released.program = {
    ...await import(join(root, 'src/clock/clock-keeper.ts')),
    ...await import(join(root, 'src/actors/controller/fitness/clock-exchange.ts'))
  }
  for (const machine of all.list) machine.start()
  all.run(10_000)
  returning.stop()
  all.skip(1000 * daySeconds)
  returning.start()
  all.run(10_000)
  t.same(returning.errors, [0, 0, -daySeconds], 'only its deletions wait')
  t.notOk(released.keeper.isInDoubt, "the release understands today's responses")

  released.stop()
  released.program = returning.program
  released.start()
  Object.assign(all.state, { featureLevel: sharedExpiryLevel })
  all.run(10_000)
  t.same(returning.errors, [0, 0, 0])
})
