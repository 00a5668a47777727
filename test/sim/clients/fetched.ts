/** What one fetch brought: whole batches, of which the first may begin before the offset that was asked for. */
import type { ResponseToRead } from '../../../src/protocol/api.ts'
import type { fetch } from '../../../src/protocol/apis/fetch.ts'
import { decompress } from '../../../src/protocol/record/compression.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { hiddenTypeOf } from '../../../src/protocol/record/hidden-batch.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchHeaderBytes,
  codecOf,
  crcOf,
  isControl,
  isHidden,
  nextOffsetOf,
  recordCountOf
} from '../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../src/protocol/record/records.ts'
import { isMarker, markerOf } from '../../../src/protocol/record/transaction-marker.ts'
import { valueIn } from '../../system/cluster/history.ts'
import type { SimClient } from './sim-client.ts'

/** Told of each batch that a client was given. */
export type OnBatch = (topicId: string, partition: number, baseOffset: number, crc: number) => void

export type PartitionResponse = ResponseToRead<typeof fetch>['topics'][number]['partitions'][number]

export interface Fetched {
  readonly offsets: readonly number[]
  readonly values: readonly number[]
  /** Where to read on. */
  readonly next: number
}

const decoder = new TextDecoder()
const nothing = new Uint8Array(0)
const unpackedBytesMax = 1 << 20

export function readBatches (
  client: SimClient,
  partition: number,
  from: number,
  response: PartitionResponse,
  onBatch: OnBatch
): Fetched {
  const { offsets, texts, next } = readTexts(client, partition, from, response, onBatch)
  return { offsets, values: texts.map(valueIn), next }
}

/** The same, with the records' values as they are. */
export function readTexts (
  client: SimClient,
  partition: number,
  from: number,
  { records, highWatermark, abortedTransactions }: PartitionResponse,
  onBatch: OnBatch
): { readonly offsets: readonly number[], readonly texts: readonly string[], readonly next: number } {
  const bytes = records ?? nothing
  const offsets: number[] = []
  const texts: string[] = []
  let next = from
  const end = bytes.length
  // What is cut short at the end is left out, as clients do.
  for (let at = 0; at + batchHeaderBytes <= end && at + batchBytesOf(bytes, at) <= end; at += batchBytesOf(bytes, at)) {
    const base = baseOffsetOf(bytes, at)
    next = nextOffsetOf(bytes, at)
    if (next > highWatermark) {
      client.world.violate(
        'ReadsBelowHighWatermarkStable',
        `${client.name} got offset ${next - 1} of partition ${partition} with a high watermark of ${highWatermark}`
      )
    }
    if (isHidden(bytes, at)) {
      const type = hiddenTypeOf(bytes, at)
      if (type !== ControlType.filler) {
        client.world.violate(
          'HiddenStaysHidden',
          `${client.name} was given a control record of type ${type} at offset ${base} of partition ${partition}`
        )
      }
      continue
    }
    // A reader of committed messages may get an abort marker that the broker has built; see BatchesWereWritten.
    if (abortedTransactions !== null && isMarker(bytes, at) && !markerOf(bytes.subarray(at)).isCommit) continue
    onBatch(client.topicId, partition, base, crcOf(bytes, at))
    if (isControl(bytes, at)) continue
    const payload = decompress(
      codecOf(bytes, at),
      bytes.subarray(at + batchHeaderBytes, at + batchBytesOf(bytes, at)),
      unpackedBytesMax
    )
    for (const { offsetDelta, value } of readRecords(payload, recordCountOf(bytes, at))) {
      if (base + offsetDelta < from) continue
      offsets.push(base + offsetDelta)
      texts.push(decoder.decode(value ?? nothing))
    }
  }
  return { offsets, texts, next }
}
