/** The way of a figure from a benchmark's rounds to a published cell. */
import { join } from 'node:path'
import t from 'tap'
import { cellOf, readParts, savePart } from '../../../bench/published/results.ts'
import { keyOf, type Rounds } from '../../../bench/published/rounds.ts'

const partOf = (rounds: Rounds) => ({ command: '', commit: '', node: '', machine: '', time: '', rounds })
const [ours, theirs] = [keyOf('cycle', 'rate', 'ringmq'), keyOf('cycle', 'rate', 'beanstalkd')]

t.test("a cell is the median of its own server's rounds, and needs five of them", async t => {
  const parts = { jobs: partOf({ [ours]: [90_000, 1, 12_345, 20_000, 2], [theirs]: [1, 2, 3, 4] }) }
  t.equal(cellOf(parts, ours), '12,300')
  t.throws(() => cellOf(parts, theirs), /has 4 of 5 rounds/)
  t.throws(() => cellOf({}, ours), /has 0 of 5 rounds/)
})

t.test('a part that is measured again replaces only its own rounds', async t => {
  const file = join(t.testdir(), 'results.json')
  savePart(file, 'first', partOf({ [ours]: [1, 2] }))
  savePart(file, 'second', partOf({ [theirs]: [3, 4] }))
  savePart(file, 'first', partOf({ [ours]: [5.5] }))
  t.strictSame(readParts(file), { first: partOf({ [ours]: [5.5] }), second: partOf({ [theirs]: [3, 4] }) })
})
