/** A topic of the upgrade trial: what was written to it, and where each partition must therefore end. */
import type { Producer, RingMQ, Transaction } from '../../../../src/index.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { batchBytesOf, isControl, isTransactional, nextOffsetOf } from '../../../../src/protocol/record/record-batch.ts'
import type { Cluster } from '../../../support/cluster.ts'
import { type ClusterClient, sleep } from '../../../support/cluster-client.ts'
import { type Bounds, boundsOf, fetchAt, firstPartition, isAccepted, type Place } from '../../../compat/kit/offsets.ts'
import { until } from '../../../support/until.ts'
import type { Isolation } from '../client.ts'

/** What follows the plain messages of a write: nothing, a delayed message that stays hidden, or a transaction. */
export const endings = ['plain', 'delayed', 'committed', 'aborted'] as const
type Ending = typeof endings[number]

interface Written {
  readonly partition: number
  readonly offset: number
  /** As in `Member.received`. */
  readonly name: string
  readonly isAborted: boolean
}

interface Stage {
  readonly cluster: Cluster
  readonly sdk: RingMQ
  readonly raw: ClusterClient
}

export class Topic {
  readonly name: string
  readonly places: readonly Place[]
  /** For each partition, the offset after its last message or transaction marker. */
  readonly ends: number[] = []
  readonly #stage: Stage
  readonly #producer: Producer
  readonly #written: Written[] = []

  constructor (stage: Stage, name: string, partitions: number) {
    this.name = name
    this.places = Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition }))
    this.#stage = stage
    this.#producer = stage.sdk.producer()
  }

  messages (isolation: Isolation): Written[] {
    return this.#written.filter(({ isAborted }) => !isAborted || isolation === 'read_uncommitted')
  }

  async bounds (): Promise<Bounds[]> {
    return await Promise.all(this.places.map(async place => await boundsOf(this.#stage.raw, place)))
  }

  async write (partition: number, ending: Ending): Promise<void> {
    const message = { ...this.places[partition]!, value: ending }
    const send = async (sender: Producer | Transaction, isAborted: boolean): Promise<void> => {
      for (const { offset } of await Promise.all([1, 2, 3].map(async () => await sender.send(message)))) {
        this.#written.push({ partition, offset, name: `${partition}-${offset}`, isAborted })
        this.ends[partition] = offset + 1
      }
    }
    await send(this.#producer, false)
    if (ending === 'delayed') await this.#producer.send({ ...message, delay: '1d' })
    if (ending === 'plain' || ending === 'delayed') return

    const abort = new Error('abort')
    const producer = this.#stage.sdk.producer({ transactionalId: `${this.name}-${partition}` })
    await producer.transaction(async transaction => {
      await send(transaction, ending === 'aborted')
      if (ending === 'aborted') throw abort
    }).catch((error: unknown) => {
      if (error !== abort) throw error
    })
    await this.#findMarker(partition)
  }

  /** No response names the offset of a transaction's marker, and an election can come before it. */
  async #findMarker (partition: number): Promise<void> {
    await until(async () => {
      const batches = (await fetchAt(this.#stage.raw, this.places[partition]!, this.ends[partition]!))!
      for (let at = 0; at < batches.length; at += batchBytesOf(batches, at)) {
        this.ends[partition] = nextOffsetOf(batches, at)
        if (isControl(batches, at) && isTransactional(batches, at)) return true
      }
      return false
    }, 'the transaction has its marker')
  }

  /** Deletes all but the last message of each partition, which appends a hidden batch. */
  async trim (): Promise<void> {
    for (const [index, end] of this.ends.entries()) {
      const topics = [{ name: this.name, partitions: [{ index, offset: end - 1 }] }]
      await this.#stage.raw.ask(apis.deleteRecords, 2, { topics, timeoutMs: 5000 }, firstPartition)
    }
  }

  /** Turns retention on until the leaders have removed every message. Followers remove theirs in their own time. */
  async expire (): Promise<void> {
    const admin = this.#stage.sdk.admin()
    await admin.alterTopic(this.name, { 'retention.ms': '1000', 'segment.ms': '1000' })
    await this.#stage.cluster.eventually(`retention has emptied ${this.name}`, 300_000, async () => {
      await sleep(200)
      return (await this.bounds()).every(({ start }, partition) => start >= this.ends[partition]!)
    })
    await admin.alterTopic(this.name, { 'retention.ms': null, 'segment.ms': null })
  }

  /** Spreads the leaders over the brokers. In three successive turns, each partition is led by each of its replicas. */
  async rotateLeaders (turn: number): Promise<void> {
    const { raw, cluster } = this.#stage
    const ids = (await raw.ask(apis.metadata, 12, { topics: [{ name: this.name }] }, firstPartition)).replicaNodes
      .toSorted()
    const partitions = this.places.map(({ partition }) => ({
      index: partition,
      replicas: ids.map((_, rank) => ids[(rank + partition + turn) % ids.length]!)
    }))
    await raw.ask(apis.alterPartitionReassignments, 1, { topics: [{ name: this.name, partitions }] }, isAccepted)
    const topics = [{ name: this.name, partitions: partitions.map(({ index }) => index) }]
    await cluster.eventually(`${this.name} has its new leaders`, 120_000, async () => {
      await raw.ask(apis.electLeaders, 2, { topics, timeoutMs: 5000 }, isAccepted)
      const found = (await cluster.check([this.name])).topics[0]!.partitions
      return partitions.every(({ index, replicas }) => found[index]?.leaderId === replicas[0])
    })
  }
}
