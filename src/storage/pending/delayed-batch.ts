/**
 * Splits the delayed messages off a client's batch, into a `put`: an internal batch that consumers do not see. Any
 * remaining records form a batch that spans the same offsets as the original.
 *
 * ```
 *  client's batch   0 now   1 in 5 s   2 now   3 in 1 h
 *  entries          put 1, put 3
 *  rest             0 now   3 (was 2)           the last record has the batch's last offset, as clients expect
 * ```
 * A record may have a header that cancels or releases another message at once. That request is stored as a `condition`
 * entry. Unless the record's value is null, the record also stays in the batch, without the header.
 */
import { AppendProblem } from '../../protocol/domain/append-problem.ts'
import { ConditionAction } from '../../protocol/domain/conditions.ts'
import { isDelayHeaderAt } from '../../protocol/domain/delay-headers.ts'
import { baseTimestampOf, recordCountOf } from '../../protocol/record/record-batch.ts'
import { frameKept, next, RecordParts, varint } from '../../protocol/record/record-parts.ts'
import { hasHeader } from '../../protocol/record/record-scan.ts'
import { RecordError } from '../../protocol/record/records.ts'
import { varintLength, writeVarint } from '../../protocol/record/varint.ts'
import { bodyHeadBytes, createdName, finishBody } from './body.ts'
import {
  type Conditions,
  type Forwarding,
  forwardingToken,
  placeSought,
  putCondition,
  type Condition
} from './conditions.ts'
import type { Columns, EntryWriter } from './entries.ts'
import { Header } from './header.ts'
import { SlotState } from './slots.ts'
import { Schedule, type Terms } from './schedule.ts'
import { type Due, dueAfter } from './deadlines.ts'

export interface DelayLimits extends Forwarding {
  /** The longest allowed delay. */
  readonly delayMsMax: number
}

/** A request to cancel, release or replace a pending message, with the index of its record in the batch. */
export interface BatchCondition extends Condition {
  readonly index: number
}

/** Whether any of the uncompressed records from `at` on has a delay header, possibly a misspelt one. */
export const mayDelay = (bytes: Uint8Array, at = 0): boolean => hasHeader(bytes, at, isDelayHeaderAt)

export class DelayedBatch {
  readonly #entries: EntryWriter
  readonly #holds: (name: string) => boolean
  /** The default parser of record headers, which reads the headers that delay a message. */
  readonly schedule = new Schedule()
  readonly #header = new Header()
  readonly #parts = new RecordParts()
  #copiedEnd = 0
  /** The records of the batch being split, minus their cancel and release headers. Undefined if they had none. */
  #edited: Uint8Array | undefined
  /** The index of the record that caused the last problem. */
  badRecord = -1
  /** The number of delayed records that the last call of `split` took out of the client's batch. */
  delayed = 0
  /** The earliest due time among them. */
  firstDueMs = Infinity
  /** The batch's immediate cancels and releases, and its replacements. Replacements also count in `delayed`. */
  conditions: BatchCondition[] = []
  /** The cancels and releases that messages with a delay carry, if those are due already. */
  carried: BatchCondition[] = []
  /** Whether any of `conditions` or `carried` may have to act in another partition. */
  forwards = false
  /** The idempotency keys of the batch's delayed records. No other pending message may have one of them. */
  idempotencyKeys: string[] = []
  /** The index of the record for each idempotency key. */
  idempotencyKeyRecords: number[] = []
  /** The client's batch without the delayed records that {@link split} took out, or undefined if none remains. */
  rest: Uint8Array | undefined

  /** @param holds  returns whether a message with this name waits in the partition */
  constructor (entries: EntryWriter, holds = (_name: string) => false) {
    this.#entries = entries
    this.#holds = holds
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
    limits: DelayLimits,
    terms: Terms = this.schedule
  ): AppendProblem {
    try {
      return this.#split(batch, payload, nowMs, limits, terms)
    } finally {
      this.#header.release()
    }
  }

  /** Drops what the last batch was split into. */
  clear (): void {
    this.idempotencyKeys = []
    this.idempotencyKeyRecords = []
    this.conditions = []
    this.carried = []
    this.forwards = false
    this.rest = this.#edited = undefined
    this.#entries.clear()
  }

