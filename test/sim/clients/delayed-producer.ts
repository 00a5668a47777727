/**
 * Sends batches to one partition of a topic with delays, in which none, some or all messages are delayed. As Kafka's
 * clients do, it has several under way, sends what failed again, and becomes somebody else when it does not know what
 * became of a batch. Now and then it sends one again that was answered.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import type { DelayedMessage, PutResponse } from '../delayed-observations.ts'
import type { Invariant } from '../invariant.ts'
import type { DelayedMessages } from './delayed-messages.ts'
import type { Ledger } from './ledger.ts'
import { type Attempts, mustWait } from './retry-order.ts'
import type { SimClient } from './sim-client.ts'

export interface DelayedProducerOptions {
  readonly client: SimClient
  readonly ledger: Ledger
  readonly messages: DelayedMessages
  readonly partition: number
  readonly idempotent: boolean
  /** Between two sends, about. */
  readonly pauseMs: number
  readonly tell: (what: (invariant: Invariant) => void) => void
}

interface Batch extends Attempts {
  readonly messages: readonly DelayedMessage[]
  readonly number: number
  readonly sequence: number
  readonly bytes: Uint8Array
  readonly untilMs: number
  /** It was acknowledged once, and is sent again to see what comes of it. */
  isRepeated: boolean
}

const produceVersion = 9
const initVersion = 4
const retryMs = 100
const timeoutMs = 3000
const deliveryMs = 15_000
const inFlightMax = 3
/** A broker remembers this many batches. Later ones may be acknowledged while the oldest is still being repeated. */
const rememberedBatches = 5
const recordsMax = 5
const valueBytesMax = 300
const codecs = [Codec.none, Codec.none, Codec.none, Codec.gzip, Codec.lz4]
/** All clocks show about this when the world begins. */
export const beginningMs = 1_700_000_000_000
const dayMs = 86_400_000
/** Idempotency keys that several messages want: some of them are refused. */
const sharedIds = 4

export class DelayedProducer {
  readonly #options: DelayedProducerOptions
  readonly #client: SimClient
  #id = -1
  #epoch = -1
  #sequence = 0
  #batches = 0
  /** Not answered, in their order. */
  #lane: Batch[] = []
  #isPumping = false
  /** Which of its identities it has. */
  #run = 0
  #stopped = false
  /** Batches that were. */
  acknowledged = 0

  constructor (options: DelayedProducerOptions) {
    this.#options = options
    this.#client = options.client
  }

  start (): void {
    this.#client.refresh(() => this.#introduce())
  }

  /** No further batches. */
  stop (): void {
    this.#stopped = true
  }

  get inFlight (): number {
    return this.#lane.length
  }

