/**
 * A topic in one cluster that transactional producers write to, and others beside them. Some read all of it, some only
 * what is committed; each of the two has a last reader.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { groupPartition } from '../../../src/protocol/domain/group-partition.ts'
import { transactionsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import type { Invariant } from '../invariant.ts'
import type { TransactionsShape } from '../swarm.ts'
import type { World } from '../world.ts'
import { ChainInput, fetchOffsets } from './chain-input.ts'
import { CommittedLedger } from './committed-ledger.ts'
import { Consumer } from './consumer.ts'
import { Coordinator, CoordinatorKey } from './coordinator.ts'
import type { OnBatch } from './fetched.ts'
import { GroupClient, noMember } from './group-client.ts'
import { GroupMember } from './group-member.ts'
import { LastReader } from './last-reader.ts'
import type { Ledger, LedgerOptions } from './ledger.ts'
import { Producer } from './producer.ts'
import type { SimClient } from './sim-client.ts'
import { TransactionalId } from './transactional-id.ts'

export interface TransactionsOptions extends LedgerOptions {
  readonly shape: TransactionsShape
  /** Of the cluster. */
  readonly name: string
  readonly world: World
  readonly client: (role: string) => SimClient
  readonly ledger: Ledger
  readonly followers: boolean
  readonly skewMs: () => number
  readonly recordsMax: number
  readonly valueBytesMax: number
  readonly onBatch: OnBatch
  readonly tell: (what: (invariant: Invariant) => void) => void
}

const askAgainMs = 100
const isolation = { all: 0, committed: 1 }

export class Transactions {
  readonly #options: TransactionsOptions
  readonly #keys: readonly number[]
  readonly #committed: CommittedLedger
  readonly #ids: readonly TransactionalId[]
  /** These copy what others have committed. */
  readonly #chain: readonly TransactionalId[]
  readonly #members: GroupMember[] = []
  #isCalm = false
  readonly #others: ReadonlyArray<Producer | Consumer>
  #last: readonly LastReader[] = []
  /** Where the chain has come to, by partition. */
  #chainEnds: ReadonlyMap<number, number> | undefined

