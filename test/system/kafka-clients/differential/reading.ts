/** Reads a replica as a consumer would, from any position to the end, and describes what arrived. */
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  int16At,
  isControl,
  isTransactional,
  leaderEpochOf,
  nextOffsetOf,
  producerIdOf,
  recordCountOf
} from '../../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../../src/protocol/record/records.ts'
import type { FetchedPartition } from '../../../broker/requests.ts'
import type { FetchOptions, Isolation } from './requests.ts'
import type { Topic } from './topic.ts'

export interface Received {
  readonly offset: number
  readonly type: 'message' | 'abort' | 'commit' | 'empty batch' | `control type ${number}`
  readonly key?: string | null
  readonly value?: string | null
}

export interface Read {
  /** The first response. */
  readonly response: FetchedPartition
  /** The records of all responses, because the systems end a response at different places. */
  readonly records: readonly Received[]
  /** The position from which a fetch returned nothing. */
  readonly end: number
}

const textOf = (bytes: Uint8Array | null): string | null => bytes === null ? null : Buffer.from(bytes).toString()

/** It fetches from each position only once, so it shows one moment. */
export class Reading {
  readonly #topic: Topic
  readonly #options: FetchOptions
  readonly #reads = new Map<number, Promise<Read>>()

  constructor (topic: Topic, options: FetchOptions = {}) {
    this.#topic = topic
    this.#options = options
  }

  async from (position: number): Promise<Read> {
    if (!this.#reads.has(position)) this.#reads.set(position, this.#read(position))
    return await this.#reads.get(position)!
  }

  async #read (position: number): Promise<Read> {
    const response = await this.#topic.requests.fetch(position, this.#options)
    const bytes = response.records ?? new Uint8Array()
    const records: Received[] = []
    const aborted = new Set(response.abortedTransactions)
    let end = position
    for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at)) {
      const batch = bytes.subarray(at, at + batchBytesOf(bytes, at))
      end = nextOffsetOf(batch, 0)
      this.#topic.ledger.noteEpoch(leaderEpochOf(batch, 0), end)
      const transaction = aborted.values().find(({ producerId, firstOffset }) =>
        producerId === producerIdOf(batch, 0) && firstOffset < end
      )
      if (transaction !== undefined && isControl(batch, 0)) aborted.delete(transaction)
      else if (transaction !== undefined && isTransactional(batch, 0)) continue
      records.push(...recordsOf(batch).filter(({ offset }) => offset >= position))
    }
    if (end <= position) return { response, records, end }
    const rest = await this.from(end)
    return { response, records: [...records, ...rest.records], end: rest.end }
  }
}

function recordsOf (batch: Uint8Array): Received[] {
  const count = recordCountOf(batch, 0)
  if (count === 0) return [{ offset: nextOffsetOf(batch, 0) - 1, type: 'empty batch' }]
  return Array.from(readRecords(batch.subarray(batchHeaderBytes), count), ({ offsetDelta, key, value }) => {
    const offset = baseOffsetOf(batch, 0) + offsetDelta
    if (!isControl(batch, 0)) return { offset, type: 'message', key: textOf(key), value: textOf(value) }
    const type = int16At(key!, 2)
    return { offset, type: (['abort', 'commit'] as const)[type] ?? `control type ${type}` }
  })
}

/** Whether no producer or coordinator wrote the record. */
export const isUnsent = ({ ledger }: Pick<Topic, 'ledger'>, { offset, type }: Received): boolean =>
  ledger.at(offset) === undefined || type.startsWith('control')

/**
 * Lists records, without those that two correct systems need not agree on:
 *
 * - Where compaction has run, only the table counts, because cleaners choose their own segments.
 * - Readers of committed messages get aborted batches from Kafka, and from RingMQ only an abort marker that takes them
 *   past those. An aborted message that such a reader would deliver is always listed.
 */
export function listRecords (
  topic: Pick<Topic, 'ledger' | 'compactedEnd'>,
  records: readonly Received[],
  isolation: Isolation
): string {
  const { ledger, compactedEnd } = topic
  const isAborted = (offset: number): boolean => ledger.at(offset)?.isAborted === true
  const table = new Map(
    records.filter(({ offset }) => offset < compactedEnd && !isAborted(offset)).map(({ key, offset }) => [key, offset])
  )
  return records.filter(record => {
    const { offset, type, key, value } = record
    if (isUnsent(topic, record)) return true
    if (isolation === 'committed' && isAborted(offset)) return type === 'message' || type === 'commit'
    return offset >= compactedEnd || (type === 'message' && value !== null && table.get(key) === offset)
  }).map(({ offset, type, key, value }) =>
    `${ledger.nameRecord(offset)} ${type === 'message' ? `${key}=${value}` : type}`
  ).join(', ')
}
