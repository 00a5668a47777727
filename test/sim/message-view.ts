/** The records of a data batch as a consumer sees them. */
import { decompress } from '../../src/protocol/record/compression.ts'
import { batchHeaderBytes, codecOf, recordCountOf } from '../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../src/protocol/record/records.ts'
import type { Entry } from './group-view.ts'

export interface SeenMessage {
  readonly offset: number
  readonly value: string | null
  readonly headers: ReadonlyMap<string, string | null>
}

const unpackedBytesMax = 1 << 20
const decoder = new TextDecoder()
const textOf = (bytes: Uint8Array | null): string | null => bytes === null ? null : decoder.decode(bytes)

export function messagesOf ({ base, batch }: Entry): SeenMessage[] {
  const payload = decompress(codecOf(batch!, 0), batch!.subarray(batchHeaderBytes), unpackedBytesMax)
  return Array.from(readRecords(payload, recordCountOf(batch!, 0)), ({ offsetDelta, value, headers }) => ({
    offset: base + offsetDelta,
    value: textOf(value),
    headers: new Map(headers.map(({ key, value }) => [key, textOf(value)]))
  }))
}
