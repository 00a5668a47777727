/**
 * The headers with which a client delays a message. Times and levels are decimal text. `delay-ms` and `delay-level`
 * count from the message's arrival at the leader.
 *
 * | header | value |
 * |---|---|
 * | `ringmq-deliver-at` | milliseconds since 1970 |
 * | `ringmq-delay-ms` | milliseconds |
 * | `ringmq-delay-level` | 1 to 18, see {@link delayLevels} |
 * | `ringmq-delay-id` | an idempotency key, unique among the pending messages of its partition |
 *
 * Other names that begin with `ringmq-delay` or `ringmq-deliver` are rejected, because a message with a misspelt header
 * would otherwise be delivered at once.
 */
import { delayLevels } from '../base/domain/delay-levels.ts'
import { AppendProblem } from '../base/domain/append-problem.ts'
import { parseDuration, timeMsMin } from '../base/text/units.ts'
import type { Header } from './header.ts'
import { RowState } from './rows.ts'

const levelsMs = delayLevels.map(level => parseDuration(level)!)

/** The common prefix of these headers. A batch that does not contain these bytes has no delayed messages. */
export const scheduleMark = Buffer.from('ringmq-de')
const none = -1

const names = {
  deliverAt: Buffer.from('ringmq-deliver-at'),
  delayMs: Buffer.from('ringmq-delay-ms'),
  level: Buffer.from('ringmq-delay-level'),
  id: Buffer.from('ringmq-delay-id')
}
const delayStart = Buffer.from('ringmq-delay')
const deliverStart = Buffer.from('ringmq-deliver')

/** Whether a header is a scheduling header, possibly a misspelt one. */
export const isSchedule = (header: Header): boolean => header.startsWith(delayStart) || header.startsWith(deliverStart)

/** Parses the headers of one message to determine whether it becomes a pending row, and with which columns. */
export interface Terms {
  /** The initial state of the message's row. */
  readonly state: number
  /** The due time in milliseconds since 1970, or -1 for an ordinary message, which gets no row. */
  readonly dueMs: number
  readonly idempotencyKey: string
  readonly problem: AppendProblem
  /**
   * Resets the state for the next message.
   * @param nowMs  the message's arrival time
   */
  begin(nowMs: number): void
  /** Parses a header. Returns false for an unrelated header, which stays with the message. */
  take(header: Header, nowMs: number): boolean
}

/** Parses the headers that delay a message into its due time and idempotency key. */
export class Schedule implements Terms {
  readonly state = RowState.waiting
  /** The due time in milliseconds since 1970, or -1 if the message is not delayed. */
  dueMs = none
  idempotencyKey = ''
  problem: AppendProblem = AppendProblem.none
  /**
   * Set after the wall clock has jumped forward, while deliveries still follow the time from before the jump
   * (`dateMs`). They switch to the wall clock in `leftMs`. A delay shorter than `leftMs` counts from `dateMs`, or it
   * would last until the switch. A longer delay counts from the wall clock, or it would end early after the switch.
   */
  clockJump: { readonly dateMs: number, readonly leftMs: number } | undefined

  begin (): void {
    this.dueMs = none
    this.idempotencyKey = ''
    this.problem = AppendProblem.none
  }

  take (header: Header, nowMs: number): boolean {
    if (header.is(names.deliverAt)) this.#takeMoment(header.decimal())
    else if (header.is(names.delayMs)) this.#takeDelay(nowMs, header.decimal())
    else if (header.is(names.level)) this.#takeDelay(nowMs, delayOf(header.decimal()))
    else if (header.is(names.id)) this.#takeId(header.idempotencyKey())
    else if (isSchedule(header)) this.#fail(AppendProblem.unknownHeader)
    else return false
    return true
  }

  #takeId (idempotencyKey: string): void {
    if (idempotencyKey === '' || this.idempotencyKey !== '') return this.#fail(AppendProblem.ownIdMalformed)
    this.idempotencyKey = idempotencyKey
  }

  #takeDelay (nowMs: number, delayMs: number): void {
    this.#takeTime(
      this.clockJump !== undefined && delayMs < this.clockJump.leftMs ? this.clockJump.dateMs : nowMs,
      delayMs
    )
  }

  /** @param atMs  milliseconds since 1970, or -1 if the header's value is not a number */
  #takeMoment (atMs: number): void {
    if (atMs > 0 && atMs < timeMsMin) this.#fail(AppendProblem.seconds)
    else this.#takeTime(0, atMs)
  }

  /** @param delayMs  the delay after `fromMs`; -1 if the value is not a number, NaN if the level does not exist */
  #takeTime (fromMs: number, delayMs: number): void {
    if (this.dueMs !== none) this.#fail(AppendProblem.severalTimes)
    else if (delayMs === none) this.#fail(AppendProblem.malformed)
    else if (Number.isNaN(delayMs)) this.#fail(AppendProblem.unknownLevel)
    else this.dueMs = fromMs + delayMs
  }

  /** Records a problem. Only the first one is reported. */
  #fail (problem: AppendProblem): void {
    if (this.problem === AppendProblem.none) this.problem = problem
  }
}

const delayOf = (level: number): number => level === none ? none : levelsMs[level - 1] ?? NaN
