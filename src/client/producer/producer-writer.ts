/** Writes a producer's non-transactional messages, with one `PartitionWriter` for each partition. */
import type { Admission } from '../admission.ts'
import type { BatchBuilder } from './batch-builder.ts'
import { DelayedSends } from '../delayed/delayed-sends.ts'
import { Accumulators } from './accumulator.ts'
import { MessageWriter, type MessageWriterOptions } from './message-writer.ts'
import type { BatchResponse } from './open-batch.ts'
import { PartitionWriter, type PartitionWriterOptions } from './partition-writer.ts'
import type { ProducerSettings } from './producer-options.ts'
import { ProducerSession } from './producer-session.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'

type WriterSettings = ProducerSettings & Pick<PartitionWriterOptions, 'mark' | 'routedId'>

const acksNumbers = { all: -1, leader: 1, none: 0 } as const

export class ProducerWriter {
  readonly messages: MessageWriter
  readonly #session: ProducerSession
  readonly #settings: WriterSettings
  readonly #closing: AbortSignal
  readonly #delayed: DelayedSends
  readonly #accumulators = new Accumulators<BatchBuilder, BatchResponse, PartitionWriter>(() =>
    this.#session.forgetIdentity()
  )

  /** @param closing  once this signal is aborted, messages no longer linger */
  constructor (
    router: TopicRouter,
    admission: Admission,
    settings: WriterSettings,
    isPart: MessageWriterOptions['isPart'] = false,
    closing = admission.closing
  ) {
    this.#session = new ProducerSession(router, acksNumbers[settings.acks])
    this.#settings = settings
    this.#closing = closing
    const accumulatorOf = (topic: KnownTopic, partition: number): PartitionWriter =>
      this.#accumulators.get(topic.name, partition) ??
        this.#accumulators.add(topic.name, partition, this.#open(topic, partition))
    this.#delayed = new DelayedSends(router, admission, settings.partitioner, settings.mark)
    const sendDelayed = this.#delayed.send.bind(this.#delayed)
    const complete = this.#delayed.complete.bind(this.#delayed)
    this.messages = new MessageWriter(router, admission, { settings, accumulatorOf, isPart, sendDelayed, complete })
    if (settings.lingerMs > 0) {
      closing.addEventListener('abort', () => {
        this.flush()
      }, { once: true })
    }
  }

  /** Sends all accumulated messages, and resolves when all messages written so far have succeeded or failed. */
  async flush (): Promise<void> {
    await this.messages.gathered()
    await Promise.all([this.#delayed, ...this.#accumulators.all].map(async accumulator => await accumulator.flush()))
  }

  #open ({ name: topic }: KnownTopic, partition: number): PartitionWriter {
    return new PartitionWriter(this.#session, { ...this.#settings, topic, partition, closing: this.#closing })
  }
}
