/** Finds the matching messages in fetched batches. */
import { setImmediate } from 'node:timers/promises'
import { bufferOf } from '../../../base/buffers.ts'
import { systemClock } from '../../../base/clock.ts'
import {
  batchesIn,
  type DamagedBatch,
  type FetchedBatches,
  limitUnpackedBytes,
  messagesIn,
  type ReceivedMessage
} from '../../../client/reader/fetched-messages.ts'
import { batchBytesOf, maxTimestampOf, nextOffsetOf } from '../../../record/record-batch.ts'
import { type Showing, showContent } from '../bytes.ts'
import type { Message } from '../schemas/messages.ts'
import type { Filter } from './filter.ts'

limitUnpackedBytes(64 * 2 ** 20)

export interface Found extends ReceivedMessage {
  readonly partition: number
}

export interface SearchedBatch {
  /** The matching messages, decoded lazily. Each is a view into the batch, and keeps the whole batch in memory. */
  readonly matches: Iterable<ReceivedMessage>
  /** The size of the decompressed records. It is known once the iteration has begun. */
  bytes: number
  readonly nextOffset: number
  readonly timestamp: number
}

/** After running for this long, a search yields to the event loop so that other requests can run. */
const sliceMs = 10

export async function* searchBatches (
  fetched: FetchedBatches,
  filter: Filter,
  onDamage: (batch: DamagedBatch) => void
): AsyncGenerator<SearchedBatch> {
  const { bytes } = fetched
  let sliceEndMs = systemClock.monotonicMs() + sliceMs
  for (const at of batchesIn(bytes)) {
    const one = { ...fetched, bytes: bytes.subarray(at, at + batchBytesOf(bytes, at)) }
    const batch: SearchedBatch = {
      matches: messagesIn(one, onDamage, records => {
        batch.bytes = records.length
        return filter.mayMatch(bufferOf(records))
      }).filter(filter.matches),
      bytes: one.bytes.length,
      nextOffset: Math.min(fetched.end, nextOffsetOf(bytes, at)),
      timestamp: maxTimestampOf(bytes, at)
    }
    yield batch
    if (batch.nextOffset >= fetched.end) return
    if (systemClock.monotonicMs() < sliceEndMs) continue
    await setImmediate()
    sliceEndMs = systemClock.monotonicMs() + sliceMs
  }
}

/** Copies a message, so that its batch can be freed. */
export function kept (partition: number, { offset, timestamp, key, value, headers }: ReceivedMessage): Found {
  const copy = (bytes: Uint8Array | null): Uint8Array | null => bytes && Buffer.from(bytes)
  return {
    partition,
    offset,
    timestamp,
    key: copy(key),
    value: copy(value),
    headers: headers.map(({ key, value }) => ({ key, value: copy(value) }))
  }
}

export function showMessage (found: Found, showing: Showing): Message {
  const { partition, offset, timestamp } = found
  return { partition, offset, timestamp, ...showContent(found, showing) }
}

export const damageText = (partition: number, { first, last, reason }: DamagedBatch): string =>
  `offsets ${first} to ${last} of partition ${partition} cannot be decoded: ${reason}`
