/** Reads a topic of numbered messages, as clients do, through whatever happens to its brokers. */
import { parseAddress } from '../../../../src/base/address.ts'
import { Cluster } from '../../../../src/client/cluster/cluster.ts'
import { messagesIn, readBatches, type ReadPosition } from '../../../../src/client/reader/topic-reader.ts'
import type { Read } from './history.ts'

const timeoutMs = 60_000
const responseTimeoutMs = 5000

export class Reader implements AsyncDisposable {
  readonly reads: Read[] = []
  readonly #cluster: Cluster
  readonly #topic: string
  readonly #stop = new AbortController()
  #following: Promise<void> = Promise.resolve()
  #failure: Error | undefined

  private constructor (addresses: readonly string[], topic: string) {
    this.#cluster = new Cluster({
      brokers: addresses.map(address => parseAddress(address)!),
      timeoutMs,
      responseTimeoutMs
    })
    this.#topic = topic
  }

  /** Reads all that is in a topic now. */
  static async readAll (addresses: readonly string[], topic: string): Promise<readonly Read[]> {
    await using reader = new Reader(addresses, topic)
    const { offsets } = await reader.#cluster.topicWithOffsets(
      topic,
      ({ partitions }) => partitions.map(({ index }) => index)
    )
    await reader.#read([...offsets].map(([partition, { start, end }]) => ({ partition, offset: start, end })))
    return reader.reads
  }

  /** Reads a topic from its start on, until it is closed. */
  static follow (addresses: readonly string[], topic: string, partitions: number): Reader {
    const reader = new Reader(addresses, topic)
    reader.#following = reader.#read(
      Array.from({ length: partitions }, (_, partition) => ({ partition, offset: 0, end: Infinity }))
    )
    reader.#following.catch((error: Error) => {
      reader.#failure = error
    })
    return reader
  }

  /** Whether it has so many messages. @throws when it could not go on */
  isAt (count: number): boolean {
    if (this.#failure !== undefined) throw this.#failure
    return this.reads.length >= count
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    this.#stop.abort()
    await this.#following.catch(() => {})
    this.#cluster.close()
  }

  async #read (positions: readonly ReadPosition[]): Promise<void> {
    for await (const batches of readBatches(this.#cluster, this.#topic, positions, this.#stop.signal)) {
      const atMs = Date.now()
      for (const { offset, timestamp: timestampMs, value } of messagesIn(batches)) {
        this.reads.push({
          number: Number.parseInt(Buffer.from(value!).toString('latin1')),
          partition: batches.partition,
          offset,
          timestampMs,
          atMs
        })
      }
    }
  }
}
