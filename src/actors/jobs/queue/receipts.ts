/**
 * Makes a call take effect once, however often its client sends it. A receipt is a row in the same batch as the call's
 * change, with the call's name as its idempotency key, its lifetime as the TTR, and the response as its body. A
 * debounced put also leaves a *mark*, by which older puts are recognised after its job has gone. See
 * docs/internals/job-control.md.
 */
import { ErrorCode } from '../../../domain/error-code.ts'
import { decode, encodeInPlace } from '../../../base/encoding/msgpack.ts'
import { jobControlLevel } from '../../../base/versions.ts'
import type { JobColumns } from '../../../pending/entries.ts'
import { RowState } from '../../../pending/rows.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { DueRows } from './due-rows.ts'
import { jobBytes } from './job-bodies.ts'
import type { JobParts } from '../job-parts.ts'
import { callOf } from '../job-responses.ts'
import { type JobRequest, reject, type Retried, type RetryToken } from '../messages.ts'

/** The ids of these rows lie between those of pauses and of limits. */
const firstId = 2 ** 52 + 2 ** 49
/** No job can be in this tube, so the names of calls meet no idempotency keys. */
const noTube = ''
/** How long an attempt may still arrive after its client has given up. */
const lateMsMax = 60_000
const keepMsMax = 24 * 3_600_000
/** Expired receipts are removed together at multiples of this time, to save commits. */
const sweepMs = 1000
const removalsPerTurn = 8192
const noBody = new Uint8Array(0)

const clamp = (value: number, min: number, max: number): number => Math.min(max, Math.max(min, value))

/** The receipt of a request whose response is `job-done`. */
export const wasDone = { isDone: true } as const

export type ReceiptsOptions = JobParts<
  'busy' | 'jobLimits' | 'tables' | 'time' | 'featureLevel' | 'responses' | 'entries' | 'bodies' | 'isDiskFull'
>

export class Receipts {
  /** By monotonic time, so that setting the date removes no receipt. */
  #expiring = new DueRows()
  /**
   * By the monotonic time of their writing, plus {@link keepMsMax} to keep it positive. The oldest make way for new
   * ones. If those went that expire first, a client with a long timeout would leave the others no receipts.
   */
  #byAge = new DueRows()
  readonly #options: ReceiptsOptions
  /** Each sender's newest put of a debounce id, by the text of its mark. `id` is that of the mark's row. */
  readonly #newestOfSender = new Map<string, { readonly id: number, readonly sequence: number }>()
  /** The newest put of a debounce id under this leader, with the monotonic time at which its call began. */
  readonly #newest = new Map<string, { readonly id: number, readonly sender: string, readonly calledAt: number }>()
  #nextId = firstId
  /** The monotonic time up to which receipts may have been removed early, by this leader or an earlier one. */
  #forgottenAt = -Infinity

  constructor (options: ReceiptsOptions) {
    this.#options = options
  }

  /** The time until {@link processDue} has work to do. */
  get waitMs (): number {
    const { count, nextDue } = this.#expiring
    if (count === 0) return Infinity
    return count > this.#options.jobLimits.receiptsMax
      ? 0
      : Math.ceil(nextDue / sweepMs) * sweepMs - this.#options.time.now
  }

