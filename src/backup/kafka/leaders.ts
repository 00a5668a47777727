/**
 * Asks the leaders of Kafka's partitions. Each call is about one partition and fails only for that one, but calls that
 * begin together share a request. They belong within `KafkaIo.retrying`.
 *
 * Partitions that are copied together share only their first fetch. One that has more than {@link sharedBytesMax}
 * continues alone, because Kafka exceeds a size limit, and in most versions reads tiered storage, only for the first
 * partition of a request.
 */
import { systemClock } from '../../base/clock.ts'
import { byTopic } from '../../client/cluster/by-topic.ts'
import { type Isolation, isolationLevels } from '../../client/cluster/isolation.ts'
import { SharedLookups } from '../../client/cluster/shared-lookups.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { ErrorCode, errorName } from '../../protocol/domain/error-code.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import { fetch } from '../../protocol/apis/fetch.ts'
import { listOffsets } from '../../protocol/apis/list-offsets.ts'
import type { metadata } from '../../protocol/apis/metadata.ts'
import { offsetForLeaderEpoch } from '../../protocol/apis/offset-for-leader-epoch.ts'
import { ResponseBuffers } from '../copy/response-buffers.ts'
import { copyTuning } from '../copy/tuning.ts'
import type { PartitionName } from '../manifest.ts'
import { TopicDeleted } from '../source.ts'
import { checkCode, type KafkaIo, type RequestOptions } from './kafka-io.ts'
import { checkRight, lacksLeader } from './state/requests.ts'

const itemsAtOnce = 1000
/** What one partition may contribute to a shared fetch. */
const sharedBytesMax = 64 * 1024
/** Kafka responds at once if it has the batches on its disk, but needs time for those in tiered storage. */
const remoteWaitMs = 10_000
const committed = isolationLevels['read-committed']
const timestamps = { start: -2, end: -1, highWatermark: -1, logEnd: -1, newest: -3 }
/** Kafka reports the end of its log only to a request that does not come from a consumer. */
const replicaIds = { consumer: -1, debugging: -2 }

/** A partition with its leader. Every request names the epoch, so no other leader's log can respond to it. */
export interface Led extends PartitionName {
  readonly leaderId: number
  readonly leaderEpoch: number
}

type EntryOf<Api extends typeof fetch | typeof listOffsets | typeof offsetForLeaderEpoch> = ResponseToRead<
  Api
>['topics'][number]['partitions'][number]
export type Fetched = EntryOf<typeof fetch>
type Position = Led & { readonly offset: number }

export const describePartition = ({ topic, partition }: Omit<PartitionName, 'topicId'>): string =>
  `partition ${partition} of ${topic}`

