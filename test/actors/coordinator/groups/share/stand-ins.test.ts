/** Who reads the partitions of share group members that send heartbeats, but do not fetch. */
import t from 'tap'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { MemberKit } from '../assigned/member-kit.ts'

const key = { groupId: 'g', topicId: 't' as TopicId, partition: 0 }
const all = 't0 t1 t2 t3'

function openGroup () {
  const kit = new MemberKit()
  const [a, b] = [kit.join('a', { type: 'share' }), kit.join('b', { type: 'share' })]
  /** Lets three seconds pass after each report, and returns the members' partitions. */
  const run = (fetchers: string[], reports = 3): string[] =>
    Array.from({ length: reports }, () => {
      const report = { fetchers, lostCount: 0 }
      kit.ask('share-state-checked', { kind: 'check-share-state', ...key, stateEpoch: 1, report })
      return kit.run(a, b)
    }).at(-1)!
  return { kit, a, b, run, own: run(['a', 'b']) }
}

t.test('a member has a stand-in until it fetches again', async t => {
  const { run, own } = openGroup()
  t.same(own.map(partitions => partitions.split(' ').length), [2, 2])
  t.same(run(['a', 'stranger']), [all, own[1]])
  t.same(run(['a', 'b-1'], 1), own, 'also under a suffix')
})

t.test('members that are all slow keep their assignments', async t => {
  const { run, own } = openGroup()
  for (const member of 'abab') t.same([run([]), run([member], 1)], [own, own])
})

t.test('a stopping member gives up its partitions, and a new leader can still serve it', async t => {
  const { kit, a, b, run } = openGroup()
  b.beat({ isStopping: true })
  t.same(run([]), [all, ''], 'even without reports, and after a late heartbeat without the flag')
  a.beat({ epoch: -1 })
  t.equal(kit.ask('share-state-opened', { kind: 'open-share-state', ...key }).errorCode, 0)
  t.same(kit.run(b, kit.join('c', { type: 'share' })), ['', all])
})
