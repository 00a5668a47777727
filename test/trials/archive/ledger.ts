/** Sends numbered messages to one partition, and checks that a reader gets each acknowledged one once and unchanged. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Producer, RingMQ } from '../../../src/client/index.ts'
import { numbers } from '../../storage/tiering/kit.ts'

const readMsMax = 20 * 60_000

export class Ledger {
  lastOffset = -1
  readonly #client: RingMQ
  readonly #producer: Producer
  readonly #topic: string
  readonly #valueBytes: number
  /** The offset of each acknowledged message, by its number. */
  readonly #offsets = new Map<number, number>()
  #count = 0

  constructor (client: RingMQ, topic: string, valueBytes: number) {
    this.#client = client
    this.#producer = client.producer()
    this.#topic = topic
    this.#valueBytes = valueBytes
  }

  /** A message whose send fails may be stored or not. */
  async send (count: number): Promise<void> {
    await Promise.allSettled(
      numbers(count, (this.#count += count) - count).map(async number => {
        const { offset } = await this.#producer.send({
          topic: this.#topic,
          key: `${number}`,
          value: this.#valueOf(number)
        })
        this.#offsets.set(number, offset)
        this.lastOffset = Math.max(this.lastOffset, offset)
      })
    )
  }

  /** Sends up to a hundred messages a second, until the returned function is called. */
  keepSending (): () => Promise<void> {
    const stopped = new AbortController()
    const sending = (async () => {
      while (!stopped.signal.aborted) await Promise.all([this.send(20), sleep(200)])
    })()
    return async () => {
      stopped.abort()
      await sending
    }
  }

  async verify (): Promise<void> {
    const read = new Map<number, number>()
    const reader = this.#client.reader({ topic: this.#topic })
    const late = setTimeout(() => reader.close(), readMsMax).unref()
    for await (const { key, value, offset } of reader) {
      const number = Number(String(key))
      assert(!read.has(number) && this.#valueOf(number).equals(value!), `message ${number} is doubled or changed`)
      read.set(number, offset)
      if (offset >= this.lastOffset) break
    }
    clearTimeout(late)
    for (const [number, offset] of this.#offsets) assert.equal(read.get(number), offset, `message ${number} is lost`)
    console.log(`all ${this.#offsets.size} acknowledged messages of ${this.#count} were read at their offsets`)
  }

  #valueOf (number: number): Buffer {
    return Buffer.alloc(this.#valueBytes, `${number} `)
  }
}
