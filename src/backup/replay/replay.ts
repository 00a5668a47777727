/** Produces the committed messages of one topic of a backup or an archive into a new topic of a running cluster. */
import type { Cluster } from '../../client/cluster/cluster.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { HeaderBlock } from '../../client/producer/header-block.ts'
import type { Compression } from '../../client/producer/producer-options.ts'
import { TopicWriter } from '../../client/producer/topic-writer.ts'
import { isTiered } from '../../config/tiering.ts'
import { readTopicSetting } from '../../config/topic-config.ts'
import { Codec, decompress } from '../../protocol/record/compression.ts'
import {
  baseOffsetOf,
  batchHeaderBytes,
  codecOf,
  isControl,
  isLogAppendTime,
  maxTimestampOf,
  nextOffsetOf,
  recordCountOf
} from '../../protocol/record/record-batch.ts'
import { readRecords, timestampOf } from '../../protocol/record/records.ts'
import type { Range } from '../../storage/objects/batches.ts'
import { outcomesFrom, spansOf } from '../history.ts'
import { HistoryReader, type HistorySources } from '../history-reader.ts'
import type { Loss } from '../losses.ts'
import type { Outcomes, PartitionCopy } from '../manifest.ts'
import { committedBatches } from './committed-batches.ts'

const unpackedBytesMax = 256 << 20
const compressions = Object.keys(Codec) as Compression[]

/** Retention may be what has deleted the originals, so it stays off after the replay. */
const noRetention = { 'retention.ms': '-1', 'retention.bytes': '-1' }
/** Until the replay ends, the topic accepts every message as it is: it neither delays, drops nor stamps any. */
const acceptingAll = {
  'cleanup.policy': 'delete',
  'ringmq.delay': 'false',
  'max.message.bytes': `${2 ** 31 - 1}`,
  'message.timestamp.type': 'CreateTime',
  'message.timestamp.after.max.ms': `${2n ** 63n - 1n}`,
  'message.timestamp.before.max.ms': `${2n ** 63n - 1n}`
}
/** A tiered topic gets these at once, because its history may not fit on the disks. */
const tiering = /^(remote\.storage\.enable|local\.retention\.|segment\.bytes)/
/** These settings name brokers or another topic's consumer group, or depend on the original's archive. */
const notCopied = /^remote\.|^ringmq\.retry\.|\.throttled\.replicas$/

/** A topic as a backup holds it. */
export interface StoredTopic {
  readonly partitionCount: number
  readonly replicas: number
  readonly config: Readonly<Record<string, string>>
  readonly copies: readonly PartitionCopy[]
  /** Says what becomes of a partition's transactions that lack their markers. */
  readonly outcomesOf: (copy: PartitionCopy) => Outcomes | undefined
  /** Without outcomes, reads from the coordinators which producers were committing. Few replays need their files. */
  readonly committing: () => Promise<readonly number[]>
}

export class TopicReplay {
  readonly #sources: HistorySources
  readonly #topic: StoredTopic
  readonly #cluster: Cluster
  readonly #target: string
  messages = 0
  /** The archived messages that could not be found. */
  readonly losses: Loss[] = []

  constructor (sources: HistorySources, topic: StoredTopic, cluster: Cluster, target: string) {
    this.#sources = sources
    this.#topic = topic
    this.#cluster = cluster
    this.#target = target
  }

  /** Creates the target, with the original's number of replicas if the cluster has enough brokers. */
  async create (warn: (text: string) => void): Promise<void> {
    const replicas = Math.min(this.#topic.replicas, (await this.#cluster.brokers()).length)
    const { config, partitionCount } = this.#topic
    const create = async (more: object): Promise<unknown> =>
      await this.#cluster.createTopic(
        this.#target,
        partitionCount,
        replicas,
        asSettings({ ...noRetention, ...acceptingAll, ...more })
      )
    const tiered = Object.entries(config).filter(([name]) => isTiered(config) && tiering.test(name))
    await create(Object.fromEntries(tiered)).catch(async (error: unknown) => {
      if (tiered.length === 0 || !(error instanceof BrokerError) || error.code !== 'INVALID_CONFIG') throw error
      warn(`${this.#target} is not tiered like its original: ${error.message}`)
      await create({})
    })
  }

