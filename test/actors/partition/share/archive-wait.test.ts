/** Share groups with an unfinished record in an archive that is down. */
import t from 'tap'
import { downloadWaitMs } from '../../../../src/actors/partition/share/archive-wait.ts'
import { Leader } from './kit.ts'

/** The record at offset 0 has failed and left the disk. Offset 2 has its key, and offset 3 another. */
function duringOutage (order: 'key' | 'none', loseCache: 'changeLeader' | 'move'): Leader {
  const leader = new Leader(order).append('ab')
  leader.take('m')
  leader.acknowledge('m', 'accept', [1])
  leader.acknowledge('m', 'release', [0])
  leader.pass(5000)
  leader.replica.log.visibleStart = 2
  leader.isArchiveDown = true
  leader[loseCache]()
  leader.append('ac')
  return leader
}

/** Returns the offsets that a member gets and accepts within a few seconds. */
function consume (leader: Leader): number[] {
  return Array.from({ length: 4 }, () => {
    leader.pass(downloadWaitMs)
    return leader.drain('m')
  }).flat(2)
}

const cases = [
  ['without order, a new leader delivers the local records', 'none', 'changeLeader', [2, 3], [0]],
  ['without order, so does a leader that has scanned the archived record', 'none', 'move', [2, 3], [0]],
  ['with order, only the key of the archived record waits', 'key', 'move', [3], [0, 2]],
  ['with order, all wait while that key is unknown', 'key', 'changeLeader', [], [0, 3, 2]]
] as const

for (const [title, order, event, during, afterwards] of cases) {
  t.test(title, async t => {
    const leader = duringOutage(order, event)
    t.same(consume(leader), during)
    leader.isArchiveDown = false
    t.same(consume(leader), afterwards)
  })
}

t.test('the archived record expires during the outage', async t => {
  const leader = duringOutage('key', 'move')
  consume(leader)
  leader.visible.logStart = leader.visible.visibleStart = 2
  t.same(consume(leader), [2])
})
