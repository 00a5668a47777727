/** Chooses a partition for a message that does not name one: by key hash, in turn, at random or by a function. */
import { cryptoRandom } from '../../base/prng.ts'
import type { TopicInfo } from '../cluster/cluster.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { isPromise } from '../../base/host/realms.ts'
import type { RawMessage } from '../arguments.ts'
import { RingMQError, shown } from '../errors/error.ts'
import { errorText } from '../errors/error-text.ts'
import { namedPartition } from './message-to-send.ts'
import type { AnyPartitioner, PartitionFunction } from './producer-options.ts'
import { partitionText } from './serializers.ts'

type Partitions = Pick<TopicInfo, 'partitions'>

/** The round-robin state for choosing among one topic's partitions. */
interface Rotation {
  readonly topic: Partitions
  count: number
  /** The partition for messages without a key during the event loop turn `turn`. */
  partition: number
  turn: number
}

export class PartitionChoice {
  readonly #partitioner: AnyPartitioner
  /** Counts event loop turns. Messages without a key stick to one partition per turn, and then move to the next. */
  #turn = 0
  #turnEnds = false
  /**
   * Each topic has its own rotation. With a shared one, a program that alternates between two topics would use only
   * half of the partitions of each.
   */
  readonly #rotations = new WeakMap<Partitions, Rotation>()
  /** The last rotation used. Most messages go to the same topic as the previous one, and so need no lookup. */
  #last: Rotation | undefined

  constructor (partitioner: AnyPartitioner = 'key') {
    this.#partitioner = partitioner
  }

  /**
   * Returns the partition that the message names or the program's function chooses, and otherwise undefined.
   * @throws RingMQError  INVALID_ARGUMENT if that function fails
   */
  chosenByProgram (topic: Partitions, message: RawMessage): number | undefined {
    const partitioner = this.#partitioner
    return namedPartition(message, partitioner) ??
      (typeof partitioner === 'function' ? callPartitioner(partitioner, message, topic.partitions.length) : undefined)
  }

  /** Chooses for a message for which the program has not. */
  choose (topic: Partitions, key: Uint8Array | null): number {
    const { length } = topic.partitions
    if (this.#partitioner === 'random') return Math.floor(cryptoRandom.next() * length)
    if (this.#partitioner === 'round-robin') return this.#rotationOf(topic).count++ % length
    if (key !== null) return keyPartition(key, length)
    const rotation = this.#rotationOf(topic)
    if (rotation.turn !== this.#turn) this.#advance(rotation)
    return rotation.partition
  }

  /**
   * Returns a topic's round-robin state. It starts at a random partition, so that programs that send only one message
   * each do not all use the same partition.
   */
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
      realTimers.setImmediate(() => {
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

const causeBytesMax = 1000

function callPartitioner (partitioner: PartitionFunction, message: RawMessage, partitionCount: number): number {
  const { topic, value, headers = {} } = message
  const key = (message as { [partitionText]?: string })[partitionText] ?? message.key ?? null
  let partition: number
  try {
    const bytes = key === null || Buffer.isBuffer(key) ? key : Buffer.from(key)
    partition = partitioner({ topic, partitionCount, key: bytes, value, headers })
  } catch (cause) {
    const text = `the partitioner has failed for topic ${topic}: ${errorText(cause, causeBytesMax)}`
    throw new RingMQError('INVALID_ARGUMENT', text, { cause })
  }
  if (Number.isInteger(partition) && partition >= 0 && partition < partitionCount) return partition
  if (isPromise(partition)) partition.catch(() => {}) // a rejection would otherwise end the process
  throw new RingMQError(
    'INVALID_ARGUMENT',
    `the partitioner returned ${shown(partition)} for topic ${topic}; allowed: a number from 0 to ${partitionCount - 1}`
  )
}
