/**
 * Partitions that end with the broker's own batches. The release counted those in the end offset, so a group can have
 * committed an offset above the one that later versions report.
 */
import { apis } from '../../../src/protocol/apis.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { sleep } from '../../support/cluster-client.ts'
import { until } from '../../support/until.ts'
import type { ProducerIdentity } from '../0.1.0-second/contents.ts'
import { createTopic, timeouts } from '../0.1.0-second/store.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { boundsOf, commit, fetchAt, firstPartition, isAccepted, type Place } from '../kit/offsets.ts'

export interface EndHandles {
  /** By topic: the offset after the last committed message, and the last stable offset that the release reported. */
  readonly ends: Readonly<Record<string, { readonly afterMessage: number, readonly reported: number }>>
  /** The open transaction, and the offset of its message. */
  readonly unfinished: ProducerIdentity & { readonly offset: number }
}

const placeOf = (topic: string): Place => ({ topic, partition: 0 })

export async function storeEnds (clients: Clients, prefix: Prefix): Promise<EndHandles> {
  const { sdk, raw } = clients
  const admin = sdk.admin()
  const ends: Record<string, EndHandles['ends'][string]> = {}
  /** Stores three messages and an ending, and commits the end for the group. */
  const store = async <T>(name: string, ending: (topic: string, afterMessage: number) => Promise<T>): Promise<T> => {
    const topic = await createTopic(clients, `${prefix}-end-${name}`)
    const sent = await sdk.producer().sendBatch(['a', 'b', 'c'].map(value => ({ topic, value })))
    const afterMessage = sent.at(-1)!.offset + 1
    const result = await ending(topic, afterMessage)
    ends[topic] = { afterMessage, reported: (await boundsOf(raw, placeOf(topic))).stable }
    await commit(raw, `${prefix}-at-end`, placeOf(topic), ends[topic].reported)
    return result
  }
  const trim = async (topic: string, end: number): Promise<unknown> => await admin.deleteRecords(topic, { 0: end - 2 })

  // With replicas, the restart after the early copy adds the batch of a new leader.
  await store('idle', async () => {})
  await store('delayed', async topic => await sdk.producer().send({ topic, value: 'far', delay: '30d' }))
  await store('trimmed', trim)
  await store('deleted', async (topic, end) => await admin.deleteRecords(topic, { 0: end }))
  await store('expired', async (topic, end) => {
    await trim(topic, end)
    await admin.alterTopic(topic, { 'retention.ms': '1000', 'segment.ms': '1000' })
    await until(async () => (await sleep(1000).then(() => boundsOf(raw, placeOf(topic)))).start >= end, 'it is empty')
    await admin.alterTopic(topic, { 'retention.ms': null, 'segment.ms': null })
  })
  const unfinished = await store('open', async (topic, end) => {
    await trim(topic, end)
    const transactionalId = `${prefix}-unfinished`
    const { producerId, producerEpoch } =
      await raw.ask(apis.initProducerId, 4, { transactionalId, ...timeouts }, isAccepted)
    const batch = { records: [{ value: 'open' }], attributes: 0x10, timestamp: Date.now(), baseSequence: 0 }
    const topics = [{ name: topic, partitions: [{ index: 0, records: buildBatch({ ...batch, producerId, producerEpoch }) }] }]
    const request = { transactionalId, acks: -1, timeoutMs: 10_000, topics }
    return { producerId, producerEpoch, offset: (await raw.ask(apis.produce, 12, request, firstPartition)).baseOffset }
  })
  return { ends, unfinished }
}

/** Waits until each end offset follows the last message, or equals the start if no message is left. */
async function untilEndsFall ({ raw }: Clients, { ends, unfinished }: EndHandles): Promise<void> {
  for (const [topic, { afterMessage }] of Object.entries(ends)) {
    await until(async () => {
      const { start, stable, end } = await boundsOf(raw, placeOf(topic))
      return stable === Math.max(start, afterMessage) && end === (topic.endsWith('open') ? unfinished.offset + 1 : stable)
    }, `${topic} ends after its last message`)
  }
}

export const endsAtOnce: Checks<EndHandles> = {
  async 'a group at the old end offset gets exactly the next messages' (t, copy) {
    const { sdk, raw, prefix, handles: { ends, unfinished } } = copy
    const topics = Object.keys(ends)
    await untilEndsFall(copy, copy.handles)
    for (const [topic, { reported }] of Object.entries(ends)) {
      const batches = await fetchAt(raw, placeOf(topic), reported)
      t.ok(batches, `offset ${reported} of ${topic} is in range`)
      if (!topic.endsWith('open')) t.equal(batches?.length, 0, 'and no batch follows it')
      await sdk.producer().send({ topic, value: 'next' })
    }
    await raw.ask(apis.endTxn, 5, { transactionalId: `${prefix}-unfinished`, ...unfinished, committed: true }, isAccepted)

    const expected = [`${prefix}-end-open open`, ...topics.map(topic => `${topic} next`)]
    const received: string[] = []
    await using consumer = sdk.consumer({ group: `${prefix}-at-end`, topics, start: 'latest', isolation: 'read-committed' })
    await until(async () => {
      for (const { topic, value } of await consumer.poll('1s')) received.push(`${topic} ${value}`)
      return received.length >= expected.length
    }, 'the group has the new messages')
    t.same(received.sort(), expected.sort())
  }
}
