/** A thread runs under the kernel's batch policy only while it mostly stores large batches. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { BulkDetector } from '../../../src/runtime/linux/bulk-detector.ts'
import { openBatchPolicy } from '../../../src/runtime/linux/batch-policy.ts'

t.test('large batches turn the policy on at once, and a second without them turns it off', async t => {
  const changes: boolean[] = []
  const detector = new BulkDetector(() => isBatch => changes.push(isBatch))
  const second = (...loads: Array<[batches: number, bytesEach: number]>): boolean[] => {
    for (const [batches, bytesEach] of loads) detector.stored(batches, batches * bytesEach)
    detector.tick()
    return changes.splice(0)
  }
  t.same(second([50_000, 1000]), [], 'many small batches')
  t.same([...second([3, 1e6]), ...second([3, 1e6])], [], 'few large ones')
  detector.stored(1000, 15e6)
  t.same(changes.splice(0), [true])
  t.same([...second(), ...second([1000, 15_000])], [], 'the stream goes on')
  t.same(second([1000, 15_000], [5000, 100]), [false], 'small batches outnumber it')
  t.same([...second([1000, 15_000]), ...second()], [true, false], 'it ends')
})

const setPolicy = openBatchPolicy()
t.test('the kernel changes the policy', { skip: setPolicy === undefined && 'not available here' }, async t => {
  const policy = (): string => readFileSync('/proc/thread-self/stat', 'latin1').split(') ')[1]!.split(' ')[38]!
  setPolicy!(true)
  t.equal(policy(), '3')
  t.equal(openBatchPolicy(), undefined, 'a policy that is already set is left alone')
  setPolicy!(false)
  t.equal(policy(), '0')
})
