/**
 * One instance of a transactional producer, from the identity that it asks for to its end. It follows Kafka's rules: of
 * version 1, where partitions are added to a transaction by requests of their own, or of version 2, where each
 * transaction has an epoch of its own.
 *
 * ```
 *  identity -> begin -> (add partitions) -> batches -> all acknowledged -> commit or abort, until that is answered -> begin ...
 *                                              └─ refused, or not answered -> abort -> (next epoch) ────────────────────┘
 * ```
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { addOffsetsToTxn } from '../../../src/protocol/apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { valueOf } from '../../system/cluster/history.ts'
import type { Invariant } from '../invariant.ts'
import type { ProducerStopped, Transaction } from '../transaction-observations.ts'
import type { ChainInput, Input } from './chain-input.ts'
import type { CommittedLedger } from './committed-ledger.ts'
import { Coordinator, CoordinatorKey } from './coordinator.ts'
import type { Ledger } from './ledger.ts'
import type { ProducerOptions } from './producer.ts'
import type { Response, SimClient } from './sim-client.ts'
import { type Identity, TransactionBatches } from './transaction-batches.ts'

export interface TransactionalProducerOptions extends Pick<ProducerOptions, 'recordOf'> {
  readonly client: SimClient
  readonly ledger: Ledger
  readonly committed: CommittedLedger
  readonly keys: readonly number[]
  /** Of the cluster. */
  readonly place: string
  readonly transactionalId: string
  /** 1 or 2. */
  readonly version: number
  readonly timeoutMs: number
  /** See `TransactionsShape.lateShare`. */
  readonly lateShare: number
  /** How much the dates of brokers have differed: a new coordinator may end a transaction so much too early. */
  readonly skewMs: () => number
  /** Between two transactions, about. */
  readonly pauseMs: number
  readonly batchesMax: number
  readonly recordsMax: number
  readonly valueBytesMax: number
  readonly tell: (what: (invariant: Invariant) => void) => void
  /** It copies what it gets from there, in place of writing anything. */
  readonly input?: (client: SimClient) => ChainInput
  /** It waits before it sends its offsets, and again before it commits, so that its group may rebalance meanwhile. */
  readonly hesitates?: boolean
  /** It has an identity. */
  readonly introduced: () => void
  /** Whether another instance may have taken its place. */
  readonly mayBeReplaced: () => boolean
  readonly committedOne: () => void
  /** It gives up. */
  readonly over: () => void
}

const versions = {
  1: { init: 4, produce: 11, commit: 3, end: 4 },
  2: { init: 5, produce: 12, commit: 5, end: 5 }
} as const
const addVersion = 3
const retryMs = 100
const hesitationMsMax = 1500
/** A longer pause of its own could keep it from committing before the run ends. */
const stallMsMax = 15_000
/** Clocks may be so much too fast. */
const clockShare = 0.88
/** Longer than a request waits for the end of the last transaction. */
const requestMs = 5000

/** After these it asks again; nobody may know what became of the request. */
const again = new Set<number | undefined>([
  undefined,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
])

/** A coordinator that is deposed says this of a request whose entry its successor may still commit. */
const mayBeDone = new Set<number | undefined>([
  undefined,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.REQUEST_TIMED_OUT
])

/** Another member of the chain's group has them now. */
const lostPartitions = new Set<number>([
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.REBALANCE_IN_PROGRESS
])

export class TransactionalProducer {
  readonly #options: TransactionalProducerOptions
  readonly #client: SimClient
  readonly #coordinator: Coordinator
  readonly #versions: typeof versions[1 | 2]
  #identity: Identity | undefined
  #transaction: Transaction | undefined
  #batches: TransactionBatches | undefined
  readonly #input: ChainInput | undefined
  #copied: Input | undefined
  #batchesLeft = 0
  #isCommit = false
  #joined = new Set<number>()
  /** Since when the transaction may be open at its coordinator. */
  #openMs = Infinity
  /** Its time may have been up before it ended, and the identity with it. */
  #wasLate = false
  #asleepUntilMs = 0
  #stopped = false
  #isGone = false
  /** When it first asked for an identity, and when it got one. */
  requestedMs = Infinity
  introducedMs = Infinity
  /** Another instance has taken its place for certain. */
  #isReplaced = false

