/**
 * The requests of blue's programs that name something alive: a member, an open transaction or a pending message. The
 * cases of the rights name absent ones, which no request could harm.
 */
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { batchOf } from '../../broker/requests.ts'
import { blue, type Teams } from './teams.ts'

/** @param isSilent  whether the request has no effect that `stateOfBlue` shows */
export type Send = <Api extends AnyApi>(
  api: Api,
  version: number,
  request: RequestToWrite<Api>,
  isSilent?: boolean
) => Promise<ResponseToRead<Api>>

const timeoutMs = 300_000
const topicsWith = <Partition>(partition: Partition) => [{ name: blue, partitions: [partition] }]

export async function changePending (send: Send, { scene: { admin }, asBlue }: Teams): Promise<void> {
  const newest = async (api: typeof apis.delayedList | typeof apis.halfState, index = 0) => {
    const { topics } = await admin.call(api, 0, { topics: topicsWith({ index }) })
    const offset = Math.max(...topics[0]!.partitions[0]!.messages.map(one => one.offset))
    return { topics: topicsWith({ index, messages: [{ offset, dueMs: Date.now() + 7_200_000 }] }) }
  }
  const { partition } = await asBlue(`POST /topics/${blue}/messages?delay=1h&hold=1h&delayName=held`, 'secret')
  const delayed = await newest(apis.delayedList, partition)
  for (const api of [apis.delayedRelease, apis.delayedReschedule, apis.delayedCancel]) await send(api, 0, delayed)
  for (const api of [apis.halfCommit, apis.halfRollback]) {
    const headers = [{ key: 'ringmq-transaction', value: `${blue}/${api.name}` }]
    const records = batchOf([], { records: [{ value: 'secret', headers }], timestamp: Date.now() })
    await send(apis.halfPrepare, 0, { timeoutMs, topics: topicsWith({ index: 0, records }) })
    await send(api, 0, await newest(apis.halfState))
  }
}

export async function consume (send: Send): Promise<void> {
  const { memberId, generationId } = await send(apis.joinGroup, 3, {
    groupId: blue,
    memberId: '',
    sessionTimeoutMs: timeoutMs,
    rebalanceTimeoutMs: timeoutMs,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: new Uint8Array(0) }]
  })
  const member = { groupId: blue, memberId, generationId }
  await send(apis.syncGroup, 3, { ...member, assignments: [] })
  await send(apis.heartbeat, 3, member, true)
  const topics = topicsWith({ index: 0, committedOffset: 77 })
  await send(apis.offsetCommit, 8, { ...member, generationIdOrMemberEpoch: generationId, topics })
  await send(apis.leaveGroup, 3, { ...member, members: [member] })
  await send(apis.deleteGroups, 2, { groupNames: [blue] })
}

export async function transact (send: Send): Promise<void> {
  const transactionalId = blue
  const { producerId, producerEpoch } = await send(apis.initProducerId, 4, {
    transactionalId,
    transactionTimeoutMs: timeoutMs
  })
  const producer = { transactionalId, producerId, producerEpoch, groupId: blue }
  await send(apis.addPartitionsToTxn, 3, { ...producer, topics: topicsWith(0) })
  const records = batchOf(['secret'], { producerId, producerEpoch, baseSequence: 0, attributes: 0x10 })
  await send(apis.produce, 9, { transactionalId, acks: -1, timeoutMs, topics: topicsWith({ index: 0, records }) })
  await send(apis.addOffsetsToTxn, 3, producer, true)
  await send(apis.txnOffsetCommit, 2, { ...producer, topics: topicsWith({ index: 0, committedOffset: 78 }) }, true)
  await send(apis.endTxn, 3, { ...producer, committed: true })
}
