/** The fastest consumer of one key: each fetch accepts the previous response, so a record costs one request and save. */
import { apis } from '../../../../src/protocol/apis.ts'
import { AcknowledgeType } from '../../../../src/protocol/group-fields.ts'
import { recordsIn } from '../../../broker/requests.ts'
import { isAccepted } from '../../../compat/kit/offsets.ts'
import type { Cluster } from '../../../support/cluster.ts'
import type { ClusterClient } from '../../../support/cluster-client.ts'

const heartbeatMs = 3000
const silenceMsMax = 120_000

/** Reads the first partition of a topic until `handle` returns true. @throws if nothing arrives for two minutes */
export async function acceptAll (
  cluster: Cluster,
  raw: ClusterClient,
  { group, topic }: { readonly group: string, readonly topic: string },
  handle: (value: string) => boolean
): Promise<void> {
  const ids = { groupId: group, memberId: 'accepts-all' }
  const { topicId } = (await cluster.check([topic])).topics[0]!
  let [address, shareSessionEpoch, heartbeatAt, arrivedAt] = ['', 0, 0, performance.now()]
  let held: number[] = []
  for (let isDone = false; !isDone || held.length > 0;) {
    if (performance.now() > arrivedAt + silenceMsMax) throw new Error(`${group} gets no more records`)
    if (performance.now() > heartbeatAt) {
      await raw.ask(apis.shareGroupHeartbeat, 1, { ...ids, memberEpoch: 0, subscribedTopicNames: [topic] }, isAccepted)
      heartbeatAt = performance.now() + heartbeatMs
    }
    if (shareSessionEpoch === 0) address = cluster.addresses[await cluster.leaderOf(topic, 0) ?? 0]!
    // The request that opens a session cannot acknowledge.
    const sent = shareSessionEpoch === 0 ? [] : held
    const acknowledgementBatches = sent.map(offset => (
      { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [AcknowledgeType.accept] }
    ))
    const topics = [{ topicId, partitions: [{ index: 0, acknowledgementBatches }] }]
    const request = { ...ids, shareSessionEpoch, maxWaitMs: 100, maxRecords: 100, topics }
    const response = await raw.call(address, apis.shareFetch, 2, request)
    const { errorCode = 0, acknowledgeErrorCode = 0, records = null } = response.topics[0]?.partitions[0] ?? {}
    shareSessionEpoch = response.errorCode || errorCode ? 0 : shareSessionEpoch + 1
    if (sent === held && !response.errorCode && !acknowledgeErrorCode) held = []
    for (const { offset, value } of recordsIn(records)) {
      held = [...new Set([...held, offset])].sort((a, b) => a - b)
      isDone = handle(value)
      arrivedAt = performance.now()
    }
  }
}
