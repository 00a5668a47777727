import t from 'tap'
import { HeapGuard } from '../../../src/runtime/threads/heap-guard.ts'

const mib = 2 ** 20

t.test('a heap that is far from its limit is measured twice a second', async t => {
  let measurements = 0
  const guard = new HeapGuard(4096 * mib, () => ++measurements)
  for (let nowMs = 0; nowMs < 1000; nowMs++) guard.check(nowMs)
  t.equal(measurements, 2)
})

t.test('a heap that grows fast is noticed within 20 ms of passing the safe limit', async t => {
  const [limitMib, mibPerMs] = [1000, 3]
  const deadlineMs = 0.8 * limitMib / mibPerMs + 20
  let nowMs = 0
  const guard = new HeapGuard(limitMib * mib, () => nowMs * mibPerMs * mib)
  t.throws(() => {
    for (; nowMs <= deadlineMs; nowMs++) guard.check(nowMs)
  }, { code: 'RINGMQ_HEAP_FULL' })
})
