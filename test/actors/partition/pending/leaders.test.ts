/** Delayed messages across leader changes: the knowledge of a new leader, and the responses of a deposed one. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { groupId } from '../../../replication/replica/kit.ts'
import { wheelId } from '../replicated-kit.ts'
import { ask, done, later, put, setUp, values } from './kit.ts'

t.test('a leader that does not know yet what was committed before refuses questions', async t => {
  const { cluster, leader } = await setUp()
  const [offset] = await put(cluster, leader, later('x', 60_000))
  await cluster.even()
  cluster.links.apart.add(leader.member)
  cluster.tellPeers(leader.member, false)
  cluster.links.lose = ({ kind }) => kind === 'append-entries'
  const next = (): typeof leader | undefined =>
    cluster.live.find(node => node !== leader && node.replica.role === 'leader')
  await cluster.until(() => next() !== undefined, 'another leads')
  const request = cluster.ask(next()!, ask('query', offset!))
  t.match(cluster.respond(next()!, request), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  cluster.links.lose = () => false
  await cluster.until(() => next()?.replica.established === true, 'it knows')
  t.match(await cluster.call(next()!, ask('query', offset!)), { messages: [{ state: PendingStatus.waiting }] })
  await done(cluster)
})

t.test('a request that waits during a leadership transfer is answered when the transfer ends', async t => {
  const { cluster, leader } = await setUp()
  const [offset] = await put(cluster, leader, later('x', 60_000))
  await cluster.even()
  const [one, other] = cluster.followers
  // No follower confirms the leader, so the request waits.
  cluster.links.lose = ({ kind }) => kind === 'heartbeat-response'
  cluster.links.delayMs = ({ kind }) => kind === 'append-entries' ? 50 : 0.5
  const request = cluster.ask(leader, ask('cancel', offset!))
  leader.tell({ kind: 'transfer-leader', to: one!.member })
  await cluster.until(() => leader.replica.role !== 'leader', 'it leads no more')
  t.equal(leader.replica.leader, 0, 'it does not know yet who does')
  leader.tell({ kind: 'wheel-due', items: [0], nowMs: 0 })
  cluster.links.lose = () => false
  await cluster.until(() => cluster.respond(leader, request) !== undefined, 'it is answered')
  await cluster.until(
    () => [one, other].some(node => node!.replica.role === 'leader' && node!.replica.established),
    'another leads'
  )
  t.match(cluster.respond(leader, request), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  await done(cluster)
})

t.test('a timing wheel that crashed is told again what is due', async () => {
  const { cluster, leader } = await setUp()
  await put(cluster, leader, later('x', 5000))
  leader.system.tell(wheelId, { kind: 'wheel-add' })
  await cluster.until(() => leader.crashes.length === 1, 'the wheel alone ends')
  leader.crashes.length = 0
  await cluster.until(() => values(leader).length === 1, 'it is delivered')
  await done(cluster)
})

t.test('a partition that leaves its thread takes its entries out of the timing wheel', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  await put(cluster, leader, later('x', 3_600_000))
  const wheel = cluster.wheels.get(leader.member)!
  t.equal(wheel.entries, 1)
  await cluster.within(leader.system.stop(groupId))
  await cluster.until(() => wheel.entries === 0, 'they are gone')
  await done(cluster)
})
