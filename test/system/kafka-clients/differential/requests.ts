/** The requests about one topic of one partition in one system. They are retried as a client would retry them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode, errorName, isRetriable } from '../../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../../src/protocol/api.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import type { FetchedPartition } from '../../../broker/requests.ts'
import { ClusterClient } from '../../../support/cluster-client.ts'
import type { Brokers } from './brokers.ts'

const retryMsMax = 240_000
const topicResource = 2

export const Isolation = { uncommitted: 0, committed: 1 } as const
export type Isolation = keyof typeof Isolation

/** A broker by its index, or the coordinator of a group (0) or of a transactional id (1). */
type Target = number | { readonly key: string, readonly keyType: 0 | 1 }
type PartitionOf<A extends AnyApi> = ResponseToRead<A> extends
  { topics: ReadonlyArray<{ partitions: ReadonlyArray<infer P> }> } ? P : never

export interface FetchOptions {
  readonly broker?: number
  readonly isolation?: Isolation
  readonly maxWaitMs?: number
  readonly lastFetchedEpoch?: number
}

/** The error codes at all levels of a response. */
function errorsIn (value: unknown): number[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  return Object.entries(value).flatMap(([name, field]) =>
    name === 'errorCode' && field !== 0 ? [field as number] : errorsIn(field)
  )
}

export class Requests {
  readonly brokers: Brokers
  readonly topic: string
  /** Indexes of brokers. The first one leads. */
  replicas: readonly number[] = []
  readonly #client: ClusterClient
  readonly #coordinators = new Map<string, string>()
  #isClosed = false

  constructor (brokers: Brokers, topic: string) {
    this.brokers = brokers
    this.topic = topic
    this.#client = new ClusterClient({ addresses: brokers.addresses, answerMs: 60_000 })
  }

  get leader (): number {
    return this.replicas[0]!
  }

  /** Repeats an attempt until it returns something other than false. */
  async until<T> (what: string | (() => string), attempt: () => Promise<T | false>): Promise<T> {
    const deadline = performance.now() + retryMsMax
    for (let pauseMs = 100; !this.#isClosed && performance.now() < deadline; pauseMs = Math.min(2 * pauseMs, 1000)) {
      const result = await attempt()
      if (result !== false) return result
      await sleep(pauseMs)
    }
    throw new Error(`${this.brokers.name}: waited in vain for ${typeof what === 'string' ? what : what()}`)
  }

  /** @param expected  errors that are returned. Of the others, those that cannot be retried are thrown. */
  async send<A extends AnyApi> (
    target: Target,
    api: A,
    version: number,
    request: RequestToWrite<A>,
    expected: readonly number[] = []
  ): Promise<ResponseToRead<A>> {
    let problem = ''
    return await this.until<ResponseToRead<A>>(() => `${api.name}: ${problem}`, async () => {
      const address = await this.#addressOf(target)
      const response = await this.#client.call(address, api, version, request).catch(() => undefined)
      const errors = response === undefined
        ? [ErrorCode.NETWORK_EXCEPTION]
        : errorsIn(response).filter(code => !expected.includes(code))
      if (errors.length === 0) return response!
      problem = errors.map(errorName).join()
      if (!errors.every(isRetriable)) throw new Error(`${this.brokers.name}: ${api.name}: ${problem}`)
      this.#coordinators.clear()
      return false
    })
  }

