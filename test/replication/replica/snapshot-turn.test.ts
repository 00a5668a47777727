/** Snapshots of large states take turns while memory is scarce. */
import t from 'tap'
import { SnapshotTurn, triesMax } from '../../../src/replication/replica/pacing/snapshot-turn.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'
import { until } from '../../support/until.ts'

const mib = 2 ** 20

t.test('a large snapshot waits until the previous one is measured, and a small one does not', async t => {
  const kit = new MemoryKit()
  kit.measure(400 * mib)
  const turnOf = (bytes: number): SnapshotTurn => new SnapshotTurn(kit.memory, () => bytes)
  const [first, second, closed] = [turnOf(16 * mib), turnOf(16 * mib), turnOf(16 * mib)]
  t.same([first, closed, second, turnOf(1000)].map(turn => turn.take()), [true, false, false, true])
  closed.close()
  t.same([first.endStep(), first.endStep()], [true, false])
  await until(() => second.take())
  second.close()
  t.equal(kit.memory.allocatedBytes, 0)
})

t.test('clients can allocate between snapshots, but cannot keep one out for good', async t => {
  const kit = new MemoryKit()
  kit.measure(448 * mib)
  const turnOf = (): SnapshotTurn => new SnapshotTurn(kit.memory, () => 16 * mib)
  const [first, second] = [turnOf(), turnOf()]
  first.take()
  first.endStep()
  t.notOk(second.take())
  t.ok(kit.memory.tryAllocate(mib, 'other', 'client'))
  first.close()
  t.equal(kit.memory.waiting, 0)
  for (let tries = 1; tries < triesMax; tries++) second.take()
  t.equal(kit.memory.waiting, 1)
  second.close()
})
