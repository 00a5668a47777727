/**
 * Extracts the delayed messages from a client's batch. Their bodies go into the entries of a `put`. Any remaining
 * records form a batch that spans the same offsets as the original.
 *
 * ```
 *  client's batch   0 now   1 in 5 s   2 now   3 in 1 h
 *  entries          put 1, put 3
 *  rest             0 now   3 (was 2)           the last record has the batch's last offset, as clients expect
 * ```
 */
import { AppendProblem } from '../base/domain/append-problem.ts'
import { baseTimestampOf, recordCountOf } from '../record/record-batch.ts'
import { frameKept, next, RecordParts, varint } from '../record/record-parts.ts'
import { RecordError } from '../record/records.ts'
import { bodyHeadBytes, createdName, finishBody } from './body.ts'
import type { EntryWriter } from './entries.ts'
import { Header } from './header.ts'
import { Schedule, scheduleMark, type Terms } from './schedule.ts'

export interface DelayLimits {
  /** The longest allowed delay. */
  readonly delayMsMax: number
}

/** Whether a batch may contain delayed messages. The test is a search for nine bytes, which runs at several GB/s. */
export const mayDelay = (payload: Uint8Array): boolean => Buffer.prototype.includes.call(payload, scheduleMark)

export class DelayedBatch {
  readonly #entries: EntryWriter
  /** The default parser of record headers, which reads the headers that delay a message. */
  readonly schedule = new Schedule()
  readonly #header = new Header()
  readonly #parts = new RecordParts()
  #copiedEnd = 0
  /** The index of the record that caused the last problem. */
  badRecord = -1
  /** The number of extracted records. */
  delayed = 0
  /** The idempotency keys of the extracted records. No other pending row may have one of them. */
  idempotencyKeys: string[] = []
  /** The index of the record for each idempotency key. */
  idempotencyKeyRecords: number[] = []
  /** The client's batch without the extracted records, or undefined if no record remains. */
  rest: Uint8Array | undefined

  constructor (entries: EntryWriter) {
    this.#entries = entries
  }

  /**
   * Splits a batch. If it returns a problem, the results are invalid.
   *
   * @param batch    the batch, of which only the header is used
   * @param payload  the batch's records, uncompressed
   * @param terms    interprets the record headers
   * @throws RecordError  if the payload is malformed
   */
  split (
    batch: Uint8Array,
    payload: Uint8Array,
    nowMs: number,
    { delayMsMax }: DelayLimits,
    terms: Terms = this.schedule
  ): AppendProblem {
    const count = recordCountOf(batch, 0)
    const baseMs = baseTimestampOf(batch, 0)
    this.delayed = 0
    this.idempotencyKeys = []
    this.idempotencyKeyRecords = []
    this.rest = undefined
    this.#entries.clear()
    // The remaining records, as [start, end) pairs in the payload.
    const kept: number[] = []
    let youngestMs = -1
    let at = 0
    for (let index = 0; index < count; index++) {
      this.badRecord = index
      const start = at
      const recordMs = baseMs + this.#parts.read(payload, at)
      const { headersAt, keyAt, end } = this.#parts
      at = end
      terms.begin(nowMs)
      const fields = headersAt - keyAt
      // This size is an upper bound, because the scheduling headers are removed.
      this.#entries.reserve(bodyHeadBytes + end - keyAt)
      const body = this.#entries.end
      const headers = this.#copyHeaders(payload, body + bodyHeadBytes + fields, terms, nowMs)
      if (terms.problem !== AppendProblem.none) return terms.problem
      if (terms.dueMs < 0) {
        if (terms.idempotencyKey !== '') return AppendProblem.malformed
        kept.push(start, end)
        youngestMs = Math.max(youngestMs, recordMs)
        continue
      }
      if (terms.dueMs > nowMs + delayMsMax) return AppendProblem.tooLate
      const { bytes } = this.#entries
      bytes.set(payload.subarray(keyAt, headersAt), body + bodyHeadBytes)
      const bodyEnd = this.#copiedEnd
      finishBody(bytes, body, bodyEnd, recordMs < 0 ? nowMs : recordMs, headers, fields)
      this.#entries.end = bodyEnd
      this.#entries.put(index, {
        due: terms.dueMs,
        state: terms.state,
        priority: 0,
        attempts: 0,
        token: 0,
        idempotencyKey: terms.idempotencyKey
      }, bodyEnd - body)
      if (terms.idempotencyKey !== '') {
        this.idempotencyKeys.push(terms.idempotencyKey)
        this.idempotencyKeyRecords.push(index)
      }
      this.delayed++
    }
    if (at !== payload.length) throw new RecordError('more bytes than records')
    if (this.delayed > 0 && kept.length > 0) this.rest = frameKept(batch, payload, kept, youngestMs)
    return AppendProblem.none
  }

  /**
   * Copies the headers that stay with the message to position `into` of the entries' bytes, and sets {@link #copiedEnd}
   * to their end. Returns their number.
   */
  #copyHeaders (payload: Uint8Array, into: number, terms: Terms, nowMs: number): number {
    const { bytes } = this.#entries
    const header = this.#header
    header.bytes = payload
    const count = varint(payload, this.#parts.headersAt)
    let at = next
    let end = into
    let left = 0
    for (let i = 0; i < count; i++) {
      const start = at
      const nameBytes = varint(payload, at)
      const nameAt = next
      const valueBytes = varint(payload, nameAt + nameBytes)
      at = next + Math.max(0, valueBytes)
      if (nameBytes < 0 || at > this.#parts.end) throw new RecordError('header longer than its record')
      header.nameAt = nameAt
      header.nameBytes = nameBytes
      header.valueAt = next
      header.valueBytes = valueBytes
      if (terms.take(header, nowMs) || header.is(createdName)) continue
      bytes.set(payload.subarray(start, at), end)
      end += at - start
      left++
    }
    if (count < 0 || at !== this.#parts.end) throw new RecordError('record length does not match its fields')
    this.#copiedEnd = end
    return left
  }
}
