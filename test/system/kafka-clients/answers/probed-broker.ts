/** One of the two brokers that are asked: its connection, and what questions build on. */
import { setTimeout as pause } from 'node:timers/promises'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { ApiName } from '../../../../src/protocol/apis.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { apiVersions } from '../../../../src/protocol/apis/api-versions.ts'
import { findCoordinator } from '../../../../src/protocol/apis/find-coordinator.ts'
import { initProducerId } from '../../../../src/protocol/apis/init-producer-id.ts'
import { metadata } from '../../../../src/protocol/apis/metadata.ts'
import { RawClient } from '../../../support/raw-client.ts'
import { append, batchOf, createTopic } from '../../../broker/requests.ts'
import { flatten } from './flatten.ts'
import { forever, type Probe } from './probe.ts'
import { poll } from '../../../support/until.ts'

const responseTimeoutMsMax = 20_000
/** Records of the topic bear these times, a millisecond apart for each batch. */
const recordsMs = 1_700_000_000_000

/** Right after its start a broker sends clients away for a moment. */
async function untilReady (ask: () => Promise<{ readonly errorCode: number }>): Promise<void> {
  const { errorCode } = await poll(ask, ({ errorCode }) => errorCode === 0, 100)
  if (errorCode !== 0) throw new Error(`a broker does not become ready: error ${errorCode}`)
}

/** Clients too repeat a request while the last transaction has not ended everywhere. */
const hasNoTransactionEnding = (response: any): boolean => response.errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS

export class ProbedBroker {
  readonly #address: string
  readonly #topic: string
  readonly #kept = new Map<string, any>()
  readonly #words = new Map<string, string>()
  readonly #versions = new Map<number, readonly [number, number]>()
  #client: RawClient
  #topicId = ''
  #epoch = 0
  #nodeId = 0

  private constructor (address: string, topic: string, client: RawClient) {
    this.#address = address
    this.#topic = topic
    this.#client = client
  }

  /** Connects, and makes the topic that the questions are about. */
  static async open (address: string, topic: string): Promise<ProbedBroker> {
    const broker = new ProbedBroker(address, topic, await RawClient.connect(address, responseTimeoutMsMax))
    await broker.#prepare()
    return broker
  }

  async #prepare (): Promise<void> {
    const offered = await this.#client.call(apiVersions, 3, {
      clientSoftwareName: 'answers',
      clientSoftwareVersion: '1'
    })
    for (const { apiKey, minVersion, maxVersion } of offered.apiKeys) {
      this.#versions.set(apiKey, [minVersion, maxVersion])
    }
    this.#topicId = await createTopic(this.#client, this.#topic, 2, { 'retention.ms': forever })
    for (let batch = 0; batch < 3; batch++) {
      const records = batchOf(['one', 'two'], { timestamp: recordsMs + batch })
      await untilReady(async () => await append(this.#client, this.#topic, 0, records))
    }
    for (const keyType of [0, 1]) {
      await untilReady(async () => await this.#client.call(findCoordinator, 3, { key: 'any', keyType }))
    }
    await untilReady(async () =>
      await this.#client.call(initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 })
    )
    const { brokers, topics, clusterId } = await this.#client.call(metadata, 12, { topics: [{ name: this.#topic }] })
    this.#nodeId = brokers[0]!.nodeId
    this.#epoch = topics[0]!.partitions[0]!.leaderEpoch
    this.#words.set(this.#topicId, 't').set(clusterId!, '<cluster-id>')
  }

  /** The versions that it says it speaks; undefined where it does not know the API. */
  versions (api: ApiName): readonly [number, number] | undefined {
    return this.#versions.get(apis[api].key)
  }

  /** Returns the answer's values by their paths. A connection that ends in place of an answer is one of them. */
  async ask (
    { api, request, keep, until = hasNoTransactionEnding }: Probe,
    version: number
  ): Promise<Map<string, string>> {
    const facts = {
      version,
      topic: this.#topic,
      topicId: this.#topicId,
      epoch: this.#epoch,
      nodeId: this.#nodeId,
      kept: this.#kept
    }
    try {
      let response = await this.#client.call(apis[api], version, request(facts), responseTimeoutMsMax)
      for (let tries = 0; tries < 200 && !until(response); tries++) {
        await pause(50)
        response = await this.#client.call(apis[api], version, request(facts), responseTimeoutMsMax)
      }
      keep?.(response, facts)
      return flatten(response, {
        words: this.#words,
        topic: this.#topic,
        version,
        epoch: this.#epoch,
        nowMs: Date.now()
      })
    } catch (error) {
      this.#client.close()
      this.#client = await RawClient.connect(this.#address, responseTimeoutMsMax)
      return new Map([['', (error as Error).message]])
    }
  }

  close (): void {
    this.#client.close()
  }
}
