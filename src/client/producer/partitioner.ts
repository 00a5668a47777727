/** Chooses partitions for messages: as the message says, or those with the same key go to the same one, or in turn, or by chance. */
import { cryptoRandom } from '../../base/prng.ts'
import type { TopicInfo } from '../cluster/cluster.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import type { Partitioner } from './producer-options.ts'

type Partitions = Pick<TopicInfo, 'partitions'>

/** A topic's rotation over its partitions. */
interface Rotation {
  readonly topic: Partitions
  count: number
  /** Where messages without a key go in the turn `turn` of the event loop. */
  partition: number
  turn: number
}

export class PartitionChoice {
  readonly #partitioner: Partitioner
  /** Messages without a key go to one partition in a turn of the event loop, and to the next one in the next. */
  #turn = 0
  #turnEnds = false
  /** Each topic has its own: with a shared one, a program that alternates between two would use half of each. */
  readonly #rotations = new WeakMap<Partitions, Rotation>()
  /** Most messages go to the topic of the message before, and need no lookup. */
  #last: Rotation | undefined

  constructor (partitioner: Partitioner = 'key') {
    this.#partitioner = partitioner
  }

  choose (topic: Partitions, key: Uint8Array | null): number {
    const { length } = topic.partitions
    if (this.#partitioner === 'random') return Math.floor(cryptoRandom.next() * length)
    if (this.#partitioner === 'round-robin') return this.#rotationOf(topic).count++ % length
    if (key !== null) return keyPartition(key, length)
    const rotation = this.#rotationOf(topic)
    if (rotation.turn !== this.#turn) this.#advance(rotation)
    return rotation.partition
  }

  /** A rotation starts at random, or programs that send one message each would all use the same partition. */
  #rotationOf (topic: Partitions): Rotation {
    if (this.#last?.topic === topic) return this.#last
    let rotation = this.#rotations.get(topic)
    if (rotation === undefined) {
      rotation = { topic, count: Math.floor(cryptoRandom.next() * topic.partitions.length), partition: 0, turn: -1 }
      this.#rotations.set(topic, rotation)
    }
    this.#last = rotation
    return rotation
  }

  #advance (rotation: Rotation): void {
    const { partitions } = rotation.topic
    if (!this.#turnEnds) {
      this.#turnEnds = true
      setImmediate(() => {
        this.#turnEnds = false
        this.#turn++
      })
    }
    const count = rotation.count++
    const next = partitions[count % partitions.length]!
    const led = next.leader >= 0 ? undefined : partitions.filter(({ leader }) => leader >= 0)
    rotation.partition = (led?.[count % led.length] ?? next).index
    rotation.turn = this.#turn
  }
}
