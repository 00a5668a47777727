/** Chooses partitions for messages: as the message says, or those with the same key go to the same one, or in turn, or by chance. */
import { cryptoChance } from '../base/prng.ts'
import type { TopicInfo } from './cluster.ts'
import { keyPartition } from '../base/murmur2.ts'
import type { Partitioner } from './producer-options.ts'

type Partitions = Pick<TopicInfo, 'partitions'>

export class PartitionChoice {
  readonly #partitioner: Partitioner
  /** Messages without a key go to one partition of a topic in a turn of the event loop, and to the next in the next. */
  readonly #ofThisTurn = new Map<Partitions, number>()
  /** How far each topic's rotation has come. */
  readonly #counts = new WeakMap<Partitions, number>()

  constructor (partitioner: Partitioner = 'key') {
    this.#partitioner = partitioner
  }

  choose (topic: Partitions, key: Uint8Array | null): number {
    const { length } = topic.partitions
    if (this.#partitioner === 'random') return Math.floor(cryptoChance.next() * length)
    if (this.#partitioner === 'round-robin') return this.#rotate(topic) % length
    return key === null ? this.#ofThisTurn.get(topic) ?? this.#stick(topic) : keyPartition(key, length)
  }

  /** The rotation starts at random, or programs that send one message each would all use the same partition. */
  #rotate (topic: Partitions): number {
    const count = this.#counts.get(topic) ?? Math.floor(cryptoChance.next() * topic.partitions.length)
    this.#counts.set(topic, count + 1)
    return count
  }

  #stick (topic: Partitions): number {
    if (this.#ofThisTurn.size === 0) setImmediate(() => this.#ofThisTurn.clear())
    const count = this.#rotate(topic)
    let partition = topic.partitions[count % topic.partitions.length]!
    if (partition.leader < 0) {
      const led = topic.partitions.filter(({ leader }) => leader >= 0)
      partition = led[count % led.length] ?? partition
    }
    this.#ofThisTurn.set(topic, partition.index)
    return partition.index
  }
}
