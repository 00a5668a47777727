/** Requests to partitions on other brokers, in virtual time, over a network that the test controls. */
import t, { type Test } from 'tap'
import type { ClaimJobs, FinishJob, JobsClaimed, PutJobs } from '../../../src/actors/partition/jobs/messages.ts'
import type { Message } from '../../../src/base/effect.ts'
import type { MemberId, RaftGroupKey } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { FrameKey } from '../../../src/net/peers/frames.ts'
import { openBytesMax } from '../../../src/net/peers/outgoing-requests.ts'
import type { Outbox, RequestBody } from '../../../src/runtime/actor.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { MemoryNetwork } from './memory-network.ts'
import { type AnyMessage, Broker, groupIds, groups } from './peer-kit.ts'

const put = (tube: string, body: Uint8Array = Buffer.from('hello')): RequestBody<PutJobs> => ({
  kind: 'put-jobs',
  jobs: [{ tube, priority: 1, delayMs: 0, ttrMs: 60_000, ownId: '', body }]
})
const finish: RequestBody<FinishJob> = { kind: 'finish-job', id: 5, token: 6, to: 'deleted', delayMs: 0, priority: -1 }
const stored = ({ replyTo, correlation }: AnyMessage, out: Outbox): void =>
  out.tell(replyTo, { kind: 'jobs-put', correlation, errorCode: 0, ids: [7], known: [] } as Message)

interface World {
  readonly scheduler: VirtualScheduler
  readonly network: MemoryNetwork
  readonly a: Broker
  readonly b: Broker
}

/** Two brokers that know each other; `partition` is what those of the second one do. */
async function setUp (
  t: Test,
  partition: (message: AnyMessage, out: Outbox) => void = stored,
  threads = 1
): Promise<World> {
  const scheduler = new VirtualScheduler()
  const network = new MemoryNetwork(scheduler)
  const open = async (member: number): Promise<Broker> =>
    await Broker.open(t, { member, port: member, threads, scheduler, transport: network.transport(member), partition })
  const [a, b] = [await open(1), await open(2)]
  a.know(b)
  b.know(a)
  await scheduler.advance(1000)
  return { scheduler, network, a, b }
}

t.test('the partition is asked, and its answer comes back to whoever asked, between any two threads', async t => {
  const { scheduler, a, b } = await setUp(t, stored, 3)
  for (const thread of [0, 1, 2]) {
    const correlation = a.ask(b.member, put(`tube-${thread}`), { group: groups[thread]!, thread })
    await scheduler.advance(10)
    t.same(a.responsesTo(correlation), [{ kind: 'jobs-put', correlation, errorCode: 0, ids: [7], known: [] }])
    t.match(b.got('put-jobs', groupIds[thread]), [{
      jobs: [{ tube: `tube-${thread}`, body: new Uint8Array(Buffer.from('hello')) }]
    }])
  }
  a.tell(
    { kind: 'tell-partition', to: b.member, group: groups[1], message: { kind: 'end-claim', token: 9 } } as Message
  )
  await scheduler.advance(10)
  t.same(b.got('end-claim', groupIds[1]), [{ kind: 'end-claim', token: 9 }])
  t.same([...a.crashes, ...b.crashes], [])
})

t.test('frames are lost, doubled and overtaken, connections end: no question is given to a partition twice, and each ends once', async t => {
  const { scheduler, network, a, b } = await setUp(t)
  const random = seededRandom(5)
  network.twice = 0.2
  const requested: number[] = []
  for (let i = 0; i < 2000; i++) {
    // A lost handshake would keep the link closed for most of its 500 requests.
    network.loss = i % 500 < 20 ? 0 : 0.1
    network.delayMs = random.next() < 0.1 ? 20 : 1
    requested.push(a.ask(b.member, put(`tube-${i}`), { waitMs: 2000 }))
    if (i % 500 === 499) { for (const side of network.sides) side.close('reset') }
    await scheduler.advance(5)
  }
  await scheduler.advance(10_000)
  const tubes = b.got('put-jobs').map(({ jobs }) => jobs[0].tube)
  t.equal(new Set(tubes).size, tubes.length)
  t.ok(tubes.length > 500, `${tubes.length} arrived`)
  t.ok(requested.every(correlation => a.responsesTo(correlation).length === 1))
  t.ok(requested.filter(correlation => a.responsesTo(correlation)[0]!.kind === 'jobs-put').length > 500)
  t.same([...a.crashes, ...b.crashes], [])
})

t.test('what cannot be sent is refused at once', async t => {
  const { scheduler, network, a, b } = await setUp(t, () => {})
  const reasonOf = (correlation: number): string => a.responsesTo(correlation)[0]?.reason
  t.equal(reasonOf(a.ask(9 as MemberId, finish)), 'mailbox-full', 'there is no such member')
  const first = a.ask(b.member, put('x', new Uint8Array(openBytesMax / 2)))
  t.equal(
    reasonOf(a.ask(b.member, put('x', new Uint8Array(openBytesMax / 2)))),
    'mailbox-full',
    'too many bytes are open'
  )
  t.equal(reasonOf(first), undefined)
  b.tell({ kind: 'peers-changed', peers: [], shutOut: [] } as Message)
  network.cutOff(1, 2)
  await scheduler.advance(1000)
  t.equal(reasonOf(first), 'restarting')
  for (const side of network.sides) side.close('reset')
  t.equal(reasonOf(a.ask(b.member, finish)), 'mailbox-full', 'there is no connection')
})

