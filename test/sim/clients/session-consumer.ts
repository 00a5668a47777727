/**
 * Follows the partitions of one broker in a fetch session. Like Java's consumer, it often removes a partition that has
 * brought records, and adds it again. It also seeks and pauses. The invariants check its responses.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { leaderEpochOf } from '../../../src/protocol/record/record-batch.ts'
import { splitBatches } from '../../storage/log/kit.ts'
import type { Server } from '../client-network.ts'
import type { Shape } from '../swarm.ts'
import { topicsOfSubjects } from '../topics.ts'
import type { PartitionResponse } from './fetched.ts'
import type { SimClient } from './sim-client.ts'

export interface SessionPosition {
  readonly index: number
  readonly fetchOffset: number
  readonly lastFetchedEpoch: number
  readonly partitionMaxBytes: number
  /** The latest response about the partition. */
  readonly told?: PartitionResponse
}

interface Session {
  readonly server: Server
  readonly rackId: string
  readonly isolationLevel: number
  readonly indexes: readonly number[]
  sessionId: number
  sessionEpoch: number
  /** The positions that the broker has. */
  sent: readonly SessionPosition[]
}

const fetchVersion = 12
const followerShare = 0.3
const removalShare = 0.3
/** The share of the responses after which it seeks back, pauses, or turns to another broker. */
const whimShare = 0.02

/** Returns a consumer of the main topic, and one of a topic with hidden batches, transactions or deletions. */
export function sessionConsumers (shape: Shape, client: (role: string, of?: string) => SimClient): SessionConsumer[] {
  if (shape.sparse !== undefined) return [new SessionConsumer(client('session', topicsOfSubjects.sparse))]
  if (shape.consumers === 0) return []
  const main = client('session')
  const others = [
    ...shape.delays === undefined ? [] : [topicsOfSubjects.delays],
    ...shape.transactions === undefined ? [] : [topicsOfSubjects.transfers],
    ...shape.prunePauseMs === Infinity ? [] : [topicsOfSubjects.pruned]
  ]
  return [main, ...others.length === 0 ? [] : [client('other-session', main.pick(...others))]]
    .map(one => new SessionConsumer(one))
}

export class SessionConsumer {
  /** The number of batches that it has received. */
  batches = 0
  readonly #client: SimClient
  readonly #positions: SessionPosition[] = []
  #isStopped = false

  constructor (client: SimClient) {
    this.#client = client
  }

  start (): void {
    if (!this.#isStopped) this.#client.refresh(() => this.#open())
  }

  stop (): void {
    this.#isStopped = true
  }

  #open (): void {
    const client = this.#client
    const positions = this.#positions
    for (let index = positions.length; client.replicasOf(index).length > 0; index++) {
      positions.push({ index, fetchOffset: 0, lastFetchedEpoch: -1, partitionMaxBytes: 16_384 })
    }
    const isAny = client.random.next() < followerShare
    const first = client.below(positions.length)
    const server = isAny ? client.pick(...client.replicasOf(first)) : client.leaderOf(first)
    if (server === undefined) return this.start()
    const indexes = [...positions.keys()].filter(index => index === first || client.leaderOf(index) === server)
    // Followers serve only clients that name a rack.
    const mode = { rackId: isAny ? 'elsewhere' : '', isolationLevel: client.below(2) }
    this.#fetch({ server, ...mode, indexes, sessionId: 0, sessionEpoch: 0, sent: [] }, [])
  }

  #fetch (session: Session, removed: readonly number[]): void {
    if (this.#isStopped) return
    const client = this.#client
    const { server, indexes, sent, ...fields } = session
    const wanted = session.sent = indexes.filter(one => !removed.includes(one)).map(one => this.#positions[one]!)
    const partitions = wanted.filter(({ index, fetchOffset, lastFetchedEpoch }) =>
      !sent.some(old =>
        old.index === index && old.fetchOffset === fetchOffset && old.lastFetchedEpoch === lastFetchedEpoch
      )
    )
    const request = {
      ...fields,
      maxWaitMs: client.pick(0, 300, 600, 600),
      minBytes: client.pick(1, 1, 1, 2000),
      maxBytes: client.pick(1, 500, 65_536, 65_536),
      topics: [{ name: client.topic, partitions }],
      forgottenTopics: [{ name: client.topic, partitions: removed }],
      // This field is for the invariants, and is not sent.
      wanted
    }
    client.call(server, fetch, fetchVersion, request, response => {
      if (response?.errorCode !== ErrorCode.NONE || response.sessionId === 0) return this.start()
      const replies = response.topics[0]?.partitions ?? []
      for (const reply of replies) this.#take(reply)
      const hasFailed = replies.some(reply => reply.errorCode !== ErrorCode.NONE || reply.divergingEpoch !== null)
      if (hasFailed || client.random.next() < whimShare) return this.start()
      session.sessionId = response.sessionId
      session.sessionEpoch++
      const buffered = replies.filter(({ records }) => records?.length && client.random.next() < removalShare)
      const pauseMsMax = client.random.next() < whimShare ? 2000 : 150
      client.later(pauseMsMax * client.random.next(), () => this.#fetch(session, buffered.map(({ index }) => index)))
    })
  }

  #take (told: PartitionResponse): void {
    const { index, errorCode, records, logStartOffset, divergingEpoch } = told
    const position = this.#positions[index] = { ...this.#positions[index]!, told }
    const move = (fetchOffset: number, lastFetchedEpoch = -1): void => {
      Object.assign(position, { fetchOffset, lastFetchedEpoch })
    }
    const batches = splitBatches(records ?? new Uint8Array(0))
    const last = batches.at(-1)
    this.batches += batches.length
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) move(logStartOffset)
    else if (divergingEpoch !== null) move(divergingEpoch.endOffset)
    else if (this.#client.random.next() < whimShare) move(Math.max(0, position.fetchOffset - this.#client.below(10)))
    else if (last !== undefined) move(last.next, leaderEpochOf(last.bytes, 0))
  }
}
