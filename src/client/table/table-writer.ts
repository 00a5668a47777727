/**
 * Writes a table's keys, and waits until the table has read them back.
 *
 * A key is written to the partition that already holds it. Its hash may select another one, if partitions were added or
 * another client placed the key with a different hash. But if the key moved, compaction would never remove its value
 * from the old partition.
 */
import { keyPartition } from '../../base/encoding/murmur2.ts'
import { RingMQError } from '../errors/error.ts'
import type { Producer } from '../producer/producer.ts'
import type { Bytes } from '../arguments.ts'
import { packed } from './table-entries.ts'
import type { TableFollower } from './table-follower.ts'

export class TableWriter {
  readonly #topic: string
  readonly #producer: Producer
  /** The latest write in flight for each key. The key's next write uses the same partition, to keep their order. */
  readonly #inFlight = new Map<string, { readonly partition: number }>()

  constructor (topic: string, producer: Producer) {
    this.#topic = topic
    this.#producer = producer
  }

  /** @param value  null deletes the key, in every partition that holds it */
  async write (follower: TableFollower, key: Uint8Array, value: Bytes | null): Promise<void> {
    const { entries, positions } = follower.replay
    const name = packed(key)
    const holders = entries.allOf(name).map(({ partition }) => partition)
    const write = {
      partition: this.#inFlight.get(name)?.partition ?? holders[0] ?? keyPartition(key, positions.length)
    }
    const partitions = new Set([write.partition, ...value === null ? holders : []])
    this.#inFlight.set(name, write)
    try {
      await Promise.all(Array.from(partitions, async partition => await this.#send(follower, partition, key, value)))
    } finally {
      if (this.#inFlight.get(name) === write) this.#inFlight.delete(name)
    }
  }

  async #send (follower: TableFollower, partition: number, key: Uint8Array, value: Bytes | null): Promise<void> {
    const position = follower.replay.positions[partition] ?? 0
    const { offset } = await this.#producer.send({ topic: this.#topic, partition, key, value })
    try {
      // A new message below the table's read position means that the topic was recreated without the table noticing.
      if (offset < position) await follower.catchUp()
      else await follower.until(({ positions }) => (positions[partition] ?? 0) > offset)
    } catch (cause) {
      const message = `the write is stored, but the table does not show it: ${(cause as Error).message}`
      throw new RingMQError('NOT_APPLIED', message, { canRetry: cause instanceof RingMQError && cause.canRetry, cause })
    }
  }
}
