/** Two keys whose narrow hashes are equal, across parking, changes of leader, moves and feature levels. */
import t, { type Test } from 'tap'
import { decodeState } from '../../../../src/actors/partition/share/saved-state.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import { Leader, lowerLimits, range } from './kit.ts'

const [failing, other] = ['customer-15097', 'customer-23831']
const batch = (key: string, count = 1): Uint8Array =>
  buildBatch({ records: range(0, count).map(() => ({ key, value: '' })) })

function work (leader: Leader): number[] {
  return range(0, 60).flatMap(() => {
    leader.pass(50)
    return leader.drain('worker').flat()
  })
}

/** Returns a leader with `count` records of one key, of which the first is locked. */
function blocked (t: Test, featureLevel: number, count: number): Leader {
  lowerLimits(t, { windowMax: 100 })
  const leader = Object.assign(new Leader('key', { lockMs: 600_000, inheritsLocks: true }), { featureLevel })
  leader.append(batch(failing, count), 'x').take('slow', 1)
  t.same(work(leader), [count])
  return leader
}

for (const count of [2, 150]) {
  t.test(`a key passes ${count} records of the other`, async t => {
    const leader = blocked(t, 16, count)
    t.same(work(leader.append(batch(other))), [count + 1])
    leader.move()
    t.same(work(leader.append(batch(other), batch(failing))), [count + 2])
    leader.changeLeader()
    t.same(work(leader.append(batch(other), batch(failing))), [count + 4])
  })

  t.test(`${count} records keep their narrow hash when the level rises and the partition moves`, async t => {
    const leader = blocked(t, 15, count)
    leader.featureLevel = 16
    leader.move()
    t.same(work(leader.append(batch(failing))), [])
    leader.acknowledge('slow', 'accept', [0])
    t.same(work(leader), [...range(1, count), count + 1])
  })
}

for (const [before, after, hash] of [[15, 16, 1_501_679_819], [16, 15, 2_512_265_312_063_691]] as const) {
  t.test(`a leader at level ${after} goes on with the keys that were parked at level ${before}`, async t => {
    const leader = blocked(t, before, 150)
    const whole = leader.saves.findLast(save => save.sequence === save.wholeSequence)!
    t.same([...decodeState(whole.bytes, new Uint8Array(0), 0).parked.keys()], [hash], 'the hash never changes')
    leader.featureLevel = after
    leader.changeLeader()
    t.same(work(leader.append(batch(failing))), [])
    leader.acknowledge('slow', 'accept', [0])
    t.same(work(leader), [...range(1, 150), 151])
  })
}
