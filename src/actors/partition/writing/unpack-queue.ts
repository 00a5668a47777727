/**
 * Bounds the time that all partitions of a thread spend in one event loop turn on batches that grow very much when they
 * are decompressed. A batch of 600 bytes can hold 16 MiB, and one request can hold thousands of such batches.
 *
 * Further such batches wait for a later turn, and their partition's next batches wait behind them. A rejection would
 * lose a batch with acks=0, and reorder those of a producer without idempotence, so it is left for a lasting overload.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { takesExcessWork, unpacksBeyond } from '../../../protocol/record/codecs/unpack.ts'
import { Codec, excessWork } from '../../../protocol/record/compression.ts'
import { batchHeaderBytes, codecOf } from '../../../protocol/record/record-batch.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { MemoryBudget } from '../../../runtime/memory-budget.ts'
import type { Append } from '../messages.ts'

/** The bytes that a thread decompresses in one turn, beyond 32 times the batches' size. */
export const turnWorkMax = 24 * 2 ** 20
/** A batch that has waited this long gets NOT_ENOUGH_REPLICAS. */
const waitMsMax = 5000
/** For the waiting batches of all partitions of the thread. */
const waitingBytesMax = 32 * 2 ** 20
const memoryOf = ({ records }: Append): number => records.length + 512

/** The time at which the current event loop turn began, and the thread's {@link excessWork} before its first batch. */
let turn = NaN
let workBefore = 0
let waitingBytes = 0

function hasBudget (now: number): boolean {
  if (now !== turn) [turn, workBefore] = [now, excessWork()]
  return excessWork() - workBefore < turnWorkMax
}

function mayUnpack (batch: Uint8Array, now: number): boolean {
  const codec = codecOf(batch, 0)
  return codec === Codec.none || hasBudget(now) || !takesExcessWork(codec, batch.subarray(batchHeaderBytes))
}

export type UnpackMemory = Pick<MemoryBudget, 'isShort' | 'measure' | 'unpackedBytesMax'>
/** A partition unpacks no batch further than this. */
const unpackedBytesMax = 32 * 2 ** 20
let measuredWork = 0

/** Whether the batch unpacks to more than the broker can spare. That is tried only while memory is short. */
export function outgrowsMemory (batch: Uint8Array, memory: UnpackMemory | undefined): boolean {
  const codec = codecOf(batch, 0)
  if (codec === Codec.none || memory === undefined) return false
  if (excessWork() - measuredWork >= 2 ** 20) {
    measuredWork = excessWork()
    memory.measure()
  }
  return memory.isShort && memory.unpackedBytesMax < unpackedBytesMax &&
    unpacksBeyond(codec, batch.subarray(batchHeaderBytes), memory.unpackedBytesMax)
}

export interface UnpackDue {
  readonly kind: 'unpack-due'
}

interface Owner {
  /** Whether a compressed batch must wait, because such batches pile up uncompressed. Credit counts only the input. */
  awaitsDisk(append: Append): boolean
  append(append: Append, out: Outbox, now: number): void
  reject(append: Append, errorCode: number, out: Outbox): void
}

export class UnpackQueue {
  readonly #owner: Owner
  readonly #waiting: Array<{ readonly append: Append, readonly untilMs: number }> = []

  constructor (owner: Owner) {
    this.#owner = owner
  }

  get count (): number {
    return this.#waiting.length
  }

  /** Returns false if the batch may be appended now. Otherwise the queue has the owner append or reject it. */
  takes (append: Append, out: Outbox, now: number): boolean {
    if (this.count === 0 && !this.#awaitsDisk(append) && mayUnpack(append.records, now)) return false
    if (waitingBytes + memoryOf(append) > waitingBytesMax) {
      this.#owner.reject(append, ErrorCode.NOT_ENOUGH_REPLICAS, out)
    } else {
      if (this.count === 0) out.timer<UnpackDue>(1, { kind: 'unpack-due' })
      waitingBytes += memoryOf(append)
      // The bytes are borrowed.
      this.#waiting.push({ append: { ...append, records: new Uint8Array(append.records) }, untilMs: now + waitMsMax })
    }
    return true
  }

  resume (out: Outbox, now: number): void {
    while (this.count > 0) {
      const { append, untilMs } = this.#waiting[0]!
      if (hasBudget(now) && !this.#awaitsDisk(append)) this.#owner.append(this.#shift(), out, now)
      else if (now >= untilMs) this.rejectAll(ErrorCode.NOT_ENOUGH_REPLICAS, out)
      else break
    }
    if (this.count > 0) out.timer<UnpackDue>(1, { kind: 'unpack-due' })
  }

  rejectAll (errorCode: number, out: Outbox): void {
    while (this.count > 0) this.#owner.reject(this.#shift(), errorCode, out)
  }

  close (): void {
    while (this.count > 0) this.#shift()
  }

  #awaitsDisk (append: Append): boolean {
    return codecOf(append.records, 0) !== Codec.none && this.#owner.awaitsDisk(append)
  }

  #shift (): Append {
    const { append } = this.#waiting.shift()!
    waitingBytes -= memoryOf(append)
    return append
  }

  checkInvariants (): void {
    const bytes = this.#waiting.reduce((sum, { append }) => sum + memoryOf(append), 0)
    assert(bytes <= waitingBytes && waitingBytes <= waitingBytesMax, "waiting batches count towards the thread's limit")
  }
}
