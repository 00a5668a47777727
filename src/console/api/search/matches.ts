/** Finds the matching messages in fetched batches. */
import { bufferOf } from '../../../base/buffers.ts'
import {
  batchesIn,
  type FetchedBatches,
  limitReading,
  messagesIn,
  type ReceivedMessage
} from '../../../client/reader/fetched-messages.ts'
import { batchBytesOf, maxTimestampOf, nextOffsetOf } from '../../../record/record-batch.ts'
import type { Decoding } from '../../../schemas/schema.ts'
import { frameOf, mayHaveFrames, type Part } from '../../../schemas/wire.ts'
import { unpackedBytesMax } from '../../memory-pool.ts'
import { shortBytesMax } from '../bytes.ts'
import type { Contents } from '../contents.ts'
import type { Gap } from '../schemas/common.ts'
import type { Message } from '../schemas/messages.ts'
import type { Filter } from './filter.ts'

limitReading({ unpackedBytesMax, headersMax: 20_000 })

export interface Found extends ReceivedMessage {
  readonly partition: number
}

export interface SearchedBatch {
  /** The matching messages, decoded lazily. Each is a view into the batch, and keeps the whole batch in memory. */
  readonly matches: AsyncIterable<ReceivedMessage>
  /** The size of the decompressed records. It is known once the iteration has begun. */
  bytes: number
  readonly nextOffset: number
  readonly timestamp: number
}

export interface Matching {
  readonly filters: readonly Filter[]
  readonly contents: Contents
  /** Reports offsets that may have matched, but could not be read. */
  onSkip(skipped: Gap & { readonly offsets: number }): void
}

export const undecoded = 'UNDECODED_MESSAGE'

export const undecodedGap = (example: string, reason: string): Gap => ({
  code: undecoded,
  detail: `some messages could not be decoded for the search, such as ${example}: ${reason}`
})

/** Whether the result of a search can depend on decoded keys or values. */
export const decodesFor = (filters: readonly Filter[], contents: Contents): boolean =>
  contents.decodes && filters.some(({ decoded }) => decoded !== undefined)

export async function* searchBatches (fetched: FetchedBatches, matching: Matching): AsyncGenerator<SearchedBatch> {
  const { partition, offset, end, bytes } = fetched
  for (const at of batchesIn(bytes)) {
    if (nextOffsetOf(bytes, at) <= offset) continue
    const one = { partition, offset, end, bytes: bytes.subarray(at, at + batchBytesOf(bytes, at)) }
    const batch: SearchedBatch = {
      matches: matchesIn(one, matching, bytes => (batch.bytes = bytes)),
      bytes: one.bytes.length,
      nextOffset: Math.min(end, nextOffsetOf(bytes, at)),
      timestamp: maxTimestampOf(bytes, at)
    }
    yield batch
    if (batch.nextOffset >= end) return
    await matching.contents.maybeYield()
  }
}

async function* matchesIn (
  batch: FetchedBatches,
  matching: Matching,
  onSize: (bytes: number) => void
): AsyncGenerator<ReceivedMessage> {
  const { filters, contents, onSkip } = matching
  let decodes = decodesFor(filters, contents)
  const messages = messagesIn(batch, ({ first, last, reason }) => {
    const detail = `offsets ${first} to ${last} of partition ${batch.partition} cannot be decoded: ${reason}`
    onSkip({ code: 'CORRUPT_MESSAGE', detail, offsets: last - first + 1 })
  }, records => {
    onSize(records.length)
    decodes &&= mayHaveFrames(records)
    return filters.every(filter => (decodes && filter.decoded !== undefined) || filter.mayMatch(bufferOf(records)))
  })
  for (const message of messages) {
    const isMatch = decodes && (frameOf(message, 'value') ?? frameOf(message, 'key')) !== undefined
      ? await matchesDecoded(message, batch.partition, matching)
      : filters.every(filter => filter.matches(message))
    if (isMatch) yield message
    else if (
      filters.some(one => one.isTooLarge?.(message)) &&
      filters.every(one => one.isTooLarge?.(message) || one.matches(message))
    ) {
      const detail = `offset ${message.offset} of partition ${batch.partition} is too large to search as JSON`
      onSkip({ code: 'MESSAGE_TOO_LARGE', detail, offsets: 1 })
    }
  }
}

/** Decodes only the parts that the result depends on, and reports a failure only if the message might have matched. */
async function matchesDecoded (message: ReceivedMessage, partition: number, matching: Matching): Promise<boolean> {
  const decodings: Partial<Record<Part, Decoding | undefined>> = {}
  let reason: string | undefined
  for (const filter of matching.filters) {
    let isMatch = filter.matches(message)
    let failure: string | undefined
    for (const part of ['value', 'key'] as const) {
      const matches = filter.decoded?.[part]
      if (isMatch || matches === undefined) continue
      const { json, error, doubt } = (decodings[part] ??= await matching.contents.decode(message, part)) ?? {}
      isMatch = json !== undefined && matches(json)
      failure ??= error ?? (filter.decoded?.value === undefined ? doubt : undefined)
    }
    if (isMatch) continue
    if (failure === undefined) return false
    reason = failure
  }
  if (reason === undefined) return true
  matching.onSkip({ ...undecodedGap(`offset ${message.offset} of partition ${partition}`, reason), offsets: 1 })
  return false
}

/** Copies a message, so that its batch can be freed. A part that makes up most of a large batch stays in it. */
export function kept (partition: number, { offset, timestamp, key, value, headers }: ReceivedMessage): Found {
  const copy = (bytes: Uint8Array | null): Uint8Array | null =>
    bytes && (bytes.length > Math.max(shortBytesMax, bytes.buffer.byteLength / 2) ? bytes : Buffer.from(bytes))
  return {
    partition,
    offset,
    timestamp,
    key: copy(key),
    value: copy(value),
    headers: headers.map(({ key, value }) => ({ key, value: copy(value) }))
  }
}

export async function showMessage (found: Found, contents: Contents, options?: { isWhole: boolean }): Promise<Message> {
  const { partition, offset, timestamp } = found
  return { partition, offset, timestamp, ...await contents.show(found, options) }
}