  /** @param onProgress  receives the number of offsets that have been passed in all partitions */
  async produce (onProgress: (offsets: number) => void): Promise<void> {
    let passed = 0
    for (const copy of this.#topic.copies) {
      const start = startOf(copy)
      await this.#producePartition(copy, start, offset => onProgress(passed + offset - start))
      passed += copy.end - start
    }
  }

  /** Gives the target the original's settings, except for retention. */
  async configure (): Promise<void> {
    // The cluster's default policy could compact messages that the original has kept.
    const defaults = Object.keys(acceptingAll).filter(name => name !== 'cleanup.policy').map(name => [name, null])
    const copied = Object.entries(this.#topic.config).filter(([name, value]) =>
      !notCopied.test(name) && readTopicSetting(name, value).problem === undefined
    )
    const settings = asSettings<string | null>({ ...Object.fromEntries([...defaults, ...copied]), ...noRetention })
    await this.#cluster.alterTopicSettings(this.#target, settings)
  }

  async *#batchesOf (copy: PartitionCopy): AsyncGenerator<Uint8Array> {
    const lost: Range[] = []
    const reader = new HistoryReader(this.#sources, copy)
    for await (const [part, span] of reader.read()) {
      const isWanted = (batch: Uint8Array): boolean =>
        !isControl(batch, 0) && nextOffsetOf(batch, 0) > span.start && nextOffsetOf(batch, 0) <= span.end
      if (part.batches === undefined) lost.push(part)
      else yield* outcomesFrom(part, part.start).kept.filter(isWanted)
    }
    this.losses.push(...reader.lossesOf(lost))
    yield* committedBatches(this.#sources.store, copy, this.#topic.outcomesOf(copy), this.#topic.committing)
  }

  async #producePartition (copy: PartitionCopy, start: number, onOffset: (offset: number) => void): Promise<void> {
    let writer: TopicWriter | undefined
    let codec: number = Codec.none
    for await (const batch of this.#batchesOf(copy)) {
      // The first codec that the partition uses serves for the rest of it, because each change needs a new writer.
      if (writer === undefined || (codec === Codec.none && codecOf(batch, 0) !== Codec.none)) {
        await writer?.flush()
        codec = codecOf(batch, 0)
        const [topic, compression] = [this.#target, compressions[codec]!]
        writer = await TopicWriter.open(this.#cluster, { topic, partition: copy.partition, acks: -1, compression })
      }
      await this.#produceBatch(batch, start, writer)
      onOffset(Math.max(start, baseOffsetOf(batch, 0)))
    }
    await writer?.flush()
  }

  async #produceBatch (batch: Uint8Array, logStart: number, writer: TopicWriter): Promise<void> {
    const block = new HeaderBlock()
    const payload = decompress(codecOf(batch, 0), batch.subarray(batchHeaderBytes), unpackedBytesMax)
    for (const record of readRecords(payload, recordCountOf(batch, 0))) {
      const { offsetDelta, key, value, headers } = record
      if (baseOffsetOf(batch, 0) + offsetDelta < logStart) continue
      // An imported time may lie outside the range that a producer can send.
      const timestamp = isLogAppendTime(batch, 0)
        ? maxTimestampOf(batch, 0)
        : Math.max(-1, Math.min(timestampOf(batch, 0, record), Number.MAX_SAFE_INTEGER))
      block.clear()
      for (const header of headers) block.add(header.key, header.value)
      while (!writer.offer(key, value, timestamp, block)) await writer.waitForCapacity()
      this.messages++
    }
  }
}

export const startOf = (copy: PartitionCopy): number => spansOf(copy)[0]?.start ?? copy.logStart

function asSettings<Value> (config: Readonly<Record<string, Value>>): Array<{ name: string, value: Value }> {
  return Object.entries(config).map(([name, value]) => ({ name, value }))
}
