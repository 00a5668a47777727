/**
 * Sends the delayed and ordered messages of `produce` through the SDK's producers, because a `TopicWriter` writes
 * only plain batches.
 */
import type { Cluster } from '../../client/cluster/cluster.ts'
import type { RingMQError } from '../../client/errors/error.ts'
import type { RawSend, SentMessage } from '../../client/producer/message-to-send.ts'
import type { TopicWriterOptions } from '../../client/producer/topic-writer.ts'
import { RingMQ } from '../../client/ringmq.ts'
import { groupHeaders } from '../terminal/headers.ts'
import type { Envelope } from './produce-input.ts'

/** The limits for the messages in flight. */
const messagesMax = 5000
const bytesMax = 4 * 2 ** 20

export interface SinkOptions extends TopicWriterOptions {
  readonly delay: number | undefined
  readonly messageGroup: string | undefined
}

export class ProducerSink {
  readonly acks = -1
  readonly lastOffsets = new Map<number, number>()
  acknowledged = 0
  unknownOutcomes = 0
  readonly #options: SinkOptions
  readonly #send: (message: RawSend) => Promise<SentMessage>
  readonly #inFlight: Array<Promise<void>> = []
  #bytes = 0
  #failure: unknown

  constructor (cluster: Cluster, options: SinkOptions) {
    const { compression, messageGroup: orderKey } = this.#options = options
    const client = RingMQ.on(cluster)
    const [plain, ordered] = [client.producer({ compression }), client.orderedProducer({ compression })]
    this.#send = message => orderKey === undefined ? plain.send(message) : ordered.sendOrdered({ orderKey, message })
  }

  /** Starts sending a message, or returns false if too much is in flight. Throws if an earlier message failed. */
  offer (value: Uint8Array | null, { key, timestamp, headers: list, block }: Envelope): boolean {
    if (this.#failure !== undefined) throw this.#failure
    if (this.#inFlight.length >= messagesMax || this.#bytes >= bytesMax) return false
    const { topic, partition, delay } = this.#options
    const headers = groupHeaders(list.map(({ key, value }) => [key, value]))
    this.#bytes += (key?.length ?? 0) + (value?.length ?? 0) + block.length
    this.#inFlight.push(
      this.#store({
        topic,
        partition,
        key,
        value,
        headers,
        timestamp,
        delay
      })
    )
    return true
  }

  async #store (message: RawSend): Promise<void> {
    try {
      const { partition, offset } = await this.#send(message)
      this.acknowledged++
      if (offset >= 0) this.lastOffsets.set(partition, offset)
    } catch (caught) {
      const error = caught as RingMQError
      const mayBeStored = error.code === 'OUTCOME_UNKNOWN'
      if (mayBeStored) this.unknownOutcomes++
      // The count already reports the doubt, so the command's message and exit code name its cause.
      this.#failure ??= mayBeStored ? error.cause : error
      this.#options.onFailure?.(this.#failure)
    }
  }

  async waitForCapacity (): Promise<void> {
    await this.settle()
  }

  /** Waits for all responses. */
  async settle (): Promise<void> {
    await Promise.all(this.#inFlight.splice(0))
    this.#bytes = 0
  }

  /** Waits for all responses, and throws the error of the first message that failed. */
  async flush (): Promise<void> {
    await this.settle()
    if (this.#failure !== undefined) throw this.#failure
  }
}
