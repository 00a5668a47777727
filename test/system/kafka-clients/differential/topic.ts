/** One topic in one system: it takes steps, and notes in its ledger where their messages and markers went. */
import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode, errorName } from '../../../../src/protocol/domain/error-code.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import { readWithKcat } from './consumers.ts'
import type { Fact } from './facts.ts'
import { type Entry, Ledger } from './ledger.ts'
import { Reading } from './reading.ts'
import type { Requests } from './requests.ts'
import type { Message, Restart, Step } from './steps.ts'

/** Added to an end offset, this exceeds every gap. */
export const farBeyond = 100_000
const transactionalAttribute = 0x10
/** No request tells that a cleaner has nothing left to do, so compaction gets a fixed time. */
const compactionMs = 5000
const transactionTimeoutMs = 900_000
const dayMs = '86400000'

interface Producer {
  readonly identity: { readonly producerId: number, readonly producerEpoch: number }
  readonly entries: Entry[]
}

export class Topic {
  readonly requests: Requests
  readonly ledger = new Ledger()
  /** Compaction may have removed entries below this offset. */
  compactedEnd = 0
  /** The number of messages that it did remove at the leader. */
  compactedCount = 0
  /** The number of searches by time that found a marker. */
  markersFound = 0
  readonly #transactions = new Map<string | null, Producer>()
  /** The settings under which neither retention nor compaction removes anything. */
  #atRest: Record<string, string> = {
    'retention.ms': '-1',
    'min.compaction.lag.ms': dayMs,
    'delete.retention.ms': dayMs
  }

  constructor (requests: Requests) {
    this.requests = requests
  }

  /** Takes a step, and waits until it has had its effect. Returns what the system responded, if that is compared. */
  async take (step: Step | Restart, timestamp: number): Promise<Fact[] | void> {
    switch (step.kind) {
      case 'create':
        return await this.#create(step.replicas, step.segmentMs)
      case 'produce':
        return await this.#produce(
          step.messages,
          timestamp,
          step.transaction === undefined ? null : this.#idOf(step.transaction)
        )
      case 'commit':
      case 'abort':
        return await this.#endTransaction(this.#idOf(step.transaction), step.kind === 'commit')
      case 'elect':
      case 'move':
        return await this.#move(step.replicas)
      case 'delete':
        return await this.#deleteBefore(this.ledger.entries[step.entry]!.offset + Number(step.inclusive))
      case 'purge': {
        const { offset } = await this.requests.listOffset(-1)
        return await this.#deleteBefore({ end: offset, 'high-watermark': -1, beyond: offset + farBeyond }[step.at])
      }
      case 'policy':
        return await this.requests.configure({ 'cleanup.policy': step.policy })
      case 'expire':
        return await this.#expire()
      case 'compact':
        return await this.#compact()
      case 'read':
        return [...await readWithKcat(this, 'uncommitted'), ...await readWithKcat(this, 'committed')]
      case 'restart':
        return await this.requests.settle()
    }
  }

  #idOf (transaction: number): string {
    return `${this.requests.topic}-${transaction}`
  }

  async #create (replicas: readonly number[], segmentMs: number): Promise<void> {
    const { requests } = this
    requests.replicas = replicas
    this.#atRest['segment.ms'] = String(segmentMs)
    const configs = Object.entries({ ...this.#atRest, 'min.cleanable.dirty.ratio': '0' }).map(([name, value]) => ({
      name,
      value
    }))
    const assignments = [{ partitionIndex: 0, brokerIds: await requests.replicaIds() }]
    await requests.send(requests.leader, apis.createTopics, 7, {
      topics: [{ name: requests.topic, numPartitions: -1, replicationFactor: -1, assignments, configs }]
    }, [ErrorCode.TOPIC_ALREADY_EXISTS])
    // These create the internal topics, whose many partitions would otherwise hold up the first steps.
    await requests.committedOffset(requests.topic)
    const transactionalId = this.#idOf(0)
    await requests.send({ key: transactionalId, keyType: 1 }, apis.initProducerId, 4, {
      transactionalId,
      transactionTimeoutMs
    })
    await requests.settle()
  }

  /** Messages outside transactions have a producer id too, so that a retry cannot store them twice. */
  async #newProducer (transactionalId: string | null): Promise<Producer> {
    const { requests } = this
    const target = transactionalId === null ? requests.leader : { key: transactionalId, keyType: 1 } as const
    const { producerId, producerEpoch } = await requests.send(target, apis.initProducerId, 4, {
      transactionalId,
      transactionTimeoutMs
    })
    const producer = { identity: { producerId, producerEpoch }, entries: [] }
    if (transactionalId !== null) {
      const topics = [{ name: requests.topic, partitions: [0] }]
      await requests.send(target, apis.addPartitionsToTxn, 3, { transactionalId, ...producer.identity, topics })
      this.#transactions.set(transactionalId, producer)
    }
    return producer
  }

  async #produce (messages: readonly Message[], timestamp: number, transactionalId: string | null): Promise<void> {
    const { requests, ledger } = this
    const { identity, entries } = this.#transactions.get(transactionalId) ?? await this.#newProducer(transactionalId)
    const attributes = transactionalId === null ? 0 : transactionalAttribute
    const records = buildBatch({ records: messages, timestamp, attributes, ...identity, baseSequence: entries.length })
    const { topics } = await requests.send(requests.leader, apis.produce, 9, {
      transactionalId,
      acks: -1,
      timeoutMs: 30_000,
      topics: requests.topics({ records })
    })
    const { baseOffset } = topics[0]!.partitions[0]!
    entries.push(...messages.map((_, index) => ledger.add({ offset: baseOffset + index, timestamp, isAborted: false })))
  }

  async #endTransaction (transactionalId: string, committed: boolean): Promise<void> {
    const { requests, ledger } = this
    const { identity, entries } = this.#transactions.get(transactionalId)!
    this.#transactions.delete(transactionalId)
    const { offset: start } = await requests.listOffset(-2)
    await requests.send({ key: transactionalId, keyType: 1 }, apis.endTxn, 3, {
      transactionalId,
      ...identity,
      committed
    })
    const { offset } = await requests.until('a marker', async () => {
      const { records } = await new Reading(this).from(Math.max(start, ledger.end))
      return records.find(({ type }) => type === 'commit' || type === 'abort') ?? false
    })
    for (const entry of entries) entry.isAborted = !committed
    ledger.add({ offset, isAborted: !committed })
  }

  async #move (replicas: readonly number[]): Promise<void> {
    const { requests } = this
    requests.replicas = replicas
    const topics = requests.topics({ replicas: await requests.replicaIds() })
    await requests.send(requests.leader, apis.alterPartitionReassignments, 0, { topics })
    await requests.settle()
  }

  async #deleteBefore (offset: number): Promise<Fact[]> {
    const { requests, ledger } = this
    const { topics } = await requests.send(requests.leader, apis.deleteRecords, 2, {
      topics: requests.topics({ offset }),
      timeoutMs: 30_000
    }, [ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.POLICY_VIOLATION])
    const { errorCode, lowWatermark } = topics[0]!.partitions[0]!
    return [{ kind: 'response to DeleteRecords', value: `${errorName(errorCode)} ${ledger.name(lowWatermark)}` }]
  }

  /** Replicas apply retention separately, so this waits for each. */
  async #expire (): Promise<void> {
    const { requests, ledger } = this
    await requests.configure({ 'retention.ms': '1000' })
    for (const broker of requests.replicas) {
      await requests.until('retention', async () => {
        const { offset } = await requests.listOffset(-1)
        return (await requests.fetch(offset, { broker })).logStartOffset >= ledger.end
      })
    }
    await requests.configure(this.#atRest)
  }

  async #compact (): Promise<void> {
    const { requests } = this
    const count = async (): Promise<number> => {
      const { records } = await new Reading(this).from((await requests.listOffset(-2)).offset)
      return records.filter(({ type }) => type === 'message').length
    }
    const before = await count()
    this.compactedEnd = this.ledger.end
    await requests.configure({ 'min.compaction.lag.ms': '0', 'delete.retention.ms': '0', 'segment.ms': '1000' })
    await sleep(compactionMs)
    await requests.configure(this.#atRest)
    this.compactedCount += before - await count()
  }
}
