/** Two keys whose narrow hashes are equal, across parking, changes of leader and moves. */
import t, { type Test } from 'tap'
import { decodeState } from '../../../../src/actors/partition/share/saved-state.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import { Leader, lowerLimits, range } from './kit.ts'

const [failing, other] = ['customer-15097', 'customer-23831']
const batch = (key: string, count = 1): Uint8Array =>
  buildBatch({ records: range(0, count).map(() => ({ key, value: '' })) })

/** The whole state that feature level 15 saved for `blocked(t, 150)`, with the narrow hash 1,501,679,819. */
const narrowState = Buffer.from(
  '9702000192a4736c6f77a6776f726b657298010000ce000925cc010001ce000927c0c4061392f18c011481a67061726b656494' +
    'ce5981d0cb0acc8ccc8c',
  'hex'
)

function work (leader: Leader): number[] {
  return range(0, 60).flatMap(() => {
    leader.pass(50)
    return leader.drain('worker').flat()
  })
}

/** Returns a leader with `count` records of one key, of which the first is locked. */
function blocked (t: Test, count: number): Leader {
  lowerLimits(t, { windowMax: 100 })
  const leader = new Leader('key', { lockMs: 600_000, inheritsLocks: true })
  leader.append(batch(failing, count), 'x').take('slow', 1)
  t.same(work(leader), [count])
  return leader
}

for (const count of [2, 150]) {
  t.test(`a key passes ${count} records of the other`, async t => {
    const leader = blocked(t, count)
    t.same(work(leader.append(batch(other))), [count + 1])
    leader.move()
    t.same(work(leader.append(batch(other), batch(failing))), [count + 2])
    leader.changeLeader()
    t.same(work(leader.append(batch(other), batch(failing))), [count + 4])
  })
}

t.test('the wide hash of a parked key never changes', async t => {
  const whole = blocked(t, 150).saves.findLast(save => save.sequence === save.wholeSequence)!
  t.same([...decodeState(whole.bytes, new Uint8Array(0), 0).parked.keys()], [2_512_265_312_063_691])
})

for (const moves of [false, true]) {
  t.test(`a key that was parked under its narrow hash keeps its order${moves ? ' across a move' : ''}`, async t => {
    const leader = blocked(t, 150)
    Object.assign(leader.saves.findLast(save => save.sequence === save.wholeSequence)!, { bytes: narrowState })
    leader.changeLeader()
    t.same(work(leader), [])
    if (moves) leader.move()
    t.same(work(leader.append(batch(failing))), [])
    leader.acknowledge('slow', 'accept', [0])
    t.same(work(leader), [...range(1, 150), 151])
  })
}