  /** Opens a request, and returns whether it must be served. If it repeats another, it gets its response here. */
  admit (request: JobRequest & Retried, out: Outbox): boolean {
    const { responses, tables, bodies } = this.#options
    const call = callOf(request)
    if (call !== undefined && responses.calls.has(call)) {
      reject(request, ErrorCode.REQUEST_TIMED_OUT, out, 'an earlier attempt of the request is not committed yet')
      return false
    }
    responses.open.add(request)
    if (call === undefined) return true
    responses.calls.add(call)
    const row = tables.rows.jobs!.findByKey(noTube, call)
    if (row === -1) {
      const { ageMs } = request.retry!
      if (ageMs === 0 || this.#options.time.now - ageMs > this.#forgottenAt) return true
      const text = 'the request may have taken effect; the job queue has had too many others since to tell'
      responses.reject(request, ErrorCode.REQUEST_TIMED_OUT, out, text)
      return false
    }
    bodies.read([row], tables.store, out, ([body]) => {
      // The receipt may have been relocated meanwhile. A storage error would say that the call had no effect.
      if (body === undefined) return responses.reject(request, ErrorCode.REQUEST_TIMED_OUT, out)
      responses.succeed(request, decode<object>(jobBytes(body)!), out)
    })
    return false
  }

  /**
   * Writes a request's receipt into the batch of new rows, or into the current step.
   * @param result  the fields in which the response differs from a rejection; their names are stored
   */
  write (request: JobRequest & Retried, result: object): void {
    if (request.retry === undefined || this.#options.isDiskFull()) return
    this.#put(request.retry, { idempotencyKey: callOf(request)! }, encodeInPlace(result))
  }

  /** Writes the entries of `change` together with the receipt of a request whose response is `job-done`. */
  cover (request: JobRequest & Retried, change: () => void): void {
    if (request.retry === undefined || this.#options.featureLevel() < jobControlLevel) return change()
    this.#options.entries.together(() => {
      this.write(request, wasDone)
      change()
    })
  }

  /**
   * Writes the mark of a debounced put, and returns false if a newer put has come first.
   * @param key  the job's tube and debounce id
   */
  markNewest (retry: RetryToken, key: string): boolean {
    const { sender, sequence, ageMs } = retry
    const mark = `${sender} ${key}`
    if (sequence < (this.#newestOfSender.get(mark)?.sequence ?? 0)) return false
    const id = this.#put(retry, { optional: { mark } }, noBody)
    this.#newestOfSender.set(mark, { id, sequence })
    const calledAt = this.#options.time.now - ageMs
    const rival = this.#newest.get(key)
    if (rival !== undefined && rival.sender !== sender && calledAt < rival.calledAt) return false
    this.#newest.set(key, { id, sender, calledAt })
    return true
  }

  place (row: number): void {
    if (this.#expiring.has(row)) return
    const rows = this.#options.tables.rows
    const [id, mark, sequence] = [rows.id(row), rows.optional.text(row, 'mark'), rows.jobs!.token(row)]
    this.#nextId = Math.max(this.#nextId, id + 1)
    const [now, leftMs] = [this.#options.time.now, rows.due(row) - this.#options.time.dateMs]
    // The clock of the leader that wrote the row may differ from this one.
    this.#expiring.set(row, now + clamp(leftMs, lateMsMax, keepMsMax))
    this.#byAge.set(row, now + clamp(keepMsMax + leftMs - rows.jobs!.ttrMs(row), 1, keepMsMax))
    if (this.#byAge.count === this.#options.jobLimits.receiptsMax) this.#forgetOldest()
    if (mark !== '' && sequence > (this.#newestOfSender.get(mark)?.sequence ?? 0)) {
      this.#newestOfSender.set(mark, { id, sequence })
    }
  }

  processDue (): void {
    for (let left = removalsPerTurn; left > 0 && this.waitMs <= 0; left--) {
      this.#remove(this.#expiring.nextDue <= this.#options.time.now ? this.#expiring.first : this.#forgetOldest())
    }
  }

  move (from: number, to: number): void {
    this.#expiring.move(from, to)
    this.#byAge.move(from, to)
  }

  shrink (end: number): void {
    this.#expiring.shrink(end)
    this.#byAge.shrink(end)
  }

  stop (): void {
    this.#expiring = new DueRows()
    this.#byAge = new DueRows()
    this.#newestOfSender.clear()
    this.#newest.clear()
  }

  /** Stops relying on receipts up to the oldest one, and returns its row. */
  #forgetOldest (): number {
    this.#forgottenAt = Math.max(this.#forgottenAt, this.#byAge.nextDue - keepMsMax)
    return this.#byAge.first
  }

  #put ({ sequence, timeoutMs }: RetryToken, columns: Partial<JobColumns>, body: Uint8Array): number {
    const dateMs = this.#options.time.dateMs
    const keepMs = Math.min(timeoutMs + lateMsMax, keepMsMax)
    const { idempotencyKey = '', optional } = columns
    const state = RowState.receipt
    const row = {
      due: dateMs + keepMs,
      state,
      priority: 0,
      attempts: 0,
      token: sequence,
      idempotencyKey,
      ttrMs: keepMs,
      tube: noTube,
      optional
    }
    this.#options.entries.put(this.#nextId, row, body, dateMs)
    return this.#nextId++
  }

  #remove (row: number): void {
    const { busy, tables, entries } = this.#options
    this.#expiring.delete(row)
    this.#byAge.delete(row)
    if (busy.has(row)) return busy.wait(row, () => this.#remove(row))
    const [id, mark] = [tables.rows.id(row), tables.rows.optional.text(row, 'mark')]
    const key = mark.slice(mark.indexOf(' ') + 1)
    if (this.#newestOfSender.get(mark)?.id === id) this.#newestOfSender.delete(mark)
    if (this.#newest.get(key)?.id === id) this.#newest.delete(key)
    entries.discard(row)
  }
}
