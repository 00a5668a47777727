/**
 * Follows a topic as Kafka's consumers do: it advances only by the batches that it receives, sends the epoch of the
 * last one, and waits at the end. The invariants check its responses.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { leaderEpochOf } from '../../../src/protocol/record/record-batch.ts'
import { splitBatches } from '../../storage/log/kit.ts'
import type { PartitionResponse } from './fetched.ts'
import type { SimClient } from './sim-client.ts'

interface Position {
  readonly index: number
  fetchOffset: number
  lastFetchedEpoch: number
}

const fetchVersion = 12
const followerShare = 0.3
/** The share of empty responses after which it seeks back, often into a run of hidden batches. */
const seekShare = 0.15

export class WaitingConsumer {
  readonly #client: SimClient
  readonly #isolationLevel: number
  readonly positions: readonly Position[]
  /** Once it finishes, the partitions whose leader has not yet reported an end that equals its position. */
  #unfinished: Set<Position> | undefined

  constructor (client: SimClient, partitions: readonly number[], isolationLevel: number) {
    this.#client = client
    this.#isolationLevel = isolationLevel
    this.positions = partitions.map(index => ({ index, fetchOffset: 0, lastFetchedEpoch: -1 }))
  }

  start (): void {
    this.#client.refresh(() => this.#fetch())
  }

  finish (): void {
    this.#unfinished = new Set(this.positions)
  }

  get isDone (): boolean {
    return this.#unfinished?.size === 0
  }

  #fetch (): void {
    if (this.isDone) return
    const client = this.#client
    const unfinished = this.#unfinished
    const { index } = client.pick(...unfinished ?? this.positions)
    const isAny = unfinished === undefined && client.random.next() < followerShare
    const server = isAny ? client.pick(...client.replicasOf(index)) : client.leaderOf(index)
    if (server === undefined) return this.start()
    const maxBytes = client.pick(1, 500, 16_384, 16_384)
    const partitions = this.positions
      .filter(position => position.index === index || client.leaderOf(position.index) === server)
      .map(position => ({ ...position, partitionMaxBytes: maxBytes }))
    client.call(server, fetch, fetchVersion, {
      maxWaitMs: unfinished === undefined ? client.pick(0, 300, 600) : 20,
      minBytes: client.pick(1, 1, 1, 2000),
      maxBytes,
      isolationLevel: this.#isolationLevel,
      // Followers serve only clients that name a rack.
      rackId: isAny ? 'elsewhere' : '',
      topics: [{ name: client.topic, partitions }]
    }, response => {
      const replies = response?.topics[0]?.partitions ?? []
      for (const reply of replies) if (this.#take(reply)) unfinished?.delete(this.positions[reply.index]!)
      if (replies.length === 0 || replies.some(({ errorCode }) => errorCode !== ErrorCode.NONE)) this.start()
      else client.later(50 * client.random.next(), () => this.#fetch())
    })
  }

  /** @returns whether it stands at the end */
  #take ({ index, errorCode, records, logStartOffset, highWatermark, lastStableOffset }: PartitionResponse): boolean {
    const client = this.#client
    const position = this.positions[index]!
    const move = (fetchOffset: number, lastFetchedEpoch = -1): void => {
      Object.assign(position, { fetchOffset, lastFetchedEpoch })
    }
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) move(logStartOffset)
    if (errorCode !== ErrorCode.NONE) return false
    const last = splitBatches(records ?? new Uint8Array(0)).at(-1)
    if (last !== undefined) move(last.next, leaderEpochOf(last.bytes, 0))
    else if (this.#unfinished === undefined && client.random.next() < seekShare) move(client.below(highWatermark + 1))
    return position.fetchOffset === (this.#isolationLevel === 1 ? lastStableOffset : highWatermark)
  }
}
