/** Writes single records to a topic of its own at a steady rate, and notes how long each acknowledgement takes. */
import { setTimeout as sleep } from 'node:timers/promises'
import { percentiles, type Percentiles } from '../harness.ts'
import { Client } from '../../test/support/wire/client.ts'
import { produceRequest, recordBatch } from '../../test/support/wire/wire.ts'
import { append } from './keyed-topic.ts'

const intervalMs = 10

export class Probe {
  readonly #samples: Array<{ readonly atMs: number, readonly tookMs: number }> = []
  readonly #done: Promise<void>
  #isStopped = false

  private constructor (client: Client, frame: Uint8Array) {
    this.#done = this.#run(client, frame)
  }

  /** @param warmups  the number of writes that come first, without pauses */
  static async start (port: number, topic: string, settings: Record<string, string>, warmups: number): Promise<Probe> {
    const client = await Client.connect(port)
    await client.createTopic(topic, 1, settings)
    const batch = recordBatch({ count: 1, valueBytes: 1024, timestamp: Date.now(), random: () => 1 })
    const frame = produceRequest(topic, [{ partition: 0, batch }])
    for (let i = 0; i < warmups; i++) await append(client, frame)
    return new Probe(client, frame)
  }

  /** Returns the latencies of the writes that were due between two values of `performance.now()`. */
  between (fromMs: number, toMs: number): Percentiles {
    const samples = this.#samples.filter(({ atMs }) => atMs >= fromMs && atMs < toMs)
    return percentiles(Float64Array.from(samples, ({ tookMs }) => tookMs))
  }

  async stop (): Promise<void> {
    this.#isStopped = true
    await this.#done
  }

  async #run (client: Client, frame: Uint8Array): Promise<void> {
    while (!this.#isStopped) {
      const sentMs = performance.now()
      await append(client, frame)
      const nowMs = performance.now()
      // A stall also delays the writes that were due meanwhile. Without them it would count as one slow write.
      let atMs = sentMs
      for (; atMs < nowMs; atMs += intervalMs) this.#samples.push({ atMs, tookMs: nowMs - atMs })
      await sleep(atMs - nowMs)
    }
    client.close()
  }
}
