/** Actors that ask a partition's leader through the network actor of their thread. */
import t from 'tap'
import { groupPartition } from '../../../src/protocol/domain/group-partition.ts'
import type { ActorId, TopicId } from '../../../src/base/ids.ts'
import { internalConfig, transactionsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import type { AskLeader, Place } from '../../../src/replication/replica/link-messages.ts'
import type { Message, Reply } from '../../../src/runtime/actor.ts'
import { until } from '../../support/until.ts'
import {
  type AnyMessage,
  brokerImage,
  clusterImage,
  linksId,
  networkId,
  NetworkKit,
  ownNode,
  partitionId,
  partitionImage,
  topicId
} from '../network-kit.ts'

const requesterId = 20 as ActorId
const place = { topicId: topicId as TopicId, partition: 0 }

/** Lets an actor ask. @returns what it is told */
async function ask (kit: NetworkKit, place: Place): Promise<AnyMessage> {
  return await new Promise(resolve => {
    kit.system.start(requesterId, async () => ({
      started: out => {
        out.ask<AskLeader>(
          networkId,
          { kind: 'ask-leader', place, body: { kind: 'find-outcome' }, waitMs: 5000 },
          6000
        )
      },
      receive: resolve as (message: Message) => void
    })).catch(() => {})
  })
}

const responses = (name: string) => (requested: AnyMessage, out: { tell: (to: ActorId, reply: Reply) => void }): void =>
  out.tell(
    requested.replyTo,
    { kind: name, correlation: requested.correlation, requested: requested.kind, body: requested.body } as Reply
  )

t.test('the leader is an actor here', async t => {
  const kit = await NetworkKit.open(t, { react: responses('here') as never })
  t.match(await ask(kit, place), { kind: 'here', requested: 'find-outcome' })
})

t.test('another broker leads: its replica is asked through the links', async t => {
  const kit = await NetworkKit.open(t, {
    images: [partitionImage({ leader: 2, replicas: [ownNode, 2], isr: [ownNode, 2], actor: partitionId })],
    cluster: clusterImage([brokerImage(ownNode), brokerImage(2)])
  })
  await kit.system.start(linksId, async () => ({ receive: responses('link-answer') as never }))
  t.match(await ask(kit, place), { kind: 'link-answer', requested: 'ask-partition', body: { kind: 'find-outcome' } })
})

t.test('a transactional id names the partition that its hash says', async t => {
  const index = groupPartition('orders', transactionsTopic.partitions)
  const partitions = Array.from(
    { length: transactionsTopic.partitions },
    (_, i) => partitionImage({ actor: i === index ? partitionId : requesterId })
  )
  const kit = await NetworkKit.open(t, {
    react: responses('coordinator') as never,
    topics: [{
      name: transactionsTopic.name,
      id: 'f'.repeat(32) as TopicId,
      config: internalConfig(transactionsTopic),
      partitions
    }]
  })
  t.match(await ask(kit, { transactionalId: 'orders' }), { kind: 'coordinator' })
})

t.test('nobody leads, or nobody coordinates transactions yet', async t => {
  const kit = await NetworkKit.open(t, { images: [partitionImage({ leader: -1 })] })
  t.match(await ask(kit, place), { kind: 'undeliverable' })
  await kit.system.stop(requesterId)
  t.match(await ask(kit, { transactions: 3 }), { kind: 'undeliverable' })
})

for (
  const [name, errorCode, kind] of [
    ['is gone for certain', 0, 'topic-unknown'],
    ['may be new, and nobody can say', 41, 'undeliverable']
  ] as const
) {
  t.test(`a topic that this thread does not know ${name}`, async t => {
    const kit = await NetworkKit.open(t, {
      controller: ({ replyTo, correlation }, out) =>
        out.tell(replyTo, { kind: 'metadata-read', correlation, errorCode, errorMessage: null } as Message)
    })
    t.match(await ask(kit, { topicId: 'e'.repeat(32) as TopicId, partition: 0 }), { kind })
  })
}

t.test('partitions that join a transaction in the same turn share a request, and each gets the reply', async t => {
  const received: AnyMessage[] = []
  const kit = await NetworkKit.open(t, {
    react:
      (({ replyTo, correlation, ...request }: AnyMessage, out: { tell(to: ActorId, reply: object): void }) =>
        out.tell(replyTo, { kind: 'transaction-joined', correlation, number: received.push(request) })) as never,
    topics: [{
      name: transactionsTopic.name,
      id: 'f'.repeat(32) as TopicId,
      config: internalConfig(transactionsTopic),
      partitions: Array.from({ length: transactionsTopic.partitions }, () => partitionImage({ actor: partitionId }))
    }]
  })
  const join = { kind: 'join-transaction', transactionalId: 'orders', producerId: 1, epoch: 0, adds: true, waitMs: 900 }
  const bodies = [
    { ...join, topics: [['a', [0]]] },
    { ...join, topics: [['a', [1]]], waitMs: 800 },
    { ...join, topics: [['a', [2]]], adds: false },
    { ...join, topics: [['b', [0]]] },
    { ...join, topics: [['a', [3]]], epoch: 1 }
  ]
  const numbers = new Map<number, number>()
  let correlations: number[] = []
  await kit.system.start(requesterId, async () => ({
    started: out => {
      const request = { kind: 'ask-leader', place: { transactionalId: 'orders' }, waitMs: 60_000 } as const
      correlations = bodies.map(body => out.ask<AskLeader>(networkId, { ...request, body: { ...body } }, 60_000))
    },
    receive: ({ correlation, number }: AnyMessage) => {
      numbers.set(correlation, number)
    }
  }))
  await until(() => numbers.size === bodies.length)
  t.strictSame(received, [bodies[2], { ...join, topics: [['a', [0, 1]], ['b', [0]]], waitMs: 800 }, bodies[4]])
  t.strictSame(correlations.map(correlation => numbers.get(correlation)), [2, 2, 1, 2, 3])
})
