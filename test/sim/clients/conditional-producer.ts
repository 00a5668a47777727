/**
 * Sends conditional messages, one batch at a time and with retries. With a transactional id it sends them in
 * transactions of the newer protocol, which it leaves open for a while and then commits or aborts. When a batch or a
 * transaction is rejected, it asks for a new identity, which also aborts the transaction.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'
import { beginningMs } from '../broker-clock.ts'
import type { Invariant } from '../invariant.ts'
import type { ConditionalBatch } from '../workflow-observations.ts'
import { type ConditionalMessages, recordOf } from './conditional-messages.ts'
import { Coordinator, CoordinatorKey } from './coordinator.ts'
import type { Ledger } from './ledger.ts'
import type { SimClient } from './sim-client.ts'
import { transactional } from './transaction-batches.ts'

export interface ConditionalProducerOptions {
  readonly client: SimClient
  readonly ledger: Ledger
  readonly messages: ConditionalMessages
  readonly transactionalId: string | null
  readonly timeoutMs: number
  /** Between two batches, about. */
  readonly pauseMs: number
  readonly tell: (what: (invariant: Invariant) => void) => void
}

const versions = { init: 5, produce: 12, end: 5 }
const recordsMax = 5
const retryMs = 100
const codecs = [Codec.none, Codec.none, Codec.lz4, Codec.snappy]
/** After these a request is not repeated. */
const rejections = new Set<number | undefined>([
  ErrorCode.DUPLICATE_RESOURCE,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.TRANSACTION_ABORTABLE
])
const defects = new Set<number | undefined>([
  ErrorCode.INVALID_RECORD,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.POLICY_VIOLATION,
  ErrorCode.UNSUPPORTED_VERSION
])

export class ConditionalProducer {
  readonly #options: ConditionalProducerOptions
  readonly #client: SimClient
  readonly #coordinator: Coordinator | undefined
  #identity = { producerId: -1, producerEpoch: -1 }
  #sequence = 0
  #isStopped = false
  /** Whether it has stopped, with no batch in flight and no open transaction. */
  isIdle = false
  acknowledged = 0

  constructor (options: ConditionalProducerOptions) {
    const { client, transactionalId: id } = this.#options = options
    this.#client = client
    this.#coordinator = id === null ? undefined : new Coordinator(client, CoordinatorKey.transaction, id)
  }

  /** Gets a new identity. */
  prepare (done: () => void): void {
    const client = this.#client
    const { transactionalId, timeoutMs: transactionTimeoutMs } = this.#options
    const request = { transactionalId, transactionTimeoutMs }
    const answered = (response?: { errorCode: number, producerId: number, producerEpoch: number }): void => {
      if (response?.errorCode === ErrorCode.NONE) this.#become(response, done)
      else client.later(retryMs, () => this.prepare(done))
    }
    if (this.#coordinator === undefined) {
      client.call(client.anyServer(), initProducerId, versions.init, request, answered)
    } else this.#coordinator.ask(initProducerId, versions.init, () => request, ({ errorCode }) => errorCode, answered)
  }

  start (): void {
    this.isIdle = this.#isStopped
    if (this.#isStopped) return
    this.#send(() => this.#coordinator === undefined ? this.start() : this.#continueTransaction())
  }

  stop (): void {
    this.#isStopped = true
  }

  #become ({ producerId, producerEpoch }: { producerId: number, producerEpoch: number }, done: () => void): void {
    this.#identity = { producerId, producerEpoch }
    this.#sequence = 0
    done()
  }

  #continueTransaction (): void {
    const { random } = this.#client
    if (random.next() < 0.3 && !this.#isStopped) this.#send(() => this.#continueTransaction())
    else this.#end(random.next() < 0.65)
  }

  #end (committed: boolean): void {
    const client = this.#client
    const request = { transactionalId: this.#options.transactionalId!, ...this.#identity, committed }
    this.#coordinator!.ask(endTxn, versions.end, () => request, ({ errorCode }) => errorCode, response => {
      client.world.note('ends', 0, () => `${client.name}: ${committed ? 'commit' : 'abort'}: ${response?.errorCode}`)
      if (response?.errorCode === ErrorCode.NONE) this.#become(response, () => this.#pause(() => this.start()))
      else if (rejections.has(response?.errorCode)) this.prepare(() => this.start())
      else client.later(retryMs, () => this.#end(committed))
    })
  }

  #pause (then: () => void): void {
    this.#client.later(this.#isStopped ? 0 : 2 * this.#options.pauseMs * this.#client.random.next(), then)
  }

  #send (done: () => void): void {
    const client = this.#client
    const messages = Array.from({ length: 1 + client.below(recordsMax) }, () => this.#options.messages.draw(client))
    const numbers = { ...this.#identity, baseSequence: this.#sequence }
    const batch: ConditionalBatch = { ...numbers, messages }
    this.#sequence += messages.length
    this.#options.tell(invariant => invariant.conditionalsSent?.(batch))
    const records = messages.map(recordOf)
    const codec = client.pick(...codecs)
    const attributes = codec | (this.#coordinator === undefined ? 0 : transactional)
    const timestamp = beginningMs + Math.floor(client.world.nowMs)
    const bytes = frameBatch({ records, attributes, timestamp, ...numbers }, compress(codec, encodeRecords(records)))
    this.#attempt(batch, bytes, done)
  }

  #attempt (batch: ConditionalBatch, records: Uint8Array, done: () => void): void {
    const client = this.#client
    const { transactionalId, ledger } = this.#options
    const again = (): void => client.refresh(() => this.#attempt(batch, records, done))
    const leader = client.leaderOf(0)
    if (leader === undefined) return again()
    const topics = [{ name: client.topic, partitions: [{ index: 0, records }] }]
    client.call(leader, produce, versions.produce, { transactionalId, acks: -1, timeoutMs: 3000, topics }, response => {
      const { errorCode, baseOffset = -1 } = response?.topics[0]?.partitions[0] ?? {}
      ledger.count(errorCode === undefined ? 'unknown' : errorCode === ErrorCode.NONE ? 'ok' : 'failed')
      const shown = (key: string, value: unknown): unknown =>
        key === 'value' ? (value as string | null)?.split(' ')[0] : value
      client.world.note(
        'put',
        leader.number,
        () => `${client.name}: ${errorCode} at ${baseOffset} ${JSON.stringify(batch, shown)}`
      )
      if (errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) {
        ledger.sequenceLost(client.name, { topicId: client.topicId, partition: 0, broker: leader.number })
      }
      if (defects.has(errorCode)) client.world.violate('SoundBatchTaken', `${client.name} was told ${errorCode}`)
      if (rejections.has(errorCode)) return this.prepare(() => this.start())
      if (errorCode !== ErrorCode.NONE) return again()
      batch.baseOffset = baseOffset
      this.acknowledged++
      this.#pause(done)
    })
  }
}