for (const thread of [0, 1]) {
  t.test(`a retry on thread ${thread} fails at once if the peer is down but still accepts frames`, async t => {
    const { scheduler, network, a, b } = await setUp(t, stored, 2)
    // A firewall silences only the connections that the peer opens.
    network.withheld = side => side.listener !== undefined && side.remote === 'memory:1'
    const first = a.ask(b.member, put('first'), { thread })
    await scheduler.advance(6000)
    t.match(a.responsesTo(first), [{ kind: 'undeliverable', reason: 'restarting' }])

    const retry = a.ask(b.member, put('retry'), { thread })
    a.tell(
      { kind: 'tell-partition', to: b.member, group: groups[0], message: { kind: 'end-claim', token: 9 } } as Message
    )
    await scheduler.advance(10)
    t.match(a.responsesTo(retry), [{ kind: 'undeliverable', reason: 'mailbox-full' }])
    t.equal(b.got('put-jobs').length, 1, 'the retry was not delivered')
    t.equal(b.got('end-claim').length, 1, 'a message that needs no reply is still sent')

    network.withheld = () => false
    await scheduler.advance(5000)
    const last = a.ask(b.member, put('last'), { thread })
    await scheduler.advance(10)
    t.match(a.responsesTo(last), [{ kind: 'jobs-put' }], 'the peer is asked again once it is up')
  })
}

t.test('a thread that misses the return of a peer does not avoid it forever', async t => {
  const { scheduler, a, b } = await setUp(t)
  a.tell({ kind: 'peer-status', member: b.member, up: false } as Message)
  await scheduler.advance(10_000)
  const request = a.ask(b.member, put('x'))
  await scheduler.advance(10)
  t.match(a.responsesTo(request), [{ kind: 'jobs-put' }])
})

t.test('a question ends when its group is not there, its peer or connection is lost, or its time is up', async t => {
  const { scheduler, network, a, b } = await setUp(t, () => {})
  const elsewhere = a.ask(b.member, finish, { group: `${'f'.repeat(32)}-0` as RaftGroupKey })
  await scheduler.advance(10)
  t.match(a.responsesTo(elsewhere), [{ kind: 'undeliverable', reason: 'dead' }])

  const late = a.ask(b.member, finish, { waitMs: 3000 })
  await scheduler.advance(2900)
  t.same(a.responsesTo(late), [])
  await scheduler.advance(1200)
  t.match(a.responsesTo(late), [{ kind: 'undeliverable' }])

  const connection = a.ask(b.member, finish)
  await scheduler.advance(10)
  for (const side of network.sides) if (side.keys.has(FrameKey.request)) side.close('reset')
  await scheduler.advance(1)
  t.match(a.responsesTo(connection), [{ kind: 'undeliverable', reason: 'restarting' }])
  await scheduler.advance(1000)

  const peer = a.ask(b.member, finish)
  await scheduler.advance(10)
  network.cutOff(1, 2)
  await scheduler.advance(800)
  t.match(a.responsesTo(peer), [{ kind: 'undeliverable', reason: 'restarting' }])
  network.cut.clear()
  await scheduler.advance(6000)

  const member = a.ask(b.member, finish)
  await scheduler.advance(10)
  a.know()
  t.match(a.responsesTo(member), [{ kind: 'undeliverable', reason: 'restarting' }], 'it is no member any more')
  t.equal(b.got('finish-job').length, 4)
})

t.test('an answer to an earlier life of the links is dropped', async t => {
  const waiting: Array<() => void> = []
  const { scheduler, a, b } = await setUp(t, (message, out) => {
    waiting.push(() => stored(message, out))
  })
  const before = a.ask(b.member, put('before'))
  await scheduler.advance(10)
  a.crash()
  await scheduler.advance(3000)
  t.match(a.responsesTo(before), [{ kind: 'undeliverable' }])
  const after = a.ask(b.member, put('after'))
  await scheduler.advance(10)
  t.equal(waiting.length, 2)
  waiting[0]!()
  await scheduler.advance(10)
  t.same([a.responsesTo(before).length, a.responsesTo(after).length], [1, 0])
  waiting[1]!()
  await scheduler.advance(10)
  t.match(a.responsesTo(after), [{ kind: 'jobs-put' }])
})

t.test('an answer that is none to this question, or malformed, reaches nobody', async t => {
  const responses = [{ kind: 'job-done', errorCode: 0, isDone: true }, { kind: 'jobs-put', errorCode: 0, ids: 'x' }]
  let next = 0
  const { scheduler, a, b } = await setUp(
    t,
    ({ replyTo, correlation }, out) => out.tell<AnyMessage>(replyTo, { ...responses[next++]!, correlation })
  )
  for (const response of responses) {
    const correlation = a.ask(b.member, put('x'))
    await scheduler.advance(10)
    t.match(a.responsesTo(correlation), [{ kind: 'undeliverable' }], JSON.stringify(response))
  }
})

t.test('an answer that is too large is replaced by a short one', async t => {
  const body = new Uint8Array(1 << 20)
  const job = { id: 1, tube: 'x', priority: 1, ttrMs: 1000, attempts: 1, body }
  const { scheduler, a, b } = await setUp(
    t,
    ({ replyTo, correlation }, out) =>
      out.tell<JobsClaimed>(replyTo, { kind: 'jobs-claimed', correlation, errorCode: 0, jobs: Array(40).fill(job) })
  )
  const claim: RequestBody<ClaimJobs> = { kind: 'claim-jobs', tubes: ['x'], limit: 40, token: 3, waitMs: 0 }
  const correlation = a.ask(b.member, claim)
  await scheduler.advance(10)
  t.match(a.responsesTo(correlation), [{ kind: 'undeliverable', reason: 'dead' }])
})
