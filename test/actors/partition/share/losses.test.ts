/** Which deleted offsets a share group counts as lost, and which finished ones still lower its lag. */
import t from 'tap'
import type { SaveShareState } from '../../../../src/actors/coordinator/groups/share/messages.ts'
import { countFinished } from '../../../../src/actors/partition/share/saved-state.ts'
import { Leader, lowerLimits } from './kit.ts'

function deleteBelow (leader: Leader, logStart: number, visibleStart = logStart): void {
  Object.assign(leader.visible, { logStart, visibleStart })
  leader.pass(0)
}

const reportsOf = ({ saves }: Leader) => (saves as SaveShareState[]).flatMap(({ report }) => report ?? [])

t.test('only unfinished records are lost, and a locked one only if it fails', async t => {
  const leader = new Leader('key').append('abcaa')
  t.same(leader.take('m'), [0, 1, 2])
  leader.acknowledge('m', 'accept', [1])
  const subscription = leader.subscribe('other')
  deleteBelow(leader, 5)
  t.equal(subscription.count, 1, 'a waiting fetch is told')
  leader.acknowledge('m', 'accept', [2])
  leader.acknowledge('m', 'release', [0])
  t.same(leader.reports, ['lost 2', 'lost 1'])
  t.same([leader.acquire('m').lostCount, leader.acquire('m').lostCount], [3, 0])
})

t.test("neither a new group nor the broker's own entries cause a loss", async t => {
  const leader = new Leader('key').append('ab', 'c')
  deleteBelow(leader, 2)
  t.same(leader.drain('m'), [[2]])
  leader.changeLeader()
  leader.append('--', 'd')
  deleteBelow(leader, 5, 3)
  t.same([leader.drain('m'), leader.reports], [[[5]], []])
})

t.test('a loss reaches a coordinator that was away', async t => {
  const leader = new Leader('key').append('aaa')
  leader.take('m')
  leader.coordinator = 'absent'
  deleteBelow(leader, 3)
  leader.coordinator = 'up'
  leader.pass(2000)
  leader.acknowledge('m', 'accept', [0])
  t.same(reportsOf(leader).map(({ lostCount }) => lostCount).filter(Boolean), [2])
})

t.test('parked records count as lag until they are deleted, and then as lost', async t => {
  lowerLimits(t, { windowMax: 20 })
  const leader = new Leader('key').append('a'.repeat(100), 'bc')
  const taken = leader.take('m')
  leader.pass(1000)
  t.same([...taken, ...leader.take('m')], [0, 100, 101])
  leader.acknowledge('m', 'accept', [100, 101])
  leader.changeLeader()
  leader.acknowledge('m', 'release', [0])
  const { bytes } = leader.saves.at(-1)!
  t.same([1, 50, 101, 200].map(from => countFinished(bytes, new Uint8Array(0), from)), [2, 2, 1, 0])
  deleteBelow(leader, 102)
  t.same(leader.reports, ['lost 100'])
})
