/**
 * Compresses the batches of clients according to their topic's settings, before they go to the partition. The partition
 * and its replicas then treat a batch like one that its producer compressed.
 */
import type { BrokerConfig } from '../../config/config.ts'
import { pack, withUnpacked } from '../../protocol/record/codecs/unpack.ts'
import { Codec, excessWork } from '../../protocol/record/compression.ts'
import {
  BatchFault,
  baseTimestampOf,
  batchHeaderBytes,
  codecOf,
  isControl,
  recordCountOf,
  validateBatch
} from '../../protocol/record/record-batch.ts'
import { RecordScan } from '../../protocol/record/record-scan.ts'
import { withRecords } from '../../protocol/record/with-records.ts'

/** The maximum decompressed size, the same as in the partition's own check of batches. */
const unpackedBytesMax = 16 * 1024 * 1024
/**
 * The most bytes compressed in one event loop turn, which takes 15 ms, or 75 ms with gzip. More would delay the other
 * clients and partitions of the thread.
 */
const turnBytesMax = 2 * 1024 * 1024

/** Returns the settings of new topics that come from the broker's `compression_enabled` and `compression_type`. */
export function compressionDefaults (
  { compressionEnabled, compressionType }: BrokerConfig
): Readonly<Record<string, string>> {
  return compressionEnabled ? { 'compression.type': compressionType === 'zlib' ? 'gzip' : compressionType } : {}
}

/**
 * Returns a function that compresses a batch with the codec that a topic's `compression.type` names. The batch is
 * returned unchanged if it is too small, would not shrink, exceeds this event loop turn's byte budget, or is malformed.
 * The partition reports a malformed batch later.
 *
 * @param thresholdBytes  the size of the smallest batch that is compressed
 * @param turn            returns the number of the thread's current event loop turn
 */
export function batchCompressor (
  thresholdBytes: number,
  turn: () => number
): (batch: Uint8Array, type: string) => Uint8Array {
  const scan = new RecordScan()
  let bytes = 0
  let lastTurn = -1
  return (batch, type) => {
    const codec = Codec[type as keyof typeof Codec]
    if (lastTurn !== turn()) {
      lastTurn = turn()
      bytes = 0
    }
    if (batch.length < thresholdBytes || bytes + batch.length > turnBytesMax) return batch
    bytes += batch.length
    if (
      validateBatch(batch, 0, batch.length) !== BatchFault.none || codecOf(batch, 0) === codec || isControl(batch, 0)
    ) return batch
    const payload = batch.subarray(batchHeaderBytes)
    try {
      // The work depends on the decompressed size and the number of blocks. A failed batch counts as the largest.
      bytes += unpackedBytesMax
      const workBefore = excessWork()
      return withUnpacked(codecOf(batch, 0), payload, unpackedBytesMax, records => {
        bytes -= unpackedBytesMax - Math.max(excessWork() - workBefore, records.length - payload.length)
        if (!scan.read(records, 0, recordCountOf(batch, 0), baseTimestampOf(batch, 0))) return batch
        const packed = pack(codec, records)
        return packed.length < payload.length ? withRecords(batch, packed, codec) : batch
      })
    } catch {
      // On any failure, pass on the original batch. The partition validates it, and stores or rejects it.
      return batch
    }
  }
}
