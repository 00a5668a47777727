/** Delivers fetched messages one by one or in batches, in order within each partition. */
import { isDelayHeader } from '../../protocol/domain/delay-headers.ts'
import { storedDelays } from '../producer/stored-delays.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { ReceivedMessage } from './fetched-messages.ts'
import { FinishedOffsets } from '../consumer/finished-offsets.ts'
import { type FetcherOptions, PartitionFetcher, type PartitionStart, type Source } from './partition-fetcher.ts'
import type { ConsumedMessage, NextOffset } from '../consumer/consumed-message.ts'
import { idHeader, noteConsumedId } from '../producer/message-ids.ts'

export interface MessageBatch {
  readonly messages: readonly ConsumedMessage[]
  /** The next offset of each partition that the batch was taken from. */
  readonly next: readonly NextOffset[]
}

export class MessageFeed extends PartitionFetcher {
  /** The partitions that messages were taken from since the last batch. */
  readonly #touched = new Set<Source>()
  readonly #finished: FinishedOffsets

  /** @param finished  the messages to skip because they were already processed */
  constructor (
    cluster: Cluster,
    starts: readonly PartitionStart[],
    options: FetcherOptions,
    finished = new FinishedOffsets()
  ) {
    const { onLoss } = options
    super(cluster, starts, {
      ...options,
      onLoss: onLoss && ((error, sources) => {
        for (const source of sources) {
          finished.noteLoss(source, source.next ?? 0)
          source.loss = error
        }
        onLoss(error, sources)
      })
    })
    this.#finished = finished
  }

  override remove (partitions: readonly AssignedPartition[]): Source[] {
    const removed = super.remove(partitions)
    for (const source of removed) this.#touched.delete(source)
    return removed
  }

  /** Returns the next buffered message, if any. @throws the error that ended fetching */
  next (): ConsumedMessage | undefined {
    for (let chunk = this.first(); chunk !== undefined; chunk = this.first()) {
      const { source } = chunk
      const { value, done } = chunk.messages.next()
      this.#touched.add(source)
      if (done !== true) {
        source.position = value.offset + 1
        const message = messageOf(source, value)
        const isRefetched = source.loss !== undefined && chunk.loss === source.loss
        if (isRefetched && !this.#finished.noteRefetched(message)) source.loss = undefined
        if (this.#finished.isEmpty || !this.#finished.has(message)) return message
        continue
      }
      // Move to the end of the fetched data, to skip any commit or abort records after the last message.
      source.position = Math.min(chunk.end, source.end)
      this.drop(chunk)
    }
    return undefined
  }

  /**
   * Waits for messages and returns those that are buffered, or undefined if the signal is aborted.
   * @throws the error that ended fetching
   */
  async take (messagesMax: number, until: AbortSignal): Promise<MessageBatch | undefined> {
    const messages: ConsumedMessage[] = []
    while (!until.aborted) {
      try {
        for (let message = this.next(); message !== undefined; message = this.next()) {
          if (messages.push(message) === messagesMax) break
        }
      } catch (error) {
        if (messages.length === 0) throw error // otherwise the next call throws it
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
  for (const { key } of list) if (isDelayHeader(key) && headers[key]) storedDelays.add(headers[key])
  const message = { topic, partition, offset, timestamp, key: asBuffer(key), value: asBuffer(value), headers }
  const id = list.length === 0 ? undefined : headers[idHeader]
  if (id != null) noteConsumedId(id, message)
  if (list.length < 2 || Object.keys(headers).length === list.length) return message
  const repeated = [...Map.groupBy(list, ({ key }) => key)].filter(([, same]) => same.length > 1)
  return {
    ...message,
    repeatedHeaders: Object.fromEntries(
      repeated.map(([name, same]) => [name, same.map(({ value }) => asBuffer(value))])
    )
  }
}

/** Wraps bytes in a Buffer without copying, so that `toString` returns their text. */
function asBuffer (bytes: Uint8Array | null): Buffer | null {
  return bytes === null || Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}