  constructor (options: TransactionalProducerOptions) {
    this.#options = options
    this.#client = options.client
    this.#input = options.input?.(options.client)
    this.#versions = versions[options.version as 1 | 2]
    const { client, transactionalId, lateShare } = options
    this.#coordinator = new Coordinator(client, CoordinatorKey.transaction, transactionalId, lateShare)
  }

  start (): void {
    this.#client.refresh(() => this.#introduce())
  }

  /** It begins no further transaction. */
  stop (): void {
    this.#stopped = true
  }

  get isGone (): boolean {
    return this.#isGone
  }
  get isIdle (): boolean {
    return this.#isGone || (this.#stopped && this.#transaction === undefined)
  }

  /** It does nothing for a while, and goes on as if it had not been away. */
  sleep (ms: number): void {
    this.#asleepUntilMs = this.#client.world.nowMs + Math.min(ms, stallMsMax)
  }

  /** It ends without a word. */
  vanish (): void {
    this.#isGone = true
    this.#input?.close()
    this.#batches?.giveUp()
  }

  replace (): void {
    this.#isReplaced = true
    if (this.#transaction?.fate === 'open') this.#options.committed.decide(this.#transaction, false)
  }

  // ---- who it is

  #introduce (): void {
    if (this.#stopped) return this.#end()
    this.requestedMs = Math.min(this.requestedMs, this.#client.world.nowMs)
    this.#askForIdentity({ producerId: -1, producerEpoch: -1 }, () => this.#introduce(), () => {
      this.introducedMs = this.#client.world.nowMs
      this.#options.introduced()
      this.#next()
    })
  }