  constructor (options: TransactionsOptions) {
    const { shape, name, world, client, ledger, followers, recordsMax, valueBytesMax, onBatch, tell, skewMs } = options
    const { partitions, ids, plainProducers, pauseMs, timeoutMs, batchesMax, changePauseMs, copiers } = shape
    const { lateShare, absenceMax, restless: hesitates } = shape
    const timing = { timeoutMs, pauseMs, changePauseMs, skewMs, lateShare, absenceMax }
    this.#options = options
    const keys = this.#keys = Array.from(
      { length: partitions },
      (_, partition) => ledger.history.addKey(`${name} transfers/${partition}`)
    )
    const committed = this.#committed = new CommittedLedger(world, { ...options, all: ledger.history, keys })
    const common = { ...timing, ledger, committed, keys, place: name, batchesMax, recordsMax, valueBytesMax, tell }
    const idsFrom = (first: number, count: number, more: object): TransactionalId[] =>
      Array.from({ length: count }, (_, i) => new TransactionalId({
        ...common,
        ...more,
        client: instance => client(`transactor-${first + i}.${instance}`),
        transactionalId: this.#idOf(first + i)
      }))
    this.#ids = idsFrom(0, ids, {})
    this.#chain = idsFrom(ids, copiers, { input: (client: SimClient) => this.#inputOf(client), hesitates })
    const all = [...keys.keys()]
    const plain = Array.from({ length: plainProducers }, (_, i) => new Producer({
      client: client(`plain-${i}`),
      ledger,
      keys,
      partitions: all,
      idempotent: true,
      acks: -1,
      inFlightMax: 3,
      pauseMs,
      recordsMax,
      valueBytesMax,
      batchesMax: Infinity,
      deliveryMs: 15_000
    }))
    const reader = (role: string, isolationLevel: number): Consumer => new Consumer({
      client: client(role),
      ledger: isolationLevel === isolation.committed ? committed : ledger,
      keys,
      partitions: all,
      followers,
      epochs: !followers,
      pauseMs: pauseMs / partitions,
      maxWaitMs: 200,
      bytesMax: 16_384,
      onBatch,
      isolationLevel,
      tell
    })
    this.#others = [
      ...plain,
      reader('reader-all', isolation.all),
      reader('reader-committed-0', isolation.committed),
      reader('reader-committed-1', isolation.committed)
    ]
  }

  get #group (): string {
    return `${this.#options.name} chain`
  }

  #inputOf (client: SimClient): ChainInput {
    const { onBatch, shape: { pauseMs, restless }, tell } = this.#options
    const member = new GroupMember({
      client: this.#options.client(`member-${client.name}`),
      group: this.#group,
      partitions: this.#keys.length,
      pauseMs,
      isMute: true,
      restless,
      tell,
      nextOffset: () => 0
    })
    if (this.#isCalm) member.calm()
    this.#members.push(member)
    return new ChainInput({ client, member, committed: this.#committed, onBatch })
  }

  /**
   * The group has an offset before it has members: without any it may be forgotten when it is empty, and count its
   * generations anew.
   */
  #beginChain (outsider: GroupClient): void {
    outsider.commit(noMember, [0], errorCode => {
      if (errorCode === ErrorCode.NONE) { for (const id of this.#chain) id.start() }
      else outsider.client.later(this.#options.shape.pauseMs, () => this.#beginChain(outsider))
    })
  }

  #idOf (id: number): string {
    return `${this.#options.name} ${id}`
  }

  /** Partitions of the transactions' topic that have something to do. */
  get homes (): number[] {
    return [...new Set(this.#ids.map((_, id) => groupPartition(this.#idOf(id), transactionsTopic.partitions)))]
  }

  start (): void {
    for (const one of [...this.#ids, ...this.#others]) one.start()
    const { client, tell } = this.#options
    if (this.#chain.length > 0) {
      this.#beginChain(
        new GroupClient({ client: client('chain-outsider'), group: this.#group, tell, nextOffset: () => 0 })
      )
    }
  }

  calm (): void {
    this.#isCalm = true
    for (const one of [...this.#ids, ...this.#chain, ...this.#members]) one.calm()
  }

  /** Since it is calm, everybody has committed something. */
  get areSettled (): boolean {
    return this.#ids.every(({ committed }) => committed > 0) &&
      (this.#chain.length === 0 || this.#chain.some(({ committed }) => committed > 0))
  }

  stop (): void {
    for (const one of [...this.#ids, ...this.#chain, ...this.#others]) one.stop()
  }

  get areIdle (): boolean {
    return [...this.#ids, ...this.#chain].every(({ isIdle }) => isIdle) &&
      this.#others.every(one => !(one instanceof Producer) || one.inFlight === 0)
  }

  readAll (): void {
    const { client, ledger, onBatch } = this.#options
    const keys = this.#keys
    this.#last = [
      new LastReader({ client: client('last-all'), ledger, keys, onBatch }),
      new LastReader({
        client: client('last-committed'),
        ledger: this.#committed,
        keys,
        onBatch,
        isolationLevel: isolation.committed
      })
    ]
    for (const reader of this.#last) reader.start()
    for (const member of this.#members) member.stop()
    if (this.#chain.length === 0) this.#chainEnds = new Map()
    else this.#askForEnds(client('last-chain'))
  }

  #askForEnds (client: SimClient): void {
    fetchOffsets(new Coordinator(client, CoordinatorKey.group, this.#group), client, this.#group, [
      ...this.#keys.keys()
    ], ends => {
      this.#chainEnds = ends
      if (ends === undefined) client.later(askAgainMs, () => this.#askForEnds(client))
    })
  }

  get areRead (): boolean {
    return this.#chainEnds !== undefined && this.#last.every(({ done }) => done)
  }

  /** When all was read. */
  finish (): void {
    this.#committed.finish()
    if (this.#chain.length > 0) this.#committed.checkChain(this.#chainEnds!)
  }
}
