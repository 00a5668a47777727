/** Reads the runs that schedules have stored in a topic. */
import type { Cluster } from '../../../src/client/cluster/cluster.ts'
import { messagesIn, readBatches } from '../../../src/client/reader/topic-reader.ts'

export interface ReadRun {
  readonly name: string
  readonly tickMs: number
  /** When the broker stored the message. */
  readonly timestampMs: number
  readonly partition: number
  readonly offset: number
  readonly key: string | undefined
  readonly value: string | undefined
  readonly headers: ReadonlyArray<readonly [name: string, value: string | undefined]>
}

const textOf = (bytes: Uint8Array | null): string | undefined => bytes === null ? undefined : String(Buffer.from(bytes))

/** Returns all runs that are in the topic now, in the order of their offsets within each partition. */
export async function runsIn (cluster: Cluster, topic: string): Promise<ReadRun[]> {
  const { offsets } = await cluster.topicWithOffsets(topic, ({ partitions }) => partitions.map(({ index }) => index))
  const positions = [...offsets].map(([partition, { start, end }]) => ({ partition, offset: start, end }))
  const runs: ReadRun[] = []
  for await (const batches of readBatches(cluster, topic, positions, new AbortController().signal)) {
    for (const message of messagesIn(batches)) {
      const headers = message.headers.map(({ key, value }) => [key, textOf(value)] as const)
      const [name, tick] = ['ringmq-schedule', 'ringmq-tick'].map(name => headers.find(([key]) => key === name)?.[1])
      if (name === undefined) continue
      runs.push({
        name,
        tickMs: Number(tick),
        timestampMs: message.timestamp,
        partition: batches.partition,
        offset: message.offset,
        key: textOf(message.key),
        value: textOf(message.value),
        headers
      })
    }
  }
  return runs
}