export class Leaders {
  readonly io: KafkaIo
  readonly buffers = new ResponseBuffers()
  readonly #topics = new SharedLookups<string, ResponseToRead<typeof metadata>['topics'][number]>(itemsAtOnce, String)
  readonly #offsets = new SharedLookups<Led, EntryOf<typeof listOffsets>>(itemsAtOnce, keyOf)
  readonly #epochs = new SharedLookups<Led & { epoch: number }, EntryOf<typeof offsetForLeaderEpoch>>(
    itemsAtOnce,
    keyOf
  )
  readonly #fetches = new SharedLookups<Position, Fetched>(copyTuning.partitionsMax, keyOf)
  #fetchCount = 0
  #servedAtMs = -Infinity

  constructor (io: KafkaIo) {
    this.io = io
  }

  /** Finds the leader after a failure. Kafka tells a deleted topic from a forbidden one only when asked by name. */
  async locate (name: PartitionName): Promise<Led> {
    this.io.cluster.distrustLeaders(name.topic)
    const [found] = await this.#topics.ask(
      '',
      [name.topic],
      async names => (await this.io.metadata(names)).topics.map(topic => [topic.name!, topic])
    )
    const isAbsent = found?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (isAbsent || checked(name, found).topicId !== name.topicId) throw new TopicDeleted()
    const entry = found!.partitions.find(({ index }) => index === name.partition)
    if (entry?.errorCode === ErrorCode.LEADER_NOT_AVAILABLE) {
      throw new BrokerError(
        entry.errorCode,
        `it ${lacksLeader(entry)}, or leave the topic out with --exclude ${name.topic}`
      )
    }
    const { leaderId, leaderEpoch } = checked(name, entry)
    return { ...name, leaderId, leaderEpoch }
  }

  /** The `end` is the last stable offset. The `logEnd` includes the messages that are not replicated yet. */
  async offsetOf (led: Led, bound: Exclude<keyof typeof timestamps, 'newest'>): Promise<number> {
    const { offset } = await this.#listOffset(led, bound)
    if (offset < 0) throw new BrokerError(ErrorCode.OFFSET_NOT_AVAILABLE)
    return offset
  }

  /** Returns the offset of the message with the highest timestamp, or -1 if there is none. */
  async newestOf (led: Led): Promise<number> {
    const { offset, timestamp } = await this.#listOffset(led, 'newest')
    return timestamp < 0 ? -1 : offset
  }

  /** Returns the newest epoch of the log that is at most `epoch`, and where the next one begins. */
  async endOfEpoch (led: Led, epoch: number): Promise<EntryOf<typeof offsetForLeaderEpoch>> {
    const [entry] = await this.#epochs.ask(String(led.leaderId), [{ ...led, epoch }], async all => {
      const topics = byTopic(all, one => ({ ...fenced(one), leaderEpoch: one.epoch }))
      return entriesOf((await this.io.request(led.leaderId, offsetForLeaderEpoch, { replicaId: -1, topics })).topics)
    })
    return checked(led, entry)
  }

  /** Fetches a little, beside other partitions. Kafka may leave out a batch that is large or in tiered storage. */
  async fetchShared (position: Position): Promise<Fetched> {
    const [entry] = await this.#fetches.ask(
      String(position.leaderId),
      [position],
      async all =>
        await this.#fetch(all, sharedBytesMax, { maxWaitMs: 0, isolationLevel: committed }, { name: 'shared' })
    )
    return checked(position, entry)
  }

  /** Fetches at least one batch, whatever its size. The caller should give the batches back to `buffers`. */
  async fetchAlone (position: Position, bytesMax: number, isolation: Isolation): Promise<Fetched> {
    // Kafka's send buffer of 100 KiB limits each connection on a distant network.
    const lane = { name: String(this.#fetchCount++ % copyTuning.chunksMax), memory: this.buffers.memory }
    const limits = { maxWaitMs: Math.min(remoteWaitMs, this.io.waitMs), isolationLevel: isolationLevels[isolation] }
    const [entry] = await this.#fetch([position], bytesMax, limits, lane)
    return checked(position, entry?.[1])
  }

  async #listOffset (led: Led, bound: keyof typeof timestamps): Promise<EntryOf<typeof listOffsets>> {
    const [entry] = await this.#offsets.ask(`${led.leaderId} ${bound}`, [led], async all => {
      const topics = byTopic(all, one => ({ ...fenced(one), timestamp: timestamps[bound] }))
      const isolationLevel = isolationLevels[bound === 'end' ? 'read-committed' : 'read-uncommitted']
      const replicaId = replicaIds[bound === 'logEnd' ? 'debugging' : 'consumer']
      const request = { replicaId, isolationLevel, timeoutMs: remoteWaitMs, topics }
      // From version 5 on, a new leader reports no end until it has caught up with its predecessor's.
      const versions = [bound === 'newest' ? 7 : 5, 11] as const
      return entriesOf((await this.io.request(led.leaderId, listOffsets, request, { versions })).topics)
    })
    return checked(led, entry)
  }

  async #fetch (
    all: readonly Position[],
    partitionMaxBytes: number,
    limits: { readonly maxWaitMs: number, readonly isolationLevel: number },
    lane: NonNullable<RequestOptions['lane']>
  ): Promise<Array<[string, Fetched]>> {
    const names = new Map<string, string>(all.map(({ topicId, topic }) => [topicId, topic]))
    const topics = Array.from(Map.groupBy(all, ({ topicId }) => topicId), ([topicId, own]) => ({
      topicId,
      partitions: own.map(one => ({ ...fenced(one), fetchOffset: one.offset, partitionMaxBytes }))
    }))
    const request = { ...limits, minBytes: 1, topics }
    // Under a quota, some fetches lose to others for a long time. That is no outage while any of them is served.
    do {
      const response = await this.io.request(all[0]!.leaderId, fetch, request, { versions: [13, 18], lane })
      checkCode(response.errorCode, `read ${describePartition(all[0]!)}`)
      if (response.topics.length === 0 && response.throttleTimeMs > 0) continue
      this.#servedAtMs = systemClock.monotonicMs()
      return entriesOf(response.topics.map(({ topicId, partitions }) => ({ name: names.get(topicId)!, partitions })))
    } while (systemClock.monotonicMs() - this.#servedAtMs < this.io.waitMs)
    throw new BrokerError(
      ErrorCode.THROTTLING_QUOTA_EXCEEDED,
      'Kafka throttles this login; raise its consumer_byte_rate'
    )
  }
}

const keyOf = ({ topic, partition }: Omit<PartitionName, 'topicId'>): string => `${topic} ${partition}`
const fenced = ({ partition, leaderEpoch }: Led) => ({ index: partition, currentLeaderEpoch: leaderEpoch })

function entriesOf<Entry extends { readonly index: number }> (
  topics: ReadonlyArray<{ readonly name: string, readonly partitions: readonly Entry[] }>
): Array<[string, Entry]> {
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.map((entry): [string, Entry] => [keyOf({ topic, partition: entry.index }), entry])
  )
}

function checked<Entry extends { readonly errorCode: number }> (name: PartitionName, entry: Entry | undefined): Entry {
  const errorCode = entry?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  // Retention has overtaken the read, or tiered storage has failed or is busy. The next attempt takes new bounds.
  if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE || errorCode === ErrorCode.UNKNOWN_SERVER_ERROR) {
    throw new BrokerError(errorCode, errorName(errorCode), true)
  }
  checkRight(errorCode, `read ${describePartition(name)}`, 'Read on every topic that is not excluded')
  return entry!
}
