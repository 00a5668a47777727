/** Passes the active controller's orders to change leaders on to this broker's replicas. */
import type { TopicId } from '../../base/ids.ts'
import type { TakeLead, TransferLeader } from '../../replication/replica/placement-messages.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { LocalReplicas } from './local-replicas.ts'
import { noActor } from './messages.ts'
import type { HandOver, TakeOverRequest } from './peer-messages.ts'

export function passOnOrder (order: HandOver | TakeOverRequest, replicas: LocalReplicas, out: Outbox): void {
  const tell = (topicId: TopicId, partition: number, message: TransferLeader | TakeLead): void => {
    const actor = replicas.actorOf(topicId, partition)
    if (actor !== noActor) out.tell<TransferLeader | TakeLead>(actor, message)
  }
  if (order.kind === 'hand-over') {
    for (const { topicId, partition, to } of order.partitions) tell(topicId, partition, { kind: 'transfer-leader', to })
  } else {
    for (const { topicId, partition, term } of order.partitions) tell(topicId, partition, { kind: 'take-lead', term })
  }
}
