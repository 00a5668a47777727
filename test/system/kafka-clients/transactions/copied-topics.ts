/** The two topics of a chain: one is written to without a pause, both are read as readers of committed messages do. */
import { errorName } from '../../../../src/protocol/domain/error-code.ts'
import { fetch } from '../../../../src/protocol/apis/fetch.ts'
import { listOffsets } from '../../../../src/protocol/apis/list-offsets.ts'
import { produce } from '../../../../src/protocol/apis/produce.ts'
import { batchBytesOf, isControl, nextOffsetOf } from '../../../../src/protocol/record/record-batch.ts'
import { batchOf, recordsIn } from '../../../broker/requests.ts'
import { type ClusterClient, sleep } from '../../../support/cluster-client.ts'

export const partitions = 2
const batchRecords = 10
const paceMs = 200
const readMsMax = 90_000

/** Nobody needs to know whether a batch was stored: what is in the topic counts. */
export async function feed (client: ClusterClient, topic: string, signal: AbortSignal): Promise<void> {
  for (let round = 0; !signal.aborted; round++) {
    for (let index = 0; index < partitions; index++) {
      const address = await client.leaderOf(topic, index)
      const records = batchOf(Array.from({ length: batchRecords }, (_, i) => `${index}/${round}/${i}`), {
        timestamp: Date.now()
      })
      const stored = address !== undefined &&
        await client.call(address, produce, 9, {
          acks: -1,
          timeoutMs: 5000,
          topics: [{ name: topic, partitions: [{ index, records }] }]
        })
          .then(({ topics }) => topics[0]!.partitions[0]!.errorCode === 0, () => false)
      if (!stored && address !== undefined) client.forget(topic, index, address)
    }
    await sleep(paceMs)
  }
}

/** All committed messages of a topic in which no transaction is open. @throws when one stays open */
export async function readCommitted (client: ClusterClient, topic: string): Promise<string[]> {
  const values: string[] = []
  for (let index = 0; index < partitions; index++) {
    const deadline = performance.now() + readMsMax
    let last: unknown
    for (let position = 0, end: number | undefined; end === undefined || position < end;) {
      if (performance.now() > deadline) {
        throw new Error(
          `${topic}/${index} cannot be read: at ${position} of ${end ?? 'an unknown end'}: ${String(last)}`
        )
      }
      const address = await client.leaderOf(topic, index)
      try {
        if (address === undefined) throw new Error('no leader')
        end ??= await settledEnd(client, address, topic, index)
        const { topics } = await client.call(address, fetch, 12, {
          maxWaitMs: 100,
          minBytes: 1,
          maxBytes: 1 << 20,
          isolationLevel: 1,
          topics: [{ name: topic, partitions: [{ index, fetchOffset: position, partitionMaxBytes: 1 << 20 }] }]
        })
        const { errorCode, records } = topics[0]!.partitions[0]!
        if (errorCode !== 0) throw new Error(errorName(errorCode))
        if (records === null) continue
        for (let at = 0; at < records.length; at += batchBytesOf(records, at)) {
          const batch = records.subarray(at, at + batchBytesOf(records, at))
          if (!isControl(batch, 0)) {
            values.push(...recordsIn(batch).filter(({ offset }) => offset >= position).map(({ value }) => value))
          }
          position = Math.max(position, nextOffsetOf(batch, 0))
        }
      } catch (error) {
        last = error
        if (address !== undefined) client.forget(topic, index, address)
        await sleep(100)
      }
    }
  }
  return values
}

/** @throws while a transaction is open */
async function settledEnd (client: ClusterClient, address: string, topic: string, index: number): Promise<number> {
  const [all, committed] = await Promise.all([0, 1].map(async isolationLevel => {
    const { topics } = await client.call(address, listOffsets, 7, {
      isolationLevel,
      topics: [{ name: topic, partitions: [{ index, timestamp: -1 }] }]
    })
    const { errorCode, offset } = topics[0]!.partitions[0]!
    if (errorCode !== 0) throw new Error(errorName(errorCode))
    return offset
  })) as [number, number]
  if (committed !== all) throw new Error(`open transactions from ${committed} to ${all}`)
  return all
}
