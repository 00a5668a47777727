/**
 * A transactional producer. Each transaction writes its name to both output partitions, and commits an offset with it.
 *
 * TransactionsWhole: a restored cluster has all three parts of a transaction or none, and none unless its producer
 * asked for a commit. That also holds if the producer survives, and sends the rest of a transaction to the new cluster.
 */
import { addOffsetsToTxn } from '../../../src/protocol/apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { txnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { beginningMs } from '../broker-clock.ts'
import { compactedTimeoutMs } from '../clients/compacted.ts'
import { transactional } from '../clients/transaction-batches.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import type { Connect, Pipeline, RestoredCluster } from './pipeline.ts'

interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
}

interface Transfer extends Producer {
  readonly name: string
  readonly isCommit: boolean
  /** When its end was acknowledged. */
  endedMs: number
}

const versions = { 1: { init: 4, produce: 11, commit: 3, end: 4 }, 2: { init: 5, produce: 12, commit: 5, end: 5 } }
const commitShare = 0.75
/** The number of transactions around the cut that a surviving producer tries to complete. */
const survivalsMax = 3

export class Transfers implements Pipeline {
  readonly #id: string
  readonly #protocol: 1 | 2
  readonly #all: Transfer[] = []

  /** @param protocol  the version of Kafka's transaction protocol */
  constructor (id: string, protocol: 1 | 2) {
    this.#id = id
    this.#protocol = protocol
  }

  async work (connect: Connect, pauseMs: number): Promise<never> {
    const caller = connect(this.#id)
    // After any failure the producer takes a new epoch, which aborts what is open.
    for (let producer: Producer | undefined;;) {
      producer ??= await this.#introduce(caller)
      await caller.pause(pauseMs / 2)
      producer = await this.#transfer(caller, producer, caller.client.random.next() < commitShare, pauseMs / 2)
    }
  }

  async check (cluster: RestoredCluster): Promise<void> {
    const { connect, cutMs, violate, count } = cluster
    const caller = connect(this.#id)
    const restored = await this.#readWhole(caller, cluster)
    const lost = this.#all.find(({ name, isCommit, endedMs }) => isCommit && endedMs < cutMs && !restored.has(name))
    if (lost !== undefined) violate('BackupIsPrefix', `${lost.name} was committed before the cut, and is not restored`)
    count('transactions-checked', restored.size)

    // The original cluster may have been lost in the middle of any transaction that ended after the cut began.
    const late = this.#all.filter(({ endedMs }, index) =>
      (endedMs < Infinity ? endedMs : this.#nextEndMs(index)) > cutMs
    )
    for (const transfer of late.filter(({ name }) => !restored.has(name)).slice(0, survivalsMax)) {
      await this.#complete(caller, transfer)
      count('surviving-producers')
    }

    const oldIds = new Set(this.#all.map(({ producerId }) => producerId))
    while (await this.#transfer(caller, await this.#introduce(caller), true, 0) === undefined);
    const { name, producerId } = this.#all.at(-1)!
    if (!(await this.#readWhole(caller, cluster)).has(name)) violate('AllOrNothing', `the new ${name} is lost`)
    if (oldIds.has(producerId)) violate('IdentityGivenOnce', `both clusters have given out producer id ${producerId}`)
  }

  #nextEndMs (index: number): number {
    return Math.min(...this.#all.slice(index).map(({ endedMs }) => endedMs))
  }

  /** Returns the names of the committed transactions, and checks that each is whole. */
  async #readWhole (caller: Caller, { violate }: RestoredCluster): Promise<Set<string>> {
    const read = async (partition: number): Promise<string[]> =>
      (await caller.readAll(partition)).filter(name => name.startsWith(`${this.#id} `))
    const [first, second, progress] = [await read(0), await read(1), await caller.readProgress()]
    const names = new Set(first)
    const [half] = names.symmetricDifference(new Set(second))
    const aborted = this.#all.find(({ name, isCommit }) => !isCommit && names.has(name))
    if (half !== undefined) violate('TransactionsWhole', `${half} is committed in only one partition`)
    if (aborted !== undefined) violate('AbortedNeverRead', `${aborted.name} was aborted, and can be read`)
    if (progress !== first.at(-1)) {
      violate('TransactionsWhole', `the last message is of ${first.at(-1)}, but the offset is of ${progress}`)
    }
    return names
  }

  async #introduce (caller: Caller): Promise<Producer> {
    const request = { transactionalId: this.#id, transactionTimeoutMs: compactedTimeoutMs }
    const { init } = versions[this.#protocol]
    const { producerId, producerEpoch } = await caller.insist('transaction', initProducerId, init, request)
    return { producerId, producerEpoch, baseSequence: 0 }
  }

  /** Returns the producer's state for the next transaction, or undefined after a failure. */
  async #transfer (caller: Caller, producer: Producer, isCommit: boolean, pauseMs: number) {
    const transfer = { ...producer, name: `${this.#id} ${this.#all.length}`, isCommit, endedMs: Infinity }
    this.#all.push(transfer)
    caller.client.world.tell('begins', 0, () => JSON.stringify(transfer))
    if (!await this.#write(caller, transfer, 0)) return undefined
    await caller.pause(pauseMs)
    return await this.#complete(caller, transfer)
  }

  /** Sends everything that follows the first message. */
  async #complete (caller: Caller, transfer: Transfer): Promise<Producer | undefined> {
    if (!await this.#write(caller, transfer, 1) || !await this.#sendOffset(caller, transfer)) return undefined
    const request = { ...transfer, transactionalId: this.#id, committed: transfer.isCommit }
    const response = await caller.attempt('transaction', endTxn, versions[this.#protocol].end, request)
    if (response === undefined) return undefined
    transfer.endedMs = caller.nowMs
    const { producerId, producerEpoch } = this.#protocol === 1 ? transfer : response
    return { producerId, producerEpoch, baseSequence: this.#protocol === 1 ? transfer.baseSequence + 1 : 0 }
  }

  async #write (caller: Caller, transfer: Transfer, index: number): Promise<boolean> {
    const transactionalId = this.#id
    const addition = { ...transfer, transactionalId, topics: [{ name: outputTopic, partitions: [index] }] }
    if (this.#protocol === 1 && !await caller.attempt('transaction', addPartitionsToTxn, 3, addition)) return false
    const timestamp = beginningMs + Math.floor(caller.nowMs)
    const records = buildBatch({
      ...transfer,
      records: [{ value: transfer.name }],
      timestamp,
      attributes: transactional
    })
    const topics = [{ name: outputTopic, partitions: [{ index, records }] }]
    const request = { transactionalId, acks: -1, timeoutMs: 2000, topics }
    return await caller.attempt(index, produce, versions[this.#protocol].produce, request) !== undefined
  }

  async #sendOffset (caller: Caller, transfer: Transfer): Promise<boolean> {
    const addition = { ...transfer, transactionalId: this.#id, groupId: this.#id }
    if (this.#protocol === 1 && !await caller.attempt('transaction', addOffsetsToTxn, 3, addition)) return false
    const partitions = [{ index: 0, committedOffset: 0, committedMetadata: transfer.name }]
    const request = { ...addition, topics: [{ name: outputTopic, partitions }] }
    return await caller.attempt('group', txnOffsetCommit, versions[this.#protocol].commit, request) !== undefined
  }
}
