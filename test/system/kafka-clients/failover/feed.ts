/**
 * Writes to each partition of a topic without a pause, whatever happens to the brokers, and remembers what was
 * acknowledged.
 */
import { produce } from '../../../../src/protocol/apis/produce.ts'
import { batchOf } from '../../../broker/requests.ts'
import { type ClusterClient, sleep } from '../../../support/cluster-client.ts'

const batchRecords = 3
const paceMs = 100
/** To each partition, after something has happened. */
const batchesMore = 5
const withinMs = 240_000

export class Feed {
  readonly #acknowledged = new Set<string>()
  /** Acknowledged batches, by partition. */
  readonly #sent: number[]
  readonly #client: ClusterClient
  readonly #topic: string
  readonly #done: Promise<unknown>
  #stopping = false

  constructor (client: ClusterClient, topic: string, partitions: number) {
    this.#client = client
    this.#topic = topic
    this.#sent = Array<number>(partitions).fill(0)
    this.#done = Promise.all(Array.from({ length: partitions }, async (_, partition) => await this.#write(partition)))
  }

  /**
   * Waits until each partition has taken more. @returns all that was acknowledged, as `partition-offset`; @throws when
   * one does not
   */
  async goesOn (): Promise<ReadonlySet<string>> {
    const before = [...this.#sent]
    const deadline = performance.now() + withinMs
    while (this.#sent.some((count, partition) => count < before[partition]! + batchesMore)) {
      if (performance.now() > deadline) throw new Error(`not within ${withinMs} ms: each partition takes records`)
      await sleep(paceMs)
    }
    return new Set(this.#acknowledged)
  }

  async stop (): Promise<void> {
    this.#stopping = true
    await this.#done
  }

  async #write (partition: number): Promise<void> {
    while (!this.#stopping) {
      const offset = await this.#send(partition)
      if (offset !== undefined) {
        for (let i = 0; i < batchRecords; i++) this.#acknowledged.add(`${partition}-${offset + i}`)
        this.#sent[partition]!++
      }
      await sleep(paceMs)
    }
  }

  /** @returns the offset of the first record; undefined: nobody knows whether they are stored */
  async #send (partition: number): Promise<number | undefined> {
    const address = await this.#client.leaderOf(this.#topic, partition)
    if (address === undefined) return undefined
    const records = batchOf(Array.from({ length: batchRecords }, () => 'a record'), { timestamp: Date.now() })
    try {
      const { topics } = await this.#client.call(address, produce, 9, {
        acks: -1,
        timeoutMs: 5000,
        topics: [{ name: this.#topic, partitions: [{ index: partition, records }] }]
      })
      const { errorCode, baseOffset } = topics[0]!.partitions[0]!
      if (errorCode === 0) return baseOffset
    } catch { /* the broker is gone, or says nothing */ }
    this.#client.forget(this.#topic, partition, address)
    return undefined
  }
}
