/** Half messages while leaders change, disks are full, and decisions come late, twice, or against each other. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { half } from '../../../broker/halves.ts'
import type { PartitionCluster, Replying } from '../replicated-kit.ts'
import { append, ask, done, put, setUp, values } from './kit.ts'

const poll = { kind: 'half-poll', group: 'shop', limit: 10 }

async function prepare (cluster: PartitionCluster, node: Replying, name: string, value = name): Promise<number> {
  const { errorCode, baseOffset } = await cluster.call(node, { ...append(half(name, value)), prepares: true })
  if (errorCode !== ErrorCode.NONE) throw new Error(`error ${errorCode}`)
  return baseOffset
}

/** Cuts off a leader and waits for the next one. */
async function replace (cluster: PartitionCluster, leader: Replying): Promise<Replying> {
  cluster.links.apart.add(leader.member)
  cluster.tellPeers(leader.member, false)
  const next = (): Replying | undefined =>
    cluster.live.find(node => node !== leader && node.replica.role === 'leader' && node.replica.established)
  await cluster.until(() => next() !== undefined, 'another leads')
  return next()!
}

async function rejoin (cluster: PartitionCluster, node: Replying): Promise<void> {
  cluster.links.apart.clear()
  cluster.tellPeers(node.member, true)
  await cluster.even()
}

