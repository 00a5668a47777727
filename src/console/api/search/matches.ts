/** Finds the matching messages in fetched batches. */
import { bufferOf } from '../../../base/buffers.ts'
import {
  batchesIn,
  type FetchedBatches,
  limitReading,
  messagesIn,
  type ReceivedMessage
} from '../../../client/reader/fetched-messages.ts'
import { batchBytesOf, maxTimestampOf, nextOffsetOf } from '../../../protocol/record/record-batch.ts'
import type { Decoding } from '../../schemas/schema.ts'
import type { Verdict } from '../../schemas/typed-key.ts'
import { frameOf, mayHaveFrames, type Part } from '../../schemas/wire.ts'
import { unpackedBytesMax } from '../../memory-pool.ts'
import { shortBytesMax } from '../bytes.ts'
import type { Contents } from '../contents.ts'
import type { Message } from '../schemas/messages.ts'
import { type Filter, tooLarge } from './filter.ts'
import { undecoded, type Unjudged } from './unjudged.ts'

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
  /** Reports messages that may have matched, in their order among the matches. */
  readonly onSkip: Unjudged['add']
}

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
  let nextOffset = batch.offset
  const messages = messagesIn(batch, ({ first, last, reason }) => {
    const example = `offsets ${first} to ${last} of partition ${batch.partition}, which cannot be decoded: ${reason}`
    const count = Math.min(last + 1, batch.end) - Math.max(first, nextOffset)
    if (count > 0) onSkip('CORRUPT_MESSAGE', example, count)
  }, records => {
    onSize(records.length)
    decodes &&= mayHaveFrames(records)
    return filters.every(filter => (decodes && filter.decoded !== undefined) || filter.mayMatch(bufferOf(records)))
  })
  for (const message of messages) {
    nextOffset = message.offset + 1
    const verdict = decodes && (frameOf(message, 'value') ?? frameOf(message, 'key')) !== undefined
      ? await judgeDecoded(message, matching)
      : judge(message, filters)
    if (verdict === true) yield message
    else if (verdict !== false) {
      const code = verdict === tooLarge ? 'MESSAGE_TOO_LARGE' : undecoded
      onSkip(code, `offset ${message.offset} of partition ${batch.partition}: ${verdict}`)
    }
  }
}

/** One filter that fails decides, even if another cannot judge the message. */
function judge (message: ReceivedMessage, filters: readonly Filter[]): Verdict {
  let all: Verdict = true
  for (const filter of filters) {
    const verdict = filter.matches(message)
    if (verdict === false) return false
    if (verdict !== true) all = verdict
  }
  return all
}

/** Like {@link judge}. It decodes only the parts that the result depends on. */
async function judgeDecoded (message: ReceivedMessage, { filters, contents }: Matching): Promise<Verdict> {
  const decodings: Partial<Record<Part, Decoding | undefined>> = {}
  let all: Verdict = true
  for (const filter of filters) {
    let verdict = filter.matches(message)
    for (const part of ['value', 'key'] as const) {
      const judgePart = filter.decoded?.[part]
      if (verdict === true || judgePart === undefined) continue
      const decoding = decodings[part] ??= await contents.decode(message, part)
      verdict = (decoding && judgePart(decoding)) || verdict
    }
    if (verdict === false) return false
    if (verdict !== true) all = verdict
  }
  return all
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

export async function showMessage (found: Found, contents: Contents): Promise<Message> {
  const { partition, offset, timestamp } = found
  return { partition, offset, timestamp, ...await contents.show(found) }
}
