/**
 * A Kafka on a real socket whose logs a test writes by hand, for what a real one cannot be made to do at a chosen
 * moment. It offers the versions of Kafka 3.1, has no groups or authorizer, and serves only requests that read.
 */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import type { Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { RequestOf } from '../../../src/protocol/api.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { lengthBytes, readRequest, readRequestHeader, writeResponse } from '../../../src/protocol/frame.ts'
import { Reader } from '../../../src/protocol/reader.ts'
import { Writer } from '../../../src/protocol/writer.ts'
import { baseOffsetOf, nextOffsetOf, stamp } from '../../../src/protocol/record/record-batch.ts'
import { type BatchInput, buildBatch } from '../../../src/protocol/record/records.ts'
import { serve } from '../../client/kit.ts'

export const timestamp = Date.UTC(2026, 0, 1)

export class ScriptedLog {
  batches: Uint8Array[] = []
  start = 0
  end = 0
  /** The number of acknowledged messages beyond `end`, which is the high watermark. */
  unreplicated = 0
  replicaNodes = [0]
  isrNodes = [0]
  hasLeader = true
  /** Brokers 0 and 1 share the socket. */
  leaderId = 0
  epochs = [{ epoch: 0, start: 0 }]
  readonly aborted: Array<Record<'producerId' | 'firstOffset' | 'lastOffset', number>> = []
  /** The first offset of each producer's open transaction. */
  readonly open = new Map<number, number>()

  get epoch (): number {
    return this.epochs.at(-1)!.epoch
  }

  get stableEnd (): number {
    return Math.min(this.end, ...this.open.values())
  }

  append (batch: Uint8Array): this {
    stamp(batch, 0, this.end, this.epoch)
    this.batches.push(batch)
    this.end = nextOffsetOf(batch, 0)
    return this
  }

  /** Appends one batch of an idempotent producer, with a message for each word. */
  write (words: string, input: Partial<BatchInput> = {}): this {
    const records = words.split(' ').map(value => ({ key: value[0]!, value }))
    return this.append(buildBatch({ records, timestamp, producerId: 9, producerEpoch: 1, baseSequence: 5, ...input }))
  }

  transact (producerId: number, words: string): this {
    if (!this.open.has(producerId)) this.open.set(producerId, this.end)
    return this.write(words, { producerId, attributes: 0x10 })
  }

  /** The marker has a delete horizon, which moves its key. */
  finish (producerId: number, outcome: 'abort' | 'commit'): this {
    if (outcome === 'abort') {
      this.aborted.push({ producerId, firstOffset: this.open.get(producerId)!, lastOffset: this.end })
    }
    this.open.delete(producerId)
    const key = Uint8Array.of(0, 0, 0, Number(outcome === 'commit'))
    const records = [{ key, value: new Uint8Array(6), timestampDelta: -86_400_000 }]
    return this.write('', { records, producerId, attributes: 0x70 })
  }

  skip (offsets: number): this {
    this.end += offsets
    return this
  }

  /** Removes the batches with these base offsets. */
  compact (...offsets: number[]): this {
    this.batches = this.batches.filter(batch => !offsets.includes(baseOffsetOf(batch, 0)))
    return this
  }

  truncate (end: number): this {
    this.batches = this.batches.filter(batch => baseOffsetOf(batch, 0) < end)
    this.end = end
    return this
  }

  elect (): this {
    this.epochs = [...this.epochs.filter(({ start }) => start < this.end), { epoch: this.epoch + 2, start: this.end }]
    return this
  }
}

interface Topic {
  readonly topicId: string
  readonly logs: ScriptedLog[]
  readonly settings: Record<string, string>
  isHidden?: boolean
}

type Parts<Entry> = ReadonlyArray<
  { readonly name: string, readonly topicId?: string, readonly partitions: readonly Entry[] }
>

export class ScriptedKafka {
  readonly topics = new Map<string, Topic>()
  readonly versions: Partial<Record<string, number>> = {
    apiVersions: 3,
    metadata: 12,
    fetch: 13,
    listOffsets: 7,
    offsetForLeaderEpoch: 4,
    describeLogDirs: 2,
    describeConfigs: 4,
    describeAcls: 2,
    listGroups: 4,
    offsetFetch: 8
  }
  /** The names of the requests so far. */
  readonly requests: string[] = []
  /** Runs before each request, and may replace its response or end its connection. */
  intercept: (api: string, request: any) => object | 'end' | void = () => {}
  clusterId = 'scripted'
  port = 0

  static async start (t: Test): Promise<ScriptedKafka> {
    const kafka = new ScriptedKafka()
    const { port } = await serve(t, socket => {
      let bytes = Buffer.alloc(0)
      socket.setNoDelay().on('data', (chunk: Buffer) => {
        bytes = Buffer.concat([bytes, chunk])
        while (!socket.destroyed && bytes.length >= lengthBytes && bytes.length >= lengthBytes + bytes.readUInt32BE()) {
          const end = lengthBytes + bytes.readUInt32BE()
          const response = kafka.#serve(new Reader(bytes, lengthBytes, end))
          bytes = bytes.subarray(end)
          if (response === undefined) socket.destroy()
          else socket.write(response)
        }
      })
    })
    kafka.port = port
    return kafka
  }

  /** Creates or recreates a topic, and returns its first partition. */
  create (name: string, settings: Record<string, string> = {}, length = 1): ScriptedLog {
    const logs = Array.from({ length }, () => new ScriptedLog())
    this.topics.set(name, { topicId: randomBytes(16).toString('hex'), logs, settings })
    return logs[0]!
  }

  /** Runs `event` once, before the first fetch from this offset. */
  beforeFetch (offset: number, event: () => unknown): void {
    this.intercept = (api, request) => {
      if (api !== 'fetch' || request.topics[0].partitions[0].fetchOffset !== offset) return
      this.intercept = () => {}
      event()
    }
  }

  #serve (reader: Reader): Uint8Array | undefined {
    const { api, apiVersion, correlationId, codec } = readRequestHeader(reader)
    // Kafka closes the connection at RingMQ's own requests.
    if (api === undefined || api.key >= 1000) return undefined
    const [{ name }, request, writer] = [api, readRequest(reader, codec!), new Writer()]
    assert.ok(apiVersion <= (this.versions[name] ?? -1), `${name} ${apiVersion} was not offered`)
    this.requests.push(name)
    const response = this.intercept(name, request) ?? this.#handlers[name]!(request)
    if (response === 'end') return undefined
    writeResponse(writer, api, apiVersion, correlationId, response as any)
    return Buffer.concat(writer.finish())
  }

  readonly #handlers: Record<string, (request: any) => object> = {
    apiVersions: () => ({
      errorCode: 0,
      apiKeys: Object.values(apis).filter(({ name }) => name in this.versions)
        .map(({ name, key }) => ({ apiKey: key, minVersion: 0, maxVersion: this.versions[name] }))
    }),
    metadata: ({ topics, allowAutoTopicCreation }: RequestOf<typeof apis.metadata>) => {
      assert.equal(allowAutoTopicCreation, false)
      const visible = [...this.topics].filter(([, topic]) => topic.isHidden !== true).map(([name]) => ({ name }))
      const brokers = [0, 1].map(nodeId => ({ nodeId, host: '127.0.0.1', port: this.port }))
      return {
        clusterId: this.clusterId,
        brokers,
        topics: (topics ?? visible).map(({ name }) => this.#describe(name!))
      }
    },
    describeProducers: ({ topics }: RequestOf<typeof apis.describeProducers>) => ({
      topics: topics.map(({ name, partitionIndexes }) => ({
        name,
        partitions: partitionIndexes.map(index => ({
          index,
          errorCode: 0,
          activeProducers: [...this.topics.get(name)!.logs[index]!.open]
            .map(([producerId, currentTxnStartOffset]) => ({ producerId, producerEpoch: 1, currentTxnStartOffset }))
        }))
      }))
    }),
    listGroups: () => ({ errorCode: 0, groups: [] }),
    offsetFetch: ({ groups }: RequestOf<typeof apis.offsetFetch>) => ({
      groups: groups.map(({ groupId }) => ({ groupId, errorCode: ErrorCode.NOT_COORDINATOR, topics: [] }))
    }),
    describeAcls: () => ({ errorCode: ErrorCode.SECURITY_DISABLED, resources: [] }),
    describeConfigs: ({ resources }: RequestOf<typeof apis.describeConfigs>) => ({
      results: resources.map(resource => ({
        ...resource,
        errorCode: 0,
        configs: Object.entries(this.topics.get(resource.resourceName)?.settings ?? {})
          .map(([name, value]) => ({ name, value, configSource: 1, readOnly: false, isSensitive: false }))
      }))
    }),
    describeLogDirs: () => {
      const topics = Array.from(this.topics, ([name, { logs, settings }]) => ({
        name,
        partitions: logs.map(({ batches }, index) => ({
          index,
          offsetLag: 0,
          partitionSize: 'remote.storage.enable' in settings ? 1 : batches.reduce((sum, { length }) => sum + length, 0)
        }))
      }))
      return { results: [{ errorCode: 0, logDir: '/data', topics }] }
    },
    listOffsets: ({ topics, isolationLevel, replicaId }: RequestOf<typeof apis.listOffsets>) =>
      this.#each(topics, (log, entry) => {
        const last = log.batches.at(-1)
        if (entry.timestamp === -3) return last ? { timestamp, offset: baseOffsetOf(last, 0) } : { offset: log.start }
        if (entry.timestamp === -1 && replicaId !== -1) return { offset: log.end + log.unreplicated }
        return { offset: entry.timestamp === -2 ? log.start : isolationLevel === 1 ? log.stableEnd : log.end }
      }),
    offsetForLeaderEpoch: ({ topics }: RequestOf<typeof apis.offsetForLeaderEpoch>) =>
      this.#each(topics, ({ epochs }, { leaderEpoch }) => ({
        leaderEpoch: epochs.findLast(({ epoch }) => epoch <= leaderEpoch)?.epoch ?? leaderEpoch,
        endOffset: epochs.find(({ epoch }) => epoch > leaderEpoch)!.start
      })),
    fetch: ({ topics, isolationLevel }: RequestOf<typeof apis.fetch>) => {
      let isFirst = true
      return this.#each(topics, (log, { fetchOffset, partitionMaxBytes }) => {
        if (fetchOffset < log.start || fetchOffset > log.end) return { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }
        const hidden = (batch: Uint8Array): boolean =>
          isolationLevel === 1 && log.stableEnd < log.end && baseOffsetOf(batch, 0) >= log.stableEnd
        const batches = log.batches.filter(batch => nextOffsetOf(batch, 0) > fetchOffset && !hidden(batch))
        const ends = { highWatermark: log.end, lastStableOffset: log.stableEnd }
        // Only the first batch of a response may exceed the limit, and the last batch of a partition is cut short.
        if (batches.length === 0 || (!isFirst && batches[0]!.length > partitionMaxBytes)) return ends
        isFirst = false
        return {
          ...ends,
          records: Buffer.concat(batches).subarray(0, Math.max(partitionMaxBytes, batches[0]!.length)),
          abortedTransactions: isolationLevel === 1 ? log.aborted.filter(one => one.lastOffset >= fetchOffset) : null
        }
      })
    }
  }

  #describe (name: string): object {
    const topic = this.topics.get(name)
    if (topic === undefined) return { name, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }
    if (topic.isHidden === true) return { name, errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, partitions: [] }
    const partitions = topic.logs.map(({ hasLeader, leaderId, epoch, replicaNodes, isrNodes }, index) => ({
      index,
      errorCode: hasLeader ? 0 : ErrorCode.LEADER_NOT_AVAILABLE,
      leaderId: hasLeader ? leaderId : -1,
      leaderEpoch: epoch,
      replicaNodes,
      isrNodes
    }))
    return { name, errorCode: 0, topicId: topic.topicId, partitions, isInternal: name === '__share_group_state' }
  }

  #each<Entry extends { readonly index: number, readonly currentLeaderEpoch: number }> (
    topics: Parts<Entry>,
    respond: (log: ScriptedLog, entry: Entry) => object
  ): object {
    const fieldsOf = (topic: Topic | undefined, entry: Entry): object => {
      const log = topic?.logs[entry.index]
      if (log === undefined) return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
      if (!log.hasLeader) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
      return entry.currentLeaderEpoch === log.epoch ? respond(log, entry) : { errorCode: ErrorCode.FENCED_LEADER_EPOCH }
    }
    return {
      topics: topics.map(({ name, topicId, partitions }) => {
        const topic = this.topics.get(name) ?? this.topics.values().find(one => one.topicId === topicId)
        const entries = partitions.map(entry => ({
          index: entry.index,
          errorCode: 0,
          highWatermark: -1,
          ...fieldsOf(topic, entry)
        }))
        return { name, topicId, partitions: entries }
      })
    }
  }
}
