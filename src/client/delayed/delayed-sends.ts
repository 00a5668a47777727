/** Sends the messages of `producer.send` that have a `delay`, and tracks those in flight for `flush`. */
import { delayedProduce } from '../../protocol/apis/delayed-produce.ts'
import type { Admission } from '../admission.ts'
import { durationMs } from '../arguments.ts'
import { DelayedWriter } from './delayed-writer.ts'
import { parseMessageId } from './message-id.ts'
import type { MarkBatch } from '../producer/batch-builder.ts'
import { delivery, type RawSend, type SentMessage } from '../producer/message-to-send.ts'
import type { AnyPartitioner } from '../producer/producer-options.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

export class DelayedSends {
  readonly #writer: DelayedWriter
  readonly #inFlight = new Set<Promise<unknown>>()

  constructor (router: TopicRouter, admission: Admission, partitioner: AnyPartitioner, mark?: MarkBatch) {
    this.#writer = new DelayedWriter(router, admission, delayedProduce, partitioner, mark)
  }

  /** @param isPart  whether the send belongs to a larger call that is already in flight; see {@link Admission.enter} */
  async send (message: RawSend, isPart: boolean): Promise<SentMessage> {
    const delay = message[delivery] ?? { header: 'ringmq-delay-ms', value: durationMs(message.delay!)! } as const
    const stored = this.#writer.putUntraced(message, delay, isPart)
    this.#inFlight.add(stored)
    try {
      const { id } = await stored
      return { topic: message.topic, partition: parseMessageId(id)!.partition, offset: -1, id }
    } finally {
      this.#inFlight.delete(stored)
    }
  }

  async flush (): Promise<void> {
    await Promise.allSettled(this.#inFlight)
  }
}
