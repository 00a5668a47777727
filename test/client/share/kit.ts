/** A topic and a share group of the same name, and consumers that record what they are given. */
import type { Test } from 'tap'
import {
  type CloseOptions,
  type DeadLetter,
  type MessageContext,
  RingMQ,
  type ShareConsumer,
  type ShareConsumerOptions,
  type SharedMessage,
  type ShareHandler
} from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'

let stages = 0

export class Stage {
  readonly name = `shared-${++stages}`
  readonly client: RingMQ
  /** `VALUE/ATTEMPT` for each call of a handler. */
  readonly seen: string[] = []
  readonly errors: any[] = []
  readonly #ended = new AbortController()

  constructor (t: Test, brokers: string | string[]) {
    this.client = new RingMQ({ brokers })
    t.teardown(async () => await Promise.all([this.client.close({ timeout: '5s' }), this.#ended.abort()]))
  }

  /** A value such as `a1` has the key `a`. */
  async send (values: readonly string[], partition = 0): Promise<void> {
    await this.client.producer().sendBatch(
      values.map(value => ({ topic: this.name, partition, key: value[0]!, value }))
    )
  }

  /** @param handler  also gets a signal that is aborted once the test has begun to close the consumer or its client */
  start (
    { concurrency, ...options }: Partial<ShareConsumerOptions> & { concurrency?: number } = {},
    handler: (message: SharedMessage, context: MessageContext, closing: AbortSignal) => unknown = () => {}
  ): Pick<ShareConsumer, 'close'> & { ended: Promise<void> } {
    const consumer = this.client.shareConsumer({
      group: this.name,
      topics: [this.name],
      orderBy: 'key',
      backOff: 1,
      onError: error => this.errors.push(error),
      ...options
    })
    const closed = new AbortController()
    const closing = AbortSignal.any([closed.signal, this.#ended.signal])
    const ended = consumer.forEach((message, context) => {
      this.seen.push(`${message.value}/${message.attempt}`)
      return handler(message, context, closing)
    }, { concurrency })
    const close = async (options?: CloseOptions): Promise<void> => {
      await Promise.all([consumer.close(options), closed.abort()])
    }
    return { ended, close }
  }

  async saw (...calls: string[]): Promise<void> {
    await until(() => calls.every(call => this.seen.includes(call)), `the handler got ${calls}`)
  }

  /** A lock that a consumer leaves behind makes a test with an hour's locks hang. */
  async lockFor (ms: number): Promise<void> {
    await this.client.admin().alterGroup(this.name, { 'share.record.lock.duration.ms': String(ms) })
  }

  async deadLetters (): Promise<DeadLetter[]> {
    return await lettersSoFar(this.client, this.name, this.name)
  }
}

export const hourMs = 3_600_000

export const failing = (bad: string): ShareHandler => ({ value }) => {
  if (String(value) === bad) throw new Error(`no ${bad}`)
}