  /** The last transaction has left something open: batches that nobody knows of must not get into the next one. */
  #renew (): void {
    const { producerId, epoch: producerEpoch } = this.#identity!
    this.#askForIdentity({ producerId, producerEpoch }, () => this.#renew(), () => this.#next())
  }

  #askForIdentity (
    present: { readonly producerId: number, readonly producerEpoch: number },
    retry: () => void,
    done: () => void
  ): void {
    const { transactionalId, timeoutMs: transactionTimeoutMs } = this.#options
    this.#ask(
      initProducerId,
      this.#versions.init,
      { transactionalId, transactionTimeoutMs, ...present },
      ({ errorCode }) => errorCode,
      (errorCode, response) => {
        if (again.has(errorCode)) return this.#later(retryMs, retry)
        if (errorCode !== ErrorCode.NONE) return this.#stoppedBy(errorCode!)
        this.#become(response!.producerId, response!.producerEpoch)
        done()
      }
    )
  }

  #become (producerId: number, epoch: number): void {
    const { place, keys, tell } = this.#options
    this.#identity = { producerId, epoch, sequences: keys.map(() => 0) }
    this.#wasLate = false
    tell(invariant => invariant.identityGiven?.({ place, producerId, epoch, who: this.#client.name }))
  }

  // ---- a transaction

  #next (): void {
    this.#transaction = undefined
    if (this.#stopped) return
    this.#later(this.#options.pauseMs * 2 * this.#client.random.next(), () => this.#begin())
  }

  #begin (): void {
    if (this.#stopped) return
    if (this.#input === undefined) return this.#open()
    this.#input.take(input => {
      // Once it is stopped it counts as idle, and the group may have been asked for its last offsets.
      if (this.#isGone || this.#stopped) return
      this.#copied = input
      if (input === undefined) this.#next()
      else this.#open()
    })
  }

  #open (): void {
    const client = this.#client
    const { committed, batchesMax } = this.#options
    const transaction = this.#transaction = committed.begin(client.name)
    if (this.#isReplaced) committed.decide(transaction, false)
    client.world.note(
      'begins',
      0,
      () =>
        `${client.name}: transaction ${transaction.number} as ${this.#identity!.producerId}/${this.#identity!.epoch}`
    )
    this.#isCommit = client.random.next() < 0.7
    this.#batchesLeft = this.#copied === undefined ? 1 + client.below(batchesMax) : this.#copied.values.length
    this.#joined = new Set()
    this.#openMs = Infinity
    this.#batches = new TransactionBatches({
      ...this.#options,
      identity: this.#identity!,
      produceVersion: this.#versions.produce,
      number: transaction.number,
      settled: () => {
        if (this.#batchesLeft === 0) this.#later(this.#hesitationMs, () => this.#complete())
      },
      failed: errorCode => this.#rejected(errorCode)
    })
    if (this.#batchesLeft === 0) this.#complete()
    else this.#write()
  }

  #write (): void {
    const client = this.#client
    const batches = this.#batches!
    const partition = client.below(this.#options.keys.length)
    this.#openMs = Math.min(this.#openMs, client.world.nowMs)
    if (this.#options.version === 1 && !this.#joined.has(partition)) return this.#join(partition)
    const batchCount = this.#copied?.values.length ?? 2
    const source = this.#copied?.values.at(-this.#batchesLeft)
    this.#batchesLeft--
    const first = batches.send(partition, source === undefined ? 1 + client.below(this.#options.recordsMax) : 1)
    if (source !== undefined) this.#options.committed.copies.set(valueOf(this.#transaction!.number, first), source)
    if (this.#batchesLeft === 0) return
    // Now and then it takes so long that the transaction's time is over.
    const pauseMs = client.random.next() < 0.03 / batchCount
      ? Math.min(this.#options.timeoutMs * 1.5, stallMsMax)
      : this.#options.pauseMs / batchCount
    this.#later(pauseMs * client.random.next(), () => {
      if (batches === this.#batches) this.#write()
    })
  }

  #join (partition: number): void {
    const { transactionalId } = this.#options
    const { producerId, epoch: producerEpoch } = this.#identity!
    const batches = this.#batches
    const request = {
      transactionalId,
      producerId,
      producerEpoch,
      topics: [{ name: this.#client.topic, partitions: [partition] }]
    }
    this.#ask(
      addPartitionsToTxn,
      addVersion,
      request,
      ({ topics }) => topics[0]!.partitions[0]!.errorCode,
      errorCode => {
        if (batches !== this.#batches) return
        if (again.has(errorCode)) {
          return this.#later(retryMs, () => {
            if (batches === this.#batches) this.#join(partition)
          })
        }
        if (errorCode !== ErrorCode.NONE) return this.#stoppedBy(errorCode!)
        this.#joined.add(partition)
        this.#write()
      }
    )
  }

  /** All that it wrote is acknowledged. Where a group has come to is part of what a chain does. */
  #complete (): void {
    if (this.#copied === undefined) return this.#finish(this.#isCommit)
    this.#openMs = Math.min(this.#openMs, this.#client.world.nowMs)
    if (this.#options.version === 2) return this.#sendOffsets()
    const { transactionalId } = this.#options
    const { producerId, epoch: producerEpoch } = this.#identity!
    this.#ask(
      addOffsetsToTxn,
      addVersion,
      { transactionalId, producerId, producerEpoch, groupId: this.#input!.group },
      ({ errorCode }) => errorCode,
      errorCode => {
        if (again.has(errorCode)) this.#later(retryMs, () => this.#complete())
        else if (errorCode !== ErrorCode.NONE) this.#stoppedBy(errorCode!)
        else this.#sendOffsets()
      }
    )
  }

  #sendOffsets (): void {
    const { transactionalId } = this.#options
    const { producerId, epoch: producerEpoch } = this.#identity!
    this.#input!.commit(
      this.#copied!,
      this.#versions.commit,
      { transactionalId, producerId, producerEpoch },
      errorCode => {
        if (this.#isGone) return
        if (again.has(errorCode)) this.#later(retryMs, () => this.#sendOffsets())
        else if (errorCode !== ErrorCode.NONE) this.#rejected(errorCode)
        else this.#later(this.#hesitationMs, () => this.#finish(this.#isCommit))
      }
    )
  }

  get #hesitationMs (): number {
    return this.#options.hesitates === true ? hesitationMsMax * this.#client.random.next() ** 2 : 0
  }

  /** What was written cannot be committed. */
  #rejected (errorCode: number | undefined): void {
    if (errorCode !== undefined && !lostPartitions.has(errorCode)) this.#tellReason(errorCode)
    this.#later(0, () => this.#finish(false, true))
  }

  /**
   * Asks for the outcome until it is told.
   *
   * @param leavesOpen  batches that nobody knows of may still come
   * @param isRepeated  it has asked before, and was not told
   */
  #finish (isCommit: boolean, leavesOpen = false, isRepeated = false): void {
    const client = this.#client
    const transaction = this.#transaction!
    const { transactionalId, version, committed } = this.#options
    const { producerId, epoch: producerEpoch } = this.#identity!
    this.#batches = undefined
    if (isCommit && transaction.fate === 'open') transaction.fate = 'asked'
    this.#ask(
      endTxn,
      this.#versions.end,
      { transactionalId, producerId, producerEpoch, committed: isCommit },
      ({ errorCode }) => errorCode,
      (errorCode, response) => {
        client.world.note(
          'ends',
          0,
          () =>
            `${client.name}: transaction ${transaction.number}, ${isCommit ? 'commit' : 'abort'}: ${
              errorCode ?? 'no answer'
            }`
        )
        if (again.has(errorCode)) {
          return this.#later(retryMs, () => this.#finish(isCommit, leavesOpen, isRepeated || mayBeDone.has(errorCode)))
        }
        const isLate = this.#isLate
        if (errorCode === ErrorCode.NONE) {
          committed.decide(transaction, isCommit)
          if (isCommit && this.#copied !== undefined) this.#input!.took(this.#copied)
          else this.#input?.reset()
          if (isCommit) this.#options.committedOne()
          this.#openMs = Infinity
          if (version === 2) this.#become(response!.producerId, response!.producerEpoch)
          else if (leavesOpen) return this.#renew()
          else this.#wasLate ||= isLate
          return this.#next()
        }
        // Whoever was replaced after its first request does not know what became of that.
        const isCertain = !isRepeated || errorCode === ErrorCode.TRANSACTION_ABORTABLE ||
          errorCode === ErrorCode.INVALID_TXN_STATE
        if (isCommit && isCertain) committed.decide(transaction, false)
        if (!isCommit || errorCode !== ErrorCode.TRANSACTION_ABORTABLE) return this.#stoppedBy(errorCode!)
        this.#tellReason(errorCode)
        this.#later(0, () => this.#finish(false, true))
      }
    )
  }

  // ---- how it ends

  get #isLate (): boolean {
    const { timeoutMs, skewMs } = this.#options
    return this.#wasLate || this.#client.world.nowMs - this.#openMs + skewMs() >= timeoutMs * clockShare
  }

  #tellReason (errorCode: number): void {
    const reason: ProducerStopped['reason'] = this.#options.mayBeReplaced()
      ? 'replaced'
      : this.#isLate
      ? 'late'
      : undefined
    this.#client.world.note('stopped', 0, () => `${this.#client.name}: ${errorCode}, ${reason ?? 'for no reason'}`)
    this.#options.tell(invariant => invariant.producerStopped?.({ who: this.#client.name, errorCode, reason }))
  }

  #stoppedBy (errorCode: number): void {
    this.#tellReason(errorCode)
    this.#end()
  }

  #end (): void {
    if (this.#isGone) return
    this.vanish()
    this.#options.over()
  }

  // ---- how it asks

  #ask<A extends AnyApi> (
    api: A,
    version: number,
    request: RequestToWrite<A>,
    errorOf: (response: NonNullable<Response<A>>) => number,
    done: (errorCode: number | undefined, response: Response<A>) => void
  ): void {
    this.#coordinator.ask(api, version, () => request, errorOf, response => {
      if (this.#isGone) return
      const errorCode = response === undefined ? undefined : errorOf(response)
      this.#options.ledger.count(errorCode === undefined ? 'unknown' : errorCode === ErrorCode.NONE ? 'ok' : 'failed')
      done(errorCode, response)
    }, requestMs)
  }

  #later (delayMs: number, work: () => void): void {
    const client = this.#client
    client.later(Math.max(delayMs, this.#asleepUntilMs - client.world.nowMs), () => {
      if (this.#isGone) return
      if (this.#asleepUntilMs > client.world.nowMs) this.#later(0, work)
      else work()
    })
  }
}
