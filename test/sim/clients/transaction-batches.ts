/**
 * The batches of one transaction: several under way at a time, those of a partition in their order, each sent again
 * until it is answered or given up. What cannot be sent again ends the transaction, and its producer decides how to go
 * on.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { ResponseToRead } from '../../../src/protocol/api.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { textOf } from '../../system/cluster/history.ts'
import type { Planned } from '../event-queue.ts'
import type { Ledger } from './ledger.ts'
import { keyless, type ProducerOptions } from './producer.ts'
import { type Attempts, mustWait } from './retry-order.ts'
import type { SimClient } from './sim-client.ts'

/** Under which a producer writes, with the next sequence of each partition. */
export interface Identity {
  readonly producerId: number
  readonly epoch: number
  readonly sequences: number[]
}

export interface TransactionBatchesOptions extends Pick<ProducerOptions, 'recordOf'> {
  readonly client: SimClient
  readonly ledger: Ledger
  /** Index in the history of each partition. */
  readonly keys: readonly number[]
  readonly transactionalId: string
  readonly identity: Identity
  readonly produceVersion: number
  /** Of the transaction's producer in the history. */
  readonly number: number
  readonly valueBytesMax: number
  /** None is under way. */
  readonly settled: () => void
  /** With an error after which it cannot be committed; undefined: a batch was not answered for too long. */
  readonly failed: (errorCode: number | undefined) => void
}

interface Batch extends Attempts {
  readonly partition: number
  readonly first: number
  readonly count: number
  readonly bytes: Uint8Array
  readonly startMs: number
  readonly timeout: Planned
}

const deliveryMs = 10_000
/** Of one partition: brokers know so many again. */
const inFlightMax = 5
const timeoutMs = 3000
export const transactional = 0x10

type PartitionResponse = ResponseToRead<typeof produce>['topics'][number]['partitions'][number]

export class TransactionBatches {
  readonly #options: TransactionBatchesOptions
  readonly #client: SimClient
  /** By partition: those that are not answered, in their order. */
  readonly #lanes: Batch[][]
  readonly #refreshing = new Set<number>()
  /** Of the next record. */
  #next = 0
  #isOver = false

  constructor (options: TransactionBatchesOptions) {
    this.#options = options
    this.#client = options.client
    this.#lanes = options.keys.map(() => [])
  }

  get inFlight (): number {
    return this.#lanes.reduce((sum, lane) => sum + lane.length, 0)
  }

