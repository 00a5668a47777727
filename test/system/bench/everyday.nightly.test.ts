/** A tiny turn of every everyday load of `bench/compare.ts`. The loads verify their own counts and checksums. */
import t from 'tap'
import { everydayGroup } from '../../../bench/compare/everyday-cases.ts'
import { startTarget } from '../../../bench/compare/targets.ts'
import { stopWarmTools } from '../../../bench/peers/warm-tools.ts'
import { projectRoot } from '../../support/folders.ts'

const group = everydayGroup(true)

const broker = await startTarget({ name: 'this', root: projectRoot, threads: 1 }, group)
t.teardown(broker.stop)
t.teardown(stopWarmTools)

for (const benchCase of [group.warmUp!, ...group.cases]) {
  t.test(benchCase.name, async t => {
    const [pidBefore] = broker.pids
    const work = await benchCase.open(broker)
    const { ranSeconds, seconds, details = {} } = await work.turn()
    await work.close!()
    t.ok([ranSeconds, seconds, ...Object.values(details)].every(Number.isFinite), 'it gives figures', { details })
    t.equal(
      broker.pids[0] !== pidBefore,
      /^(restart|kill)|-first$/.test(benchCase.name),
      'the broker restarts if the name says so'
    )
  })
}
