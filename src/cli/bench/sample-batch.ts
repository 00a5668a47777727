/** The batch that the producing workloads send again and again, so that the client uses as little CPU as possible. */
import { systemClock } from '../../base/clock.ts'
import { BatchBuilder } from '../../client/producer/batch-builder.ts'
import { Codec } from '../../protocol/record/compression.ts'
import { setInt64, setMaxTimestamp } from '../../protocol/record/record-batch.ts'
import type { Load } from './load.ts'
import { sampleText } from './sample-text.ts'

type Contents = Pick<Load, 'batch' | 'valueBytes' | 'compression' | 'isCompacted'>

/** A broker checks old batches more thoroughly than those of a live producer, so the timestamps must stay recent. */
export const renewal = { everyMs: 5000 }
const baseTimestampAt = 27

export class SampleBatch {
  #bytes: Uint8Array
  #stampedMs = systemClock.monotonicMs()

  constructor (contents: Contents) {
    this.#bytes = batchOf(contents)
  }

  /** Returns the batch to send at this monotonic time. It is the same object until its timestamps are renewed. */
  at (nowMs: number): Uint8Array {
    if (nowMs - this.#stampedMs < renewal.everyMs) return this.#bytes
    const wallMs = systemClock.wallMs()
    this.#stampedMs = nowMs
    // Sockets may still be writing the old bytes. The records count from the header's time, so they stay as they are.
    this.#bytes = Buffer.from(this.#bytes)
    setInt64(this.#bytes, baseTimestampAt, wallMs)
    setMaxTimestamp(this.#bytes, 0, wallMs)
    return this.#bytes
  }
}

/** Builds a batch in which each value is different, because repeated values would compress unrealistically well. */
export function batchOf (contents: Contents): Uint8Array {
  const { batch, valueBytes, compression } = contents
  const builder = new BatchBuilder(Infinity)
  const nowMs = systemClock.wallMs()
  for (let i = 0; i < batch; i++) builder.append(sampleKey(contents, i), sampleText(valueBytes), nowMs)
  return builder.finish(Codec[compression], undefined, 0)
}

export const sampleKey = ({ isCompacted }: Contents, index: number): Uint8Array | null =>
  isCompacted ? Buffer.from(`key-${index}`) : null