t.test('the next leader takes the decision, and what the one before it could not finish is void', async t => {
  const { cluster, leader } = await setUp()
  const [a, b] = [await prepare(cluster, leader, 'shop/a'), await prepare(cluster, leader, 'shop/b')]
  await cluster.even()
  cluster.links.apart.add(leader.member)
  const late = [cluster.ask(leader, ask('commit', a)), cluster.ask(leader, ask('roll-back', b))]
  const next = await replace(cluster, leader)
  t.match(await cluster.call(next, ask('roll-back', a)), { messages: [{ state: PendingStatus.rolledBack }] })
  const committed = await cluster.call(next, ask('commit', b))
  t.match(committed, { messages: [{ state: PendingStatus.delivered }] })
  await rejoin(cluster, leader)
  t.match(late.map(request => cluster.respond(leader, request)), [
    { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER },
    { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
  ])
  t.same((await cluster.call(cluster.leader!, ask('roll-back', b))).messages, committed.messages)
  for (const node of cluster.live) t.same(values(node), ['shop/b'])
  await done(cluster)
})

t.test('a commit whose answer was lost is found by the next leader', async t => {
  const { cluster, leader } = await setUp()
  const offset = await prepare(cluster, leader, 'shop/a')
  const first = await cluster.call(leader, ask('commit', offset))
  await cluster.even()
  const next = await replace(cluster, leader)
  t.same((await cluster.call(next, ask('commit', offset))).messages, first.messages)
  t.same(values(next), ['shop/a'])
  await rejoin(cluster, leader)
  await done(cluster)
})

t.test('the number of checks goes on with the next leader, until a message is in doubt', async t => {
  const { cluster, leader } = await setUp()
  const offset = await prepare(cluster, leader, 'shop/a')
  t.match(await cluster.call(leader, poll), {
    errorCode: ErrorCode.NONE,
    messages: [{ offset, ownId: 'shop/a', attempts: 1 }]
  })
  await cluster.even()
  const waiting = cluster.ask(leader, { ...poll, group: 'bank' })
  const next = await replace(cluster, leader)
  t.match(await cluster.call(next, poll), { messages: [{ offset, attempts: 2 }] })
  const list = { kind: 'half-list', afterOffset: -1, limit: 10, inDoubtOnly: true }
  t.match(await cluster.call(next, list), { prepared: 1, inDoubt: 0, messages: [] })
  await cluster.run(1500)
  t.match(await cluster.call(next, list), {
    prepared: 0,
    inDoubt: 1,
    messages: [{ offset, state: PendingStatus.inDoubt }]
  })
  await rejoin(cluster, leader)
  t.match(cluster.respond(leader, waiting), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  t.match(await cluster.call(next, ask('commit', offset)), { messages: [{ state: PendingStatus.delivered }] })
  await done(cluster)
})

t.test('a poll can be ended, and is rejected by a follower or when too many wait', async t => {
  const { cluster, leader } = await setUp()
  const request = cluster.ask(leader, poll)
  await cluster.run(100)
  t.equal(cluster.respond(leader, request), undefined)
  leader.tell({ kind: 'half-poll-end', group: 'shop', replyTo: 5, correlation: request })
  await cluster.run(1)
  t.match(cluster.respond(leader, request), { errorCode: ErrorCode.NONE, messages: [] })
  t.match(await cluster.call(cluster.followers[0]!, poll), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  const many = Array.from({ length: 1001 }, () => cluster.ask(leader, poll))
  await cluster.run(1)
  t.match(cluster.respond(leader, many.at(-1)!), { errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED })
  t.equal(cluster.respond(leader, many.at(-2)!), undefined)
  await done(cluster)
})

t.test('a wheel that says again what is due while a check is being written makes no other check', async t => {
  const { cluster, leader } = await setUp()
  await prepare(cluster, leader, 'shop/a')
  await cluster.run(1100)
  for (const { disk } of cluster.live) disk.delayMs = () => 20
  t.match(await cluster.call(leader, poll), { messages: [{ attempts: 1 }] })
  leader.tell({ kind: 'wheel-due', items: [0], nowMs: cluster.scheduler.clock.wallMs() })
  await cluster.run(200)
  const next = cluster.ask(leader, poll)
  await cluster.run(200)
  t.equal(cluster.respond(leader, next), undefined)
  await cluster.until(() => cluster.respond(leader, next) !== undefined, 'a second later')
  await done(cluster)
})

t.test('a decision waits for a check that is being written, and stands', async t => {
  const { cluster, leader } = await setUp()
  const offset = await prepare(cluster, leader, 'shop/a')
  for (const { disk } of cluster.live) disk.delayMs = () => 50
  const check = cluster.ask(leader, poll)
  await cluster.until(() => cluster.respond(leader, check) !== undefined, 'it is checked')
  const decisions = [cluster.ask(leader, ask('roll-back', offset)), cluster.ask(leader, ask('commit', offset))]
  await cluster.until(
    () => decisions.every(request => cluster.respond(leader, request) !== undefined),
    'both are answered'
  )
  t.match(decisions.map(request => cluster.respond(leader, request)), [
    { messages: [{ state: PendingStatus.rolledBack }] },
    { messages: [{ state: PendingStatus.rolledBack }] }
  ])
  t.same(values(leader), [])
  await done(cluster)
})

t.test('with full disks nothing is decided, and everything once there is room', async t => {
  const { cluster, leader } = await setUp()
  const value = 'x'.repeat(100_000)
  const offset = await prepare(cluster, leader, 'shop/a', value)
  await cluster.even()
  for (const { disk } of cluster.live) disk.capacity = disk.usedBytes
  const rejected = await cluster.call(leader, ask('commit', offset))
  t.ok(rejected.errorCode !== ErrorCode.NONE || rejected.messages[0].errorCode !== ErrorCode.NONE)
  t.same(values(leader), [])
  for (const { disk } of cluster.live) disk.capacity = Infinity
  await cluster.elected()
  await cluster.until(() => cluster.live.every(({ log }) => log.rejection === undefined), 'all write again')
  const next = await cluster.elected()
  t.match(await cluster.call(next, ask('commit', offset)), { messages: [{ state: PendingStatus.delivered }] })
  await cluster.even()
  for (const node of cluster.live) t.same(values(node), [value])
  await done(cluster)
})

t.test('a delayed message is no half message, and the other way round', async t => {
  const { cluster, leader } = await setUp()
  const [delayed] = await put(cluster, leader, { value: 'x', headers: [{ key: 'ringmq-delay-ms', value: '60000' }] })
  const offset = await prepare(cluster, leader, 'shop/a')
  t.match(await cluster.call(leader, ask('commit', delayed!)), { messages: [{ state: PendingStatus.waiting }] })
  t.match(await cluster.call(leader, ask('cancel', offset)), { messages: [{ state: PendingStatus.prepared }] })
  t.same(values(leader), [])
  await done(cluster)
})

t.test('a message that the wheel names twice in a turn is put in doubt by one entry', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  const offset = await prepare(cluster, leader, 'shop/a')
  for (let check = 0; check < 2; check++) await cluster.call(leader, poll)
  await cluster.run(100)
  const nowMs = Math.floor(cluster.scheduler.clock.wallMs()) + 1000
  leader.tell({ kind: 'wheel-due', items: [0, 0], nowMs, isPartial: false })
  // A second entry would free the slot while the first commit delivers it, and the second commit would deliver it
  // again.
  const commits = [cluster.ask(leader, ask('commit', offset)), cluster.ask(leader, ask('commit', offset))]
  await cluster.run(100)
  const delivered = { messages: [{ errorCode: ErrorCode.NONE, state: PendingStatus.delivered }] }
  t.match(commits.map(commit => cluster.respond(leader, commit)), [delivered, delivered])
  t.same(values(leader), ['shop/a'])
  await done(cluster)
})
