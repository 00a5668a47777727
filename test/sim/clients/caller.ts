/** Requests as promises, for the clients whose work is a sequence of steps. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { beginningMs } from '../broker-clock.ts'
import type { Server } from '../client-network.ts'
import { Coordinator, CoordinatorKey } from './coordinator.ts'
import { readTexts } from './fetched.ts'
import type { Response, SimClient } from './sim-client.ts'

/** The topic to which all callers write. */
export const outputTopic = 'output'

/** A broker, a partition's leader, or the coordinator of the group or transactional id that has the caller's name. */
export type Target = Server | 'any' | number | keyof typeof CoordinatorKey

const retryMs = 20
const patienceMs = 1000
const maxBytes = 1 << 20
const retriable = new Set<number>([
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.UNSTABLE_OFFSET_COMMIT
])

export class Caller {
  readonly client: SimClient
  readonly name: string
  /** The number of requests that got no response. */
  unanswered = 0
  readonly #coordinators: Readonly<Record<keyof typeof CoordinatorKey, Coordinator>>

  constructor (client: SimClient, name: string) {
    this.client = client
    this.name = name
    client.patienceMs = patienceMs
    this.#coordinators = {
      group: new Coordinator(client, CoordinatorKey.group, name),
      transaction: new Coordinator(client, CoordinatorKey.transaction, name)
    }
  }

  get nowMs (): number {
    return this.client.world.nowMs
  }

  /** The broker that it takes for its group's coordinator. */
  get coordinator (): Server | undefined {
    return this.#coordinators.group.server
  }

  refresh (): Promise<void> {
    return new Promise(resolve => this.client.refresh(resolve))
  }

  /** Sends a request once. */
  send<A extends AnyApi> (to: Target, api: A, version: number, request: RequestToWrite<A>): Promise<Response<A>> {
    const { client } = this
    return new Promise(resolve => {
      const done = (response: Response<A>): void => {
        if (response === undefined) this.unanswered++
        resolve(response)
      }
      if (to === 'group' || to === 'transaction') this.#coordinators[to].ask(api, version, () => request, errorIn, done)
      else {
        const server = typeof to === 'number' ? client.leaderOf(to) : to === 'any' ? undefined : to
        client.call(server ?? client.anyServer(), api, version, request, done)
      }
    })
  }

  async pause (meanMs: number): Promise<void> {
    await new Promise<void>(resolve => this.client.later(2 * meanMs * this.client.random.next(), resolve))
  }

  /** Returns a response without errors, or undefined if the request has failed or its outcome is unknown. */
  async attempt<A extends AnyApi> (to: Target, api: A, version: number, request: RequestToWrite<A>) {
    const { client } = this
    if (client.topicId === '') await this.refresh()
    // Kafka's clients send these only to a known leader, and a broker does not send away a client that uses it.
    if (client.contact !== undefined && typeof to === 'number' && ['produce', 'fetch'].includes(api.name)) {
      while (client.leaderOf(to) === undefined) await this.refresh()
    }
    for (;;) {
      const response = await this.send(to, api, version, request)
      const errorCode = response === undefined ? ErrorCode.REQUEST_TIMED_OUT : errorIn(response)
      client.world.tell(api.name, 0, () => `${client.name} to ${typeof to === 'object' ? to.number : to}: ${errorCode}`)
      if (errorCode === ErrorCode.NONE) return response
      if (!retriable.has(errorCode)) break
      await this.pause(retryMs)
    }
    await this.refresh()
    return undefined
  }

  /** Repeats a request until it succeeds. The run's own deadlines bound the wait. */
  async insist<A extends AnyApi> (
    to: Target,
    api: A,
    version: number,
    request: RequestToWrite<A>
  ): Promise<ResponseToRead<A>> {
    for (;;) {
      const response = await this.attempt(to, api, version, request)
      if (response !== undefined) return response
    }
  }

  /** Writes a message at least once, and returns its offset. */
  async write (index: number, value: string, headers: RecordInput['headers'] = []): Promise<number> {
    const records = buildBatch({ records: [{ value, headers }], timestamp: beginningMs + Math.floor(this.nowMs) })
    const topics = [{ name: this.client.topic, partitions: [{ index, records }] }]
    const request = { acks: -1, timeoutMs: 2000, topics }
    return (await this.insist(index, produce, 9, request)).topics[0]!.partitions[0]!.baseOffset
  }

  /** Returns all committed messages of a partition, once it has no open transaction. */
  async readAll (index: number): Promise<string[]> {
    const all: string[] = []
    for (let fetchOffset = 0;;) {
      const topics = [{ name: outputTopic, partitions: [{ index, fetchOffset, partitionMaxBytes: maxBytes }] }]
      const request = { maxWaitMs: 100, minBytes: 1, maxBytes, isolationLevel: 1, topics }
      const reply = (await this.insist(index, fetch, 12, request)).topics[0]!.partitions[0]!
      const { texts, next } = readTexts(this.client, index, fetchOffset, reply, () => {})
      all.push(...texts)
      if (next >= reply.highWatermark) return all
      fetchOffset = next
    }
  }

  /**
   * Returns the message that the group has named in the metadata of its last commit. The offset itself would not show
   * a commit that is ahead, because a restore lowers it to the log's end.
   */
  async readProgress (): Promise<string | undefined> {
    const groups = [{ groupId: this.name, topics: [{ name: outputTopic, partitionIndexes: [0] }] }]
    const response = await this.insist('group', offsetFetch, 9, { requireStable: true, groups })
    const { committedOffset, metadata } = response.groups[0]!.topics[0]!.partitions[0]!
    return committedOffset < 0 ? undefined : metadata ?? undefined
  }
}

/** Returns the first error code at any depth of a response. */
function errorIn (response: unknown): number {
  const { errorCode } = response as { errorCode?: number }
  const { groups, topics, partitions, jobs, resources, results } = response as Record<string, object[]>
  const parts = groups ?? topics ?? partitions ?? jobs ?? resources ?? results
  return errorCode || parts?.map(errorIn).find(Boolean) || ErrorCode.NONE
}
