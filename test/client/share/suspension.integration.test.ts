import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import { ShareWork } from '../../../src/client/share/share-work.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { Stage } from './kit.ts'

t.test('a message whose lock ended while the machine was suspended does not start', async t => {
  const stage = new Stage(t, (await openBroker(t)).address)
  await stage.send(['a1'])
  await stage.lockFor(1000)
  let resume: (() => void) | undefined
  const { add } = ShareWork.prototype
  t.capture(ShareWork.prototype, 'add', function (this: ShareWork, ...args: Parameters<ShareWork['add']>) {
    const [partition, acquired, lease] = args
    if (resume !== undefined) return add.apply(this, args)
    // By the monotonic clock, no time has passed since the request.
    resume = () => this.add(partition, acquired, { ...lease, sentAtMs: systemClock.monotonicMs() })
  })
  stage.start()
  await until(() => resume !== undefined)
  await stage.send(['a2'])
  await stage.saw('a1/1', 'a2/1')
  stage.seen.length = 0
  resume!()
  await stage.send(['a3'])
  await stage.saw('a3/1')
  t.notOk(stage.seen.includes('a1/1'))
})
