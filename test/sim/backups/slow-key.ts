/**
 * An ordered share group in which one key gets records much faster than it finishes them, so that it is parked.
 *
 * NothingSkipped: the restored group gets a parked key's records in order, from the first one that was never accepted or
 * from an earlier one.
 */
import { produce } from '../../../src/protocol/apis/produce.ts'
import { shareAcknowledge } from '../../../src/protocol/apis/share-acknowledge.ts'
import { shareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { shareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import { AcknowledgeType } from '../../../src/protocol/group-fields.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { beginningMs } from '../broker-clock.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import { type KeyedRecord, recordsOf } from '../compaction-view.ts'
import { entriesIn } from '../entries.ts'
import { configureGroup } from '../groups/stage.ts'
import type { Connect, Pipeline, RestoredCluster } from './pipeline.ts'

const groupId = 'slow-key'
const slowKey = 'slow'
const index = 1
const settings = {
  'ringmq.share.order': 'key',
  'ringmq.share.backoff.ms': 0,
  'share.auto.offset.reset': 'earliest',
  'share.record.lock.duration.ms': 1000
}

export class SlowKey implements Pipeline {
  readonly #accepted = new Set<string | undefined>()
  #written = 0

  async work (connect: Connect, pauseMs: number): Promise<never> {
    const caller = connect(groupId)
    await configureGroup(caller, settings)
    for (;; await caller.pause(pauseMs)) {
      await this.#write(caller, slowKey, slowKey, slowKey, 'fast', slowKey)
      await take(caller, ({ key, value }) => {
        if (key === slowKey && caller.client.below(3) > 0) return AcknowledgeType.release
        this.#accepted.add(value)
        return AcknowledgeType.accept
      })
    }
  }

  async check ({ connect, violate, count }: RestoredCluster): Promise<void> {
    const caller = connect(groupId)
    // The backup may be older than the group.
    await configureGroup(caller, settings)
    while (!await this.#write(caller, slowKey));
    const stored = (await caller.readAll(index)).filter(text => text.startsWith(slowKey))
    const got = new Set<string | undefined>()
    while (!got.has(stored.at(-1))) {
      await take(caller, ({ key, value }) => {
        if (key === slowKey) got.add(value)
        return AcknowledgeType.accept
      })
    }
    const due = stored.slice(stored.findIndex(value => got.has(value) || !this.#accepted.has(value)))
    if (String([...got]) !== String(due)) violate('NothingSkipped', `the restored group got ${[...got]} of ${due}`)
    count('slow-key-records-checked', due.length)
  }

  async #write (caller: Caller, ...keys: readonly string[]): Promise<boolean> {
    const records = buildBatch({
      records: keys.map(key => ({ key, value: `${key} ${this.#written++}` })),
      timestamp: beginningMs + Math.floor(caller.nowMs)
    })
    const topics = [{ name: outputTopic, partitions: [{ index, records }] }]
    return await caller.attempt(index, produce, 9, { acks: -1, timeoutMs: 2000, topics }) !== undefined
  }
}

/** Fetches once in a new session, and acknowledges what has arrived. */
async function take (caller: Caller, verdictOf: (record: KeyedRecord) => AcknowledgeType): Promise<void> {
  const ids = { groupId, memberId: caller.client.name }
  await caller.insist('group', shareGroupHeartbeat, 1, { ...ids, memberEpoch: 0, subscribedTopicNames: [outputTopic] })
  const { topicId } = caller.client
  const request = { ...ids, shareSessionEpoch: 0, maxWaitMs: 50, maxRecords: 100 }
  const response = await caller.attempt(index, shareFetch, 2, {
    ...request,
    topics: [{ topicId, partitions: [{ index }] }]
  })
  const bytes = response?.topics[0]?.partitions[0]?.records
  const entries = bytes?.length ? entriesIn(bytes, bytes.length, true) : 0
  if (typeof entries === 'number') return
  const acknowledgementBatches = entries.flatMap(recordsOf).map(record => (
    { firstOffset: record.offset, lastOffset: record.offset, acknowledgeTypes: [verdictOf(record)] }
  ))
  const topics = [{ topicId, partitions: [{ index, acknowledgementBatches }] }]
  await caller.attempt(index, shareAcknowledge, 2, { ...ids, shareSessionEpoch: 1, topics })
}