  #split (batch: Uint8Array, payload: Uint8Array, nowMs: number, limits: DelayLimits, terms: Terms): AppendProblem {
    const { delayMsMax, forwardsConditions } = limits
    const count = recordCountOf(batch, 0)
    const baseMs = baseTimestampOf(batch, 0)
    this.delayed = 0
    this.firstDueMs = Infinity
    this.clear()
    // The [start, end) byte ranges in `payload` of the records without a delay. These records stay in the batch.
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
      // Reserve room for the whole record. The copy may be smaller, because it leaves out the scheduling headers.
      this.#entries.reserve(bodyHeadBytes + end - keyAt)
      const body = this.#entries.end
      const headers = this.#copyHeaders(payload, body + bodyHeadBytes + fields, terms, nowMs)
      if (terms.problem !== AppendProblem.none) return terms.problem
      const conditions = terms === this.schedule ? this.schedule.conditions : undefined
      if (conditions !== undefined) {
        const hasValue = hasValueAt(payload, keyAt)
        const problem = conditions.check(this.schedule, hasValue, delayMsMax)
        if (problem !== AppendProblem.none) return problem
        if (!conditions.isPending(this.schedule)) {
          if (hasValue) {
            kept.push(start, this.#rewrite(payload, start, headers, body + bodyHeadBytes + fields))
            youngestMs = Math.max(youngestMs, recordMs)
          }
          putCondition(
            this.#entries,
            index,
            conditions.condition!,
            nowMs,
            this.#token(conditions.condition!, payload, limits)
          )
          this.conditions.push({ ...conditions.condition!, index })
          continue
        }
        if (conditions.condition !== undefined && conditions.isDue(this.schedule, nowMs)) {
          this.carried.push({ ...conditions.condition, index })
          this.forwards ||= limits.forwardsByName === true && !this.#holds(conditions.condition.target)
        }
      } else if (terms.dueMs < 0) {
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
      const columns = conditions === undefined ? columnsOf(terms) : this.#columnsOf(conditions, nowMs)
      const isDated = forwardsConditions === true && columns.idempotencyKey !== ''
      this.#put(index, isDated ? { ...columns, token: nowMs } : columns, bodyEnd - body)
    }
    if (at !== payload.length) throw new RecordError('more bytes than records')
    const edited = this.#edited ?? payload
    this.#edited = undefined
    if (this.#entries.count > 0 && kept.length > 0) this.rest = frameKept(batch, edited, kept, youngestMs)
    return AppendProblem.none
  }

  #token ({ target }: Condition, payload: Uint8Array, limits: DelayLimits): number {
    const token = forwardingToken(limits, this.#holds(target), payload, this.#parts.keyAt)
    this.forwards ||= token === placeSought
    return token
  }

  #columnsOf (conditions: Conditions, nowMs: number): Columns & Due {
    return conditions.columns(this.schedule, delayMs => dueAfter(delayMs, nowMs, this.schedule.jump))
  }

  #put (index: number, columns: Columns & Due, bodyBytes: number): void {
    const { state, idempotencyKey } = columns
    this.#entries.put(index, columns, bodyBytes)
    this.delayed++
    this.firstDueMs = Math.min(this.firstDueMs, columns.due)
    if (state === SlotState.condition) {
      this.conditions.push({ action: ConditionAction.replace, target: idempotencyKey, index })
    } else if (idempotencyKey !== '') {
      this.idempotencyKeys.push(idempotencyKey)
      this.idempotencyKeyRecords.push(index)
    }
  }

  /**
   * Rewrites the current record in place in {@link #edited}, without its cancel and release headers, and returns its
   * new end. The headers to keep have already been copied to position `copiedAt` of `#entries.bytes`.
   */
  #rewrite (payload: Uint8Array, start: number, headerCount: number, copiedAt: number): number {
    // The payload belongs to the caller and must not change, so the edits go into a copy, made once per batch.
    const edited = this.#edited ??= new Uint8Array(payload)
    varint(payload, start)
    const fields = payload.subarray(next, this.#parts.headersAt)
    const headers = this.#entries.bytes.subarray(copiedAt, this.#copiedEnd)
    const fieldsAt = writeVarint(fields.length + varintLength(headerCount) + headers.length, edited, start)
    edited.set(fields, fieldsAt)
    const headersAt = writeVarint(headerCount, edited, fieldsAt + fields.length)
    edited.set(headers, headersAt)
    return headersAt + headers.length
  }

  /**
   * Copies the headers that the message keeps into `#entries.bytes`, starting at position `into`. Sets
   * {@link #copiedEnd} to the end of the copy, and returns the number of headers copied.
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

const columnsOf = ({ dueMs, state, idempotencyKey, optional }: Terms): Columns & Due => ({
  due: dueMs,
  state,
  priority: 0,
  attempts: 0,
  token: 0,
  idempotencyKey,
  optional
})

/** Whether the value after the key at `keyAt` is not null. */
function hasValueAt (payload: Uint8Array, keyAt: number): boolean {
  const keyBytes = varint(payload, keyAt)
  return varint(payload, next + Math.max(0, keyBytes)) >= 0
}