  async #addressOf (target: Target): Promise<string> {
    if (typeof target === 'number') return this.brokers.addresses[target]!
    if (!this.#coordinators.has(target.key)) {
      const { host, port } = await this.send(this.leader, apis.findCoordinator, 3, target)
      this.#coordinators.set(target.key, `${host}:${port}`)
    }
    return this.#coordinators.get(target.key)!
  }

  /** The `topics` of a request. */
  topics<T> (partition: T): Array<{ name: string, partitions: Array<T & { index: number }> }> {
    return [{ name: this.topic, partitions: [{ ...partition, index: 0 }] }]
  }

  async listOffset (
    timestamp: number,
    isolation: Isolation = 'uncommitted'
  ): Promise<PartitionOf<typeof apis.listOffsets>> {
    const request = { isolationLevel: Isolation[isolation], topics: this.topics({ timestamp }) }
    return (await this.send(this.leader, apis.listOffsets, 7, request)).topics[0]!.partitions[0]!
  }

  async fetch (fetchOffset: number, options: FetchOptions = {}): Promise<FetchedPartition> {
    const { broker = this.leader, isolation = 'uncommitted', maxWaitMs = 0, lastFetchedEpoch = -1 } = options
    const { topics } = await this.send(broker, apis.fetch, 12, {
      maxWaitMs,
      minBytes: 1,
      // A follower of RingMQ serves only consumers that name a rack.
      rackId: broker === this.leader ? '' : 'any',
      isolationLevel: Isolation[isolation],
      topics: this.topics({ fetchOffset, lastFetchedEpoch, partitionMaxBytes: 1 << 16 })
    }, [ErrorCode.OFFSET_OUT_OF_RANGE, ...broker === this.leader ? [] : [ErrorCode.NOT_LEADER_OR_FOLLOWER]])
    return topics[0]!.partitions[0]!
  }

  async epochEnd (leaderEpoch: number): Promise<number> {
    const { topics } = await this.send(this.leader, apis.offsetForLeaderEpoch, 4, {
      replicaId: -1,
      topics: this.topics({ leaderEpoch })
    })
    return topics[0]!.partitions[0]!.endOffset
  }

  async committedOffset (groupId: string): Promise<number> {
    const request = { groupId, topics: [{ name: this.topic, partitionIndexes: [0] }] }
    return (await this.send({ key: groupId, keyType: 0 }, apis.offsetFetch, 7, request)).topics[0]!.partitions[0]!
      .committedOffset
  }

  /** Returns once every replica's broker knows the new settings. */
  async configure (settings: Readonly<Record<string, string>>): Promise<void> {
    const resource = { resourceType: topicResource, resourceName: this.topic }
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }))
    await this.send(this.leader, apis.incrementalAlterConfigs, 1, {
      resources: [{ ...resource, configs }],
      validateOnly: false
    })
    for (const broker of this.replicas) {
      await this.until('new settings', async () => {
        const { results } = await this.send(broker, apis.describeConfigs, 4, {
          resources: [{ ...resource, configurationKeys: Object.keys(settings) }]
        })
        return results[0]!.configs.every(({ name, value }) => settings[name] === value)
      })
    }
  }

  /** The node ids of the replicas, once their brokers are up. */
  async replicaIds (): Promise<number[]> {
    return await this.until('the brokers', async () => {
      const { brokers } = await this.send(this.leader, apis.metadata, 12, { topics: [] })
      const ids = new Map(brokers.map(({ host, port, nodeId }) => [`${host}:${port}`, nodeId]))
      return ids.size === this.brokers.addresses.length &&
        this.replicas.map(broker => ids.get(this.brokers.addresses[broker]!)!)
    })
  }

  /** Waits until exactly the replicas are in sync, and makes the first one the leader. */
  async settle (): Promise<void> {
    const ids = await this.replicaIds()
    const name = this.topic
    let state = ''
    await this.until(() => `the replicas ${ids.join()}: ${state}`, async () => {
      const { topics } = await this.send(this.leader, apis.metadata, 12, {
        topics: [{ name }],
        allowAutoTopicCreation: false
      })
      const { leaderId, replicaNodes, isrNodes } = topics[0]!.partitions[0]!
      state = JSON.stringify({ leaderId, replicaNodes, isrNodes })
      if (replicaNodes.join() !== ids.join() || isrNodes.length !== ids.length) return false
      if (leaderId === ids[0]) return true
      await this.send(this.leader, apis.electLeaders, 2, { topics: [{ name, partitions: [0] }], timeoutMs: 10_000 }, [
        ErrorCode.ELECTION_NOT_NEEDED,
        ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE
      ])
      return false
    })
  }

  async close (): Promise<void> {
    this.#isClosed = true
    await this.#client.close()
  }
}