  /** @returns the number of its first record */
  send (partition: number, count: number): number {
    const client = this.#client
    const { valueBytesMax, number, recordOf = keyless, identity: { producerId, epoch, sequences } } = this.#options
    const first = this.#next
    this.#next += count
    const filling = 'x'.repeat(client.below(valueBytesMax))
    const bytes = buildBatch({
      records: Array.from({ length: count }, (_, i) => recordOf(textOf(number, first + i, filling))),
      timestamp: 1_700_000_000_000 + Math.floor(client.world.nowMs),
      attributes: transactional,
      producerId,
      producerEpoch: epoch,
      baseSequence: sequences[partition]!
    })
    sequences[partition]! += count
    this.#lanes[partition]!.push({
      partition,
      first,
      count,
      bytes,
      startMs: client.world.nowMs,
      attempts: 0,
      inFlightTo: undefined,
      timeout: client.later(deliveryMs, () => this.#fail(undefined))
    })
    this.#pump(partition)
    return first
  }

  /** Leaves what is under way to its fate. */
  giveUp (): void {
    if (this.#isOver) return
    this.#isOver = true
    for (const batch of this.#lanes.flat()) {
      batch.timeout.work = undefined
      this.#note(batch, -1)
    }
  }

  #pump (partition: number): void {
    if (this.#isOver) return
    const client = this.#client
    const leader = client.leaderOf(partition)
    if (leader === undefined) return this.#pumpLater(partition)
    const { transactionalId, produceVersion } = this.#options
    for (const batch of this.#lanes[partition]!.slice(0, inFlightMax)) {
      if (batch.inFlightTo !== undefined) continue
      if (mustWait(this.#lanes[partition]!, batch, leader)) return this.#pumpLater(partition)
      batch.inFlightTo = leader
      batch.attempts++
      const request = {
        transactionalId,
        acks: -1,
        timeoutMs,
        topics: [{ name: client.topic, partitions: [{ index: partition, records: batch.bytes }] }]
      }
      client.call(
        leader,
        produce,
        produceVersion,
        request,
        response => this.#onResponse(batch, response?.topics[0]?.partitions[0], leader.number)
      )
    }
  }

  /** After a look at who leads. */
  #pumpLater (partition: number): void {
    if (this.#refreshing.has(partition)) return
    this.#refreshing.add(partition)
    this.#client.refresh(() => {
      this.#refreshing.delete(partition)
      this.#pump(partition)
    })
  }

  #onResponse (batch: Batch, response: PartitionResponse | undefined, broker: number): void {
    const { ledger } = this.#options
    const client = this.#client
    const { partition } = batch
    const lane = this.#lanes[partition]!
    if (this.#isOver || !lane.includes(batch)) return
    switch (response?.errorCode) {
      case ErrorCode.NONE:
        client.world.note(
          'acknowledged',
          broker,
          () =>
            `${this.#nameOf(batch)} and ${
              batch.count - 1
            } more at ${response.baseOffset} of ${client.topic}/${partition}`
        )
        ledger.acknowledged(client.topicId, partition, { baseOffset: response.baseOffset, bytes: batch.bytes })
        return this.#settle(batch, response.baseOffset)
      case ErrorCode.DUPLICATE_SEQUENCE_NUMBER:
        return this.#settle(batch, -1)
      case ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
        // One before it is on its way again. The first in line has none before it: what was acknowledged is gone.
        if (lane[0] !== batch) break
        ledger.sequenceLost(`${client.name} with ${this.#nameOf(batch)} of partition ${partition}`, {
          topicId: client.topicId,
          partition,
          broker
        })
        return this.#fail(undefined)
      case ErrorCode.MESSAGE_TOO_LARGE:
      case ErrorCode.CORRUPT_MESSAGE:
      case ErrorCode.INVALID_RECORD:
      case ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
        client.world.violate('SoundBatchTaken', `${client.name} was told ${response.errorCode} for a sound batch`)
        return
      case ErrorCode.INVALID_PRODUCER_EPOCH:
      case ErrorCode.PRODUCER_FENCED:
      case ErrorCode.INVALID_TXN_STATE:
      case ErrorCode.INVALID_PRODUCER_ID_MAPPING:
      case ErrorCode.TRANSACTION_ABORTABLE:
        client.world.note(
          'refused',
          broker,
          () => `${this.#nameOf(batch)} of ${client.topic}/${partition}: ${response.errorCode}`
        )
        return this.#fail(response.errorCode)
    }
    batch.inFlightTo = undefined
    this.#pumpLater(partition)
  }

  #nameOf ({ first }: Batch): string {
    return `${this.#options.number}:${first}`
  }

  #settle (batch: Batch, offset: number): void {
    batch.timeout.work = undefined
    const lane = this.#lanes[batch.partition]!
    lane.splice(lane.indexOf(batch), 1)
    this.#note(batch, offset, 'ok')
    if (this.inFlight === 0) this.#options.settled()
    else this.#pump(batch.partition)
  }

  #fail (errorCode: number | undefined): void {
    if (this.#isOver) return
    this.giveUp()
    this.#options.failed(errorCode)
  }

  #note ({ partition, first, count, startMs }: Batch, offset: number, outcome: 'ok' | 'info' = 'info'): void {
    const { ledger, keys, number } = this.#options
    ledger.send({
      producer: number,
      key: keys[partition]!,
      first,
      count,
      start: startMs,
      end: this.#client.world.nowMs,
      outcome,
      offset
    })
  }
}
