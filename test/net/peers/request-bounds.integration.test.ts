/** The memory bounds at both ends of requests between brokers, without a network. */
import t from 'tap'
import { remoteKinds } from '../../../src/broker/reactor/remote-kinds.ts'
import type { ActorId, MemberId, RaftGroupKey, ThreadIndex } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { RemoteRequests, remoteRequestsMax, incarnationsMax } from '../../../src/net/peers/remote-requests.ts'
import { OutgoingRequests, outgoingRequestsMax } from '../../../src/net/peers/outgoing-requests.ts'
import { type RemoteMessage, waitMsMax } from '../../../src/net/peers/partition-frames.ts'
import type { AskPartition, PartitionReply } from '../../../src/replication/replica/link-messages.ts'
import type { Message, Reply } from '../../../src/runtime/actor.ts'
import { ActorKit } from '../../runtime/kit.ts'

const requester = 5 as ActorId
const partition = 20 as ActorId
const member = 2 as MemberId
const endClaim = { kind: 'end-claim', token: 1 }
const extend = { kind: 'extend-job', id: 1, token: 1 }

t.test('an asker has so many questions open, and each for so long', async t => {
  const requests = new OutgoingRequests({
    thread: 0 as ThreadIndex,
    random: seededRandom(1),
    kinds: remoteKinds,
    send: () => true
  })
  const kit = new ActorKit<AskPartition | PartitionReply>({
    receive: (message, out, now) =>
      message.kind === 'ask-partition' ? requests.ask(message, out, now) : requests.expire(now, out)
  })
  const ask = (correlation: number, waitMs: number): unknown[] =>
    kit.feed({
      kind: 'ask-partition',
      replyTo: requester,
      correlation,
      to: member,
      group: 'x' as RaftGroupKey,
      body: extend,
      waitMs
    }).toldTo(requester)
  for (let i = 1; i <= outgoingRequestsMax; i++) t.notOk(ask(i, i === 1 ? 5 : Infinity).length > 0 && t.fail('refused'))
  t.same(ask(outgoingRequestsMax + 1, 5), [{
    kind: 'undeliverable',
    correlation: outgoingRequestsMax + 1,
    reason: 'mailbox-full'
  }])
  kit.now += 5
  const sweep = { kind: 'partition-reply' } as PartitionReply
  t.same(kit.feed(sweep).toldTo(requester), [{ kind: 'undeliverable', correlation: 1, reason: 'expired' }])
  t.same(ask(1, 5), [])
  kit.now += waitMsMax
  t.equal(kit.feed(sweep).told.length, outgoingRequestsMax)
  t.equal(requests.count, 0)
})

t.test('a broker remembers so many askers, those that spoke last, and so many questions', async t => {
  const responses: MemberId[] = []
  const foreign = new RemoteRequests({
    kinds: remoteKinds,
    respond: to => responses.push(to) > 0,
    rejected: () => {}
  })
  const kit = new ActorKit<RemoteMessage & Message>({
    receive: (message, out) => {
      if ('life' in message) foreign.take(member, partition, message, out)
      else foreign.onReply(message as Message as Reply)
    }
  })
  const hear = (life: number, number: number, message: Message = endClaim, waitMs?: number): number => {
    const out = kit.feed({ kind: '', life, number, thread: 0, waitMs, message })
    return out.told.length + out.requested.length
  }
  t.same([hear(1, 5), hear(1, 5), hear(1, 4), hear(1, 6)], [1, 0, 0, 1])
  for (let incarnation = 2; incarnation <= incarnationsMax; incarnation++) hear(incarnation, 1)
  t.same([hear(1, 6), hear(2, 1), hear(1, 7)], [0, 0, 1])
  hear(incarnationsMax + 1, 1)
  t.same([hear(1, 7), hear(2, 1)], [0, 1], 'the one that has been silent the longest is forgotten')

  for (let i = 0; i < remoteRequestsMax; i++) hear(1, 100 + i, extend, 10)
  t.equal(responses.length, 0)
  t.equal(hear(1, 1e6, extend, 10), 0)
  t.equal(responses.length, 1)
  kit.feed({ kind: 'job-done', correlation: 1, errorCode: 0, isDone: true } as Message as RemoteMessage & Message)
  t.equal(responses.length, 2)
  t.equal(hear(1, 1e6 + 1, extend, 10), 1)
})