  #introduce (): void {
    const client = this.#client
    if (this.#stopped) return
    if (!this.#options.idempotent) return this.#next(this.#run)
    client.call(client.anyServer(), initProducerId, initVersion, {
      transactionalId: null,
      transactionTimeoutMs: 60_000
    }, response => {
      if (response?.errorCode !== ErrorCode.NONE) return client.backOff(retryMs, () => this.#introduce())
      this.#id = response.producerId
      this.#epoch = response.producerEpoch
      this.#sequence = 0
      this.#next(this.#run)
    })
  }

  #next (run: number): void {
    const client = this.#client
    if (this.#stopped || run !== this.#run) return
    const fitsWindow = this.#batches - (this.#lane[0]?.number ?? this.#batches) < rememberedBatches
    if (fitsWindow && this.#lane.length < (this.#options.idempotent ? inFlightMax : 1)) {
      this.#lane.push(this.#makeBatch())
      this.#pump()
    }
    client.later(this.#options.pauseMs * 2 * client.random.next(), () => this.#next(run))
  }

  #makeBatch (): Batch {
    const client = this.#client
    const count = 1 + client.below(recordsMax)
    // Most batches are all of one kind.
    const delayed = [0, 0.5, 1, 1][client.below(4)]!
    const made = Array.from({ length: count }, () => this.#makeMessage(client.random.next() < delayed))
    const codec = codecs[client.below(codecs.length)]!
    const sequence = this.#id < 0 ? -1 : this.#sequence
    if (sequence >= 0) this.#sequence += count
    const bytes = frameBatch({
      records: made.map(({ record }) => record),
      attributes: codec,
      timestamp: Math.floor(this.#dateMs),
      producerId: this.#id,
      producerEpoch: this.#epoch,
      baseSequence: sequence
    }, compress(codec, encodeRecords(made.map(({ record }) => record))))
    return {
      messages: made.map(({ message }) => message),
      number: this.#batches++,
      sequence,
      bytes,
      untilMs: client.world.nowMs + deliveryMs,
      attempts: 0,
      inFlightTo: undefined,
      isRepeated: false
    }
  }

  #makeMessage (isDelayed: boolean): { readonly message: DelayedMessage, readonly record: RecordInput } {
    const client = this.#client
    const { messages, partition } = this.#options
    const number = messages.all.length
    const kind = client.random.next()
    const ownId = !isDelayed || kind < 0.6 ? '' : kind < 0.9 ? `own ${number}` : `shared ${client.below(sharedIds)}`
    const message = messages.add(partition, { isDelayed, ownId })
    const headers = [
      ...isDelayed ? [this.#schedule()] : [],
      ...ownId === '' ? [] : [{ key: 'ringmq-delay-id', value: ownId }],
      { key: 'kept', value: String(number) }
    ]
    return {
      message,
      record: { key: `k${number}`, value: `${number} ${'x'.repeat(client.below(valueBytesMax))}`, headers }
    }
  }

  /** Due at once, within the run, or long after it. */
  #schedule (): { readonly key: string, readonly value: string } {
    const client = this.#client
    const kind = client.below(10)
    const soonMs = client.below(8000)
    // Many messages have the same time: tomorrow, next month, or a whole second.
    const farMs = beginningMs + (soonMs % 2 === 0 ? 1 : 30) * dayMs
    if (kind === 0) return { key: 'ringmq-deliver-at', value: String(farMs) }
    if (kind === 1) return { key: 'ringmq-delay-level', value: String(1 + client.below(2)) }
    if (kind < 5) return { key: 'ringmq-deliver-at', value: String(1000 * Math.floor((this.#dateMs + soonMs) / 1000)) }
    return { key: 'ringmq-delay-ms', value: String(soonMs) }
  }

  get #dateMs (): number {
    return beginningMs + this.#client.world.nowMs
  }

  /** Sends what was not sent, or is to be sent again, in its order. */
  #pump (): void {
    const client = this.#client
    const { partition } = this.#options
    const leader = client.leaderOf(partition)
    if (leader === undefined) return this.#pumpLater()
    for (const batch of this.#lane) {
      if (batch.inFlightTo !== undefined) continue
      if (mustWait(this.#lane, batch, leader)) return this.#pumpLater()
      batch.inFlightTo = leader
      batch.attempts++
      client.call(leader, produce, produceVersion, {
        acks: -1,
        timeoutMs,
        topics: [{ name: client.topic, partitions: [{ index: partition, records: batch.bytes }] }]
      }, response => {
        const reply = response?.topics[0]?.partitions[0]
        if (this.#lane.includes(batch)) {
          this.#onResponse(batch, reply?.errorCode, reply?.baseOffset ?? -1, leader.number)
        }
      })
    }
  }

  #pumpLater (): void {
    if (this.#isPumping) return
    this.#isPumping = true
    this.#client.refresh(() => {
      this.#isPumping = false
      this.#pump()
    })
  }

  #onResponse (batch: Batch, errorCode: number | undefined, baseOffset: number, broker: number): void {
    const client = this.#client
    const { ledger, partition, idempotent } = this.#options
    client.world.note(
      'put',
      broker,
      () =>
        `${client.name}: ${
          batch.messages.map(({ number }) => number).join(' ')
        } at ${baseOffset} of ${client.topic}/${partition}: ${errorCode ?? 'no answer'}`
    )
    ledger.count(errorCode === undefined ? 'unknown' : errorCode === ErrorCode.NONE ? 'ok' : 'failed')
    switch (errorCode) {
      case ErrorCode.NONE:
        return this.#stored(batch, baseOffset)
      case ErrorCode.DUPLICATE_SEQUENCE_NUMBER:
        return this.#stored(batch, -1)
      case ErrorCode.DUPLICATE_RESOURCE:
        if (batch.isRepeated || !batch.messages.some(({ ownId }) => ownId.startsWith('shared'))) {
          return client.world.violate(
            'StoredOnce',
            `${client.name} was told that an own id is taken, which nobody else uses${
              batch.isRepeated ? '; the batch was stored before' : ''
            }`
          )
        }
        // One that was sent before, and had no answer, may still come to it.
        if (batch.attempts === 1) { for (const message of batch.messages) message.isStored = false }
        // The sequences of what was sent behind it lead to nothing any more.
        return this.#beginAnew()
      case ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
        // One before it is on its way again.
        if (this.#lane[0] !== batch) break
        ledger.sequenceLost(`${client.name} at ${batch.sequence} of partition ${partition}`, {
          topicId: client.topicId,
          partition,
          broker
        })
        return this.#beginAnew()
      case ErrorCode.MESSAGE_TOO_LARGE:
      case ErrorCode.CORRUPT_MESSAGE:
      case ErrorCode.INVALID_RECORD:
      case ErrorCode.POLICY_VIOLATION:
      case ErrorCode.INVALID_PRODUCER_EPOCH:
        return client.world.violate('SoundBatchTaken', `${client.name} was told ${errorCode} for a sound batch`)
      default:
        // Without sequences it must not be sent again.
        if (!idempotent || client.world.nowMs > batch.untilMs) return this.#beginAnew()
    }
    batch.inFlightTo = undefined
    this.#pumpLater()
  }

  #stored (batch: Batch, baseOffset: number): void {
    const client = this.#client
    this.acknowledged++
    const { messages, partition, idempotent, tell } = this.#options
    for (const [i, message] of batch.messages.entries()) {
      messages.stored(partition, message, baseOffset === -1 ? -1 : baseOffset + i, client.world.nowMs)
    }
    if (baseOffset !== -1 && idempotent) {
      const response: PutResponse = {
        place: messages.placeOf(partition),
        producerId: this.#id,
        baseSequence: batch.sequence,
        baseOffset
      }
      tell(invariant => invariant.putResponse?.(response))
    }
    if (idempotent && !batch.isRepeated && client.random.next() < 0.1) {
      batch.isRepeated = true
      batch.inFlightTo = undefined
      return this.#pump()
    }
    this.#lane.splice(this.#lane.indexOf(batch), 1)
  }

  /** What is under way is left to its fate. */
  #beginAnew (): void {
    this.#lane = []
    this.#run++
    this.#client.refresh(() => this.#introduce())
  }
}
