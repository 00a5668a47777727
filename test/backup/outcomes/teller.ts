/** A transactional producer of either protocol that never reconnects, so that a killed broker ends it at once. */
import assert from 'node:assert/strict'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { addOffsetsToTxn } from '../../../src/protocol/apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { findCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { txnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import { until } from '../../support/until.ts'
import { RawClient } from '../../support/raw-client.ts'
import { batchOf } from '../../broker/requests.ts'

const retriable: readonly number[] = [
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
]

/** Repeats a request until the broker accepts it. */
export async function accepted<Result extends { errorCode: number }> (call: () => Promise<Result>): Promise<Result> {
  let result!: Result
  await until(async () => !retriable.includes((result = await call()).errorCode), String(call))
  assert.equal(result.errorCode, ErrorCode.NONE, String(call))
  return result
}

export class Teller {
  readonly client: RawClient
  readonly #raisesEpoch: boolean
  readonly #sequences = new Map<number, number>()
  #identity

  private constructor (client: RawClient, transactionalId: string, raisesEpoch: boolean) {
    this.client = client
    this.#raisesEpoch = raisesEpoch
    this.#identity = { transactionalId, producerId: -1, producerEpoch: -1 }
  }

  /** Returns once the last transaction of this id has ended in all its partitions. */
  static async start (address: string, transactionalId: string, raisesEpoch: boolean): Promise<Teller> {
    const client = await RawClient.connect(address)
    const teller = new Teller(client, transactionalId, raisesEpoch)
    for (const keyType of [0, 1]) {
      const request = { keyType, coordinatorKeys: [transactionalId] }
      await accepted(async () => (await client.call(findCoordinator, 4, request)).coordinators[0]!)
    }
    const request = { transactionalId, transactionTimeoutMs: 600_000 }
    teller.#become(await accepted(async () => await client.call(initProducerId, 4, request)))
    return teller
  }

  /** A teller writes to only one topic. */
  async send (name: string, index: number, value: string): Promise<void> {
    if (!this.#raisesEpoch) {
      const request = { ...this.#identity, topics: [{ name, partitions: [index] }] }
      await accepted(async () => (await this.client.call(addPartitionsToTxn, 3, request)).topics[0]!.partitions[0]!)
    }
    const baseSequence = this.#sequences.get(index) ?? 0
    this.#sequences.set(index, baseSequence + 1)
    const partitions = [{
      index,
      records: batchOf([value], { attributes: 0x10, baseSequence, timestamp: Date.now(), ...this.#identity })
    }]
    const request = { ...this.#identity, acks: -1, timeoutMs: 30_000, topics: [{ name, partitions }] }
    const version = this.#raisesEpoch ? 12 : 9
    await accepted(async () => (await this.client.call(produce, version, request)).topics[0]!.partitions[0]!)
  }

  /** Commits an offset of partition 0 for the group that has this teller's name. */
  async sendOffset (name: string, committedOffset: number, committedMetadata: string): Promise<void> {
    const group = { ...this.#identity, groupId: this.#identity.transactionalId }
    if (!this.#raisesEpoch) await accepted(async () => await this.client.call(addOffsetsToTxn, 3, group))
    const request = { ...group, topics: [{ name, partitions: [{ index: 0, committedOffset, committedMetadata }] }] }
    const version = this.#raisesEpoch ? 5 : 3
    await accepted(async () => (await this.client.call(txnOffsetCommit, version, request)).topics[0]!.partitions[0]!)
  }

  async end (committed: boolean): Promise<void> {
    const request = { ...this.#identity, committed }
    const next = await accepted(async () => await this.client.call(endTxn, this.#raisesEpoch ? 5 : 3, request))
    if (this.#raisesEpoch) this.#become(next)
  }

  #become ({ producerId, producerEpoch }: { producerId: number, producerEpoch: number }): void {
    this.#identity = { ...this.#identity, producerId, producerEpoch }
    this.#sequences.clear()
  }
}
