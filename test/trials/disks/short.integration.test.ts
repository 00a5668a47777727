/** Each fault of the disk trial once under each flush mode; `npm run trial disks` runs hundreds. */
import t from 'tap'
import { projectRoot } from '../../support/folders.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { firstSeed } from '../../support/seeds.ts'
import { LoopDisk } from './loop-disk.ts'
import { Rounds } from './rounds.ts'
import { flushModes } from './subject.ts'

t.jobs = flushModes.length

const skip = await LoopDisk.problem()

for (const mode of flushModes) {
  t.test(`log.flush: ${mode}`, { skip }, async t => {
    const random = seededRandom(firstSeed)
    await using rounds = new Rounds(
      { mode, root: projectRoot, below: end => Math.floor(random.next() * end) },
      () => {}
    )
    t.same(await rounds.run({ trouble: 'write errors', ending: 'stop and remount' }), [])
    t.same(await rounds.run({ trouble: 'full disk', ending: 'power loss' }), [])
    if (mode === 'always') t.same(await rounds.run({ trouble: 'read-only disk', ending: 'stop and remount' }), [])
    if (!t.passing()) t.fail('the log of the brokers', { log: rounds.log })
  })
}
