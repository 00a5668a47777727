/** The messages of partitions as they arrive, in order within each: one by one, or in portions that a consumer works on at once. */
import type { AssignedPartition } from '../consumer/assignment.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { ReceivedMessage } from './fetched-messages.ts'
import { FinishedOffsets } from '../consumer/finished-offsets.ts'
import { type FetcherOptions, PartitionFetcher, type PartitionStart, type Source } from './partition-fetcher.ts'
import type { ConsumedMessage, NextOffset } from '../consumer/consumed-message.ts'

export interface MessageBatch {
  readonly messages: readonly ConsumedMessage[]
  /** Where the partitions that the messages are from go on. */
  readonly next: readonly NextOffset[]
}

export class MessageFeed extends PartitionFetcher {
  /** What messages were taken from since the last portion. */
  readonly #touched = new Set<Source>()
  readonly #finished: FinishedOffsets

  /** @param finished  are skipped */
  constructor (
    cluster: Cluster,
    starts: readonly PartitionStart[],
    options: FetcherOptions,
    finished = new FinishedOffsets()
  ) {
    const { onLoss } = options
    super(cluster, starts, {
      ...options,
      onLoss: onLoss && (error => {
        // A partition that has lost its end, as in a power loss, gives the finished offsets to new messages.
        finished.clear()
        onLoss(error)
      })
    })
    this.#finished = finished
  }

  /** The next message that is at hand. @throws what the reading failed with */
  next (): ConsumedMessage | undefined {
    for (let chunk = this.first(); chunk !== undefined; chunk = this.first()) {
      const { source } = chunk
      const { value, done } = chunk.messages.next()
      this.#touched.add(source)
      if (done !== true) {
        source.position = value.offset + 1
        const message = messageOf(source, value)
        if (this.#finished.isEmpty || !this.#finished.has(message)) return message
        continue
      }
      // Behind the last message there may be markers of transactions.
      source.position = chunk.end
      this.drop(chunk)
    }
    return undefined
  }

  /** Waits for messages and returns those that are there; undefined at the signal. @throws what the reading failed with */
  async take (messagesMax: number, until: AbortSignal): Promise<MessageBatch | undefined> {
    const messages: ConsumedMessage[] = []
    while (!until.aborted) {
      try {
        for (let message = this.next(); message !== undefined; message = this.next()) {
          if (messages.push(message) === messagesMax) break
        }
      } catch (error) {
        if (messages.length === 0) throw error // else the next call does
      }
      if (messages.length > 0) break
      await this.arrival(until)
    }
    if (until.aborted) return undefined
    const next = Array.from(this.#touched, ({ topic, partition, position }) => ({
      topic,
      partition,
      offset: position!
    }))
    this.#touched.clear()
    return { messages, next }
  }
}

export function messageOf (
  { topic, partition }: AssignedPartition,
  { offset, timestamp, key, value, headers: list }: ReceivedMessage
): ConsumedMessage {
  const headers = list.length === 0 ? {} : Object.fromEntries(list.map(({ key, value }) => [key, asBuffer(value)]))
  const message = { topic, partition, offset, timestamp, key: asBuffer(key), value: asBuffer(value), headers }
  if (list.length < 2 || Object.keys(headers).length === list.length) return message
  const repeated = [...Map.groupBy(list, ({ key }) => key)].filter(([, same]) => same.length > 1)
  return {
    ...message,
    repeatedHeaders: Object.fromEntries(
      repeated.map(([name, same]) => [name, same.map(({ value }) => asBuffer(value))])
    )
  }
}

/** The same bytes, as a class whose text people get by `toString`. */
function asBuffer (bytes: Uint8Array | null): Buffer | null {
  return bytes === null || Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}
