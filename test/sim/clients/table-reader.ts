/**
 * Reads the committed records of a compacted partition from its start to its end, again and again. A pass stays with
 * one leader, because each replica keeps tombstones only for its own readers.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { nextOffsetOf } from '../../../src/protocol/record/record-batch.ts'
import { splitBatches } from '../../storage/log/kit.ts'
import type { Server } from '../client-network.ts'
import { type KeyedRecord, recordsIn, type TableRead } from '../compaction-view.ts'
import type { SimClient } from './sim-client.ts'

export interface TableReaderOptions {
  readonly client: SimClient
  /** The mean time between two fetches. */
  readonly pauseMs: number
  readonly bytesMax: number
  /** Returns the true time for which a broker keeps tombstones at least, given the errors of its clock so far. */
  readonly retentionMsAt: (broker: number) => number
  readonly onRead: (read: TableRead) => void
}

interface Pass {
  readonly leader: Server
  readonly currentLeaderEpoch: number
  readonly startMs: number
  readonly from: number
  readonly records: KeyedRecord[]
}

const fetchVersion = 12
const listVersion = 7
const earliest = -2
const isolationLevel = 1

export class TableReader {
  readonly #options: TableReaderOptions
  #isStopped = false
  passes = 0

  constructor (options: TableReaderOptions) {
    this.#options = options
  }

  start (): void {
    if (!this.#isStopped) this.#options.client.refresh(() => this.#begin())
  }

  stop (): void {
    this.#isStopped = true
  }

  #begin (): void {
    const { client } = this.#options
    const leader = client.leaderOf(0)
    if (leader === undefined || this.#isStopped) return this.start()
    const currentLeaderEpoch = client.epochOf(0)
    const topics = [{ name: client.topic, partitions: [{ index: 0, timestamp: earliest, currentLeaderEpoch }] }]
    client.call(leader, listOffsets, listVersion, { isolationLevel, topics }, response => {
      const result = response?.topics[0]?.partitions[0]
      if (result?.errorCode !== ErrorCode.NONE) return this.start()
      const from = result.offset
      this.#fetch({ leader, currentLeaderEpoch, startMs: client.world.nowMs, from, records: [] }, from)
    })
  }

  #fetch (pass: Pass, fetchOffset: number): void {
    if (this.#isStopped) return
    const { client, bytesMax: maxBytes, pauseMs } = this.#options
    const { leader, currentLeaderEpoch, records } = pass
    const partitions = [{ index: 0, fetchOffset, partitionMaxBytes: maxBytes, currentLeaderEpoch }]
    const request = {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes,
      isolationLevel,
      topics: [{ name: client.topic, partitions }]
    }
    client.call(leader, fetch, fetchVersion, request, response => {
      const result = response?.topics[0]?.partitions[0]
      if (result?.errorCode !== ErrorCode.NONE) return this.start()
      let next = fetchOffset
      for (const { bytes } of splitBatches(result.records ?? new Uint8Array(0))) {
        records.push(...recordsIn(bytes).filter(({ offset }) => offset >= fetchOffset))
        next = nextOffsetOf(bytes, 0)
      }
      if (next >= result.lastStableOffset) this.#end(pass, next)
      else client.later(pauseMs * 2 * client.random.next(), () => this.#fetch(pass, next))
    })
  }

  #end ({ leader, startMs, from, records }: Pass, end: number): void {
    const { client, retentionMsAt, onRead } = this.#options
    const isTimely = client.world.nowMs - startMs < retentionMsAt(leader.number)
    onRead({ who: client.name, from, end, records, isTimely })
    this.passes++
    this.start()
  }
}
