/** Who reads the partitions of share group members that send heartbeats, but do not fetch. */
import t from 'tap'
import { StandIns } from '../../../../../src/actors/coordinator/groups/share/stand-ins.ts'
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

/** Two members with one partition each, of which only `a` fetches. Both begin at time 0. */
function pair () {
  const standIns = new StandIns()
  const share = (partition: number) => [{ id: key.topicId, name: 't', partitions: [partition] }]
  const assignments = new Map([['a', share(0)], ['b', share(1)]])
  /** Sends a heartbeat, and returns how many partitions `a` should then read. */
  const beat = (memberId: string, now: number, isStopping = false): number => {
    standIns.noteHeartbeat(memberId, isStopping, assignments, now)
    return standIns.revise('a', assignments.get('a')!)[0]!.partitions.length
  }
  beat('a', 0)
  return { standIns, assignments, share, beat }
}

t.test('a member is absent after 7 s, and a stand-in must have fetched for 3 s', async t => {
  const lent = ([fetchedMs, now]: number[]): number => {
    const { standIns, beat } = pair()
    for (const at of [1000, 1000 + fetchedMs!]) standIns.noteFetch('a', at)
    return beat('a', now!)
  }
  t.same([[3000, 7001], [3000, 7000], [2999, 7001]].map(lent), [2, 1, 1])
})

t.test('stand-ins are reviewed twice a second, and at once when a member stops or gets other partitions', async t => {
  const countsAfter = (next: (members: ReturnType<typeof pair>) => number): number => {
    const members = pair()
    for (const at of [0, 3000]) members.standIns.noteFetch('a', at)
    members.beat('a', 7000)
    return next(members)
  }
  t.same([7499, 7500].map(now => countsAfter(({ beat }) => beat('a', now))), [1, 2])
  t.equal(countsAfter(({ beat }) => beat('b', 7001, true)), 2)
  const reassigned = countsAfter(({ assignments, share, beat }) => {
    assignments.set('a', share(2))
    return beat('a', 7001)
  })
  t.equal(reassigned, 2)
})
