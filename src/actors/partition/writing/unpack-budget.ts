/**
 * Bounds the time that all partitions of a thread spend on batches that grow very much when they are decompressed. A
 * batch of 600 bytes can hold 16 MiB, and one request can hold thousands of such batches.
 */
import { excessWork, takesExcessWork } from '../../../record/compression.ts'
import { batchHeaderBytes, codecOf } from '../../../record/record-batch.ts'

const turnWorkMax = 64 * 2 ** 20

/** The time at which the current event loop turn began, and the thread's {@link excessWork} before its first batch. */
let turn = NaN
let workBefore = 0

/**
 * Whether a compressed batch may be appended in this event loop turn. Ordinary batches always may. The producer of
 * another one must retry, and each turn takes at least one.
 */
export function mayUnpack (batch: Uint8Array, now: number): boolean {
  if (now !== turn) [turn, workBefore] = [now, excessWork()]
  return excessWork() - workBefore < turnWorkMax ||
    !takesExcessWork(codecOf(batch, 0), batch.subarray(batchHeaderBytes))
}
