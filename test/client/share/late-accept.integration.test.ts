/** Handlers that keep the event loop from renewing their locks. */
import t from 'tap'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { Stage } from './kit.ts'

t.test('a handler that computes for longer than its lock runs once, and the other keys follow', async t => {
  // The broker needs a thread of its own, on which the lock expires meanwhile.
  const broker = await openBroker(t, { dataDir: await temporaryFolder(t), threads: 1 })
  const stage = new Stage(t, broker.address)
  await stage.lockFor(1000)
  await stage.send(['a1', 'b1', 'a2', 'b2'])
  const consumer = stage.start({ concurrency: 3 }, ({ offset }) => {
    if (offset === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1300)
  })
  await stage.saw('a2/1', 'b2/1')
  await consumer.close()
  t.same(stage.seen.toSorted(), ['a1/1', 'a2/1', 'b1/1', 'b2/1'])
})
