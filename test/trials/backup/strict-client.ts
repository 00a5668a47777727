/** A kafkajs client that never retries, so it reports every error that other clients would hide. */
import { type Rig, waitMsMax } from '../../system/stream-processors/rig.ts'
import kafkajs from '../../support/kafkajs.ts'
import { Loop } from './load.ts'

const topic = 'strict'

export class StrictClient {
  /** The duration of each step's transaction. */
  readonly transactionsMs: number[] = []
  readonly loop: Loop
  readonly #kafka: kafkajs.Kafka
  #producers: readonly [plain: kafkajs.Producer, transactional: kafkajs.Producer] | undefined

  constructor ({ cluster, security }: Rig) {
    const { ca, adminPassword } = security!.folder
    this.#kafka = new kafkajs.Kafka({
      brokers: cluster.addresses,
      ssl: { ca },
      sasl: { mechanism: 'scram-sha-256', username: 'admin', password: adminPassword },
      retry: { retries: 0 },
      connectionTimeout: waitMsMax,
      authenticationTimeout: waitMsMax,
      logLevel: kafkajs.logLevel.NOTHING
    })
    this.loop = new Loop('kafkajs', 30, async step => {
      await this.#step(step).catch(async (error: unknown) => {
        await this.#disconnect()
        throw error
      })
    })
  }

  async #step (step: number): Promise<void> {
    if (this.#producers === undefined) {
      const options = { retry: { retries: 0 }, createPartitioner: kafkajs.Partitioners.DefaultPartitioner }
      this.#producers = [this.#kafka.producer(options), this.#kafka.producer({ ...options, transactionalId: topic })]
      for (const producer of this.#producers) await producer.connect()
    }
    const [plain, transactional] = this.#producers
    const record = { topic, messages: [{ value: String(step) }] }
    await plain.send(record)
    const startMs = performance.now()
    const transaction = await transactional.transaction()
    await transaction.send(record)
    const partitions = [{ partition: 0, offset: String(step) }]
    await transaction.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions }] })
    await transaction.commit()
    this.transactionsMs[step] = performance.now() - startMs
  }

  async #disconnect (): Promise<void> {
    for (const producer of this.#producers ?? []) await producer.disconnect()
    this.#producers = undefined
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.loop.stop()
    await this.#disconnect()
  }
}
