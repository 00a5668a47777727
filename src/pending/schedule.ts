/**
 * The headers by which a client delays a message. Their values are decimal text; `delay-ms` and `delay-level` count from the arrival at the
 * leader.
 *
 * | header | value |
 * |---|---|
 * | `ringmq-deliver-at` | milliseconds since 1970 |
 * | `ringmq-delay-ms` | milliseconds |
 * | `ringmq-delay-level` | 1 to 18, see {@link delayLevels} |
 * | `ringmq-delay-id` | an own id, unique among the pending messages of its partition |
 *
 * Other names that begin with `ringmq-delay` or `ringmq-deliver` are refused: a misspelt header would deliver the message at once.
 */
import { delayLevels } from '../base/domain/delay-levels.ts'
import { DelayProblem } from '../base/domain/delay-problem.ts'
import { parseDuration, timeMsMin } from '../base/text/units.ts'
import type { Header } from './header.ts'
import { RowState } from './rows.ts'

const levelsMs = delayLevels.map(level => parseDuration(level)!)

/** With what the names of all these headers begin. A batch without these bytes delays nothing. */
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

/** Whether a header delays its message, or should. */
export const isSchedule = (header: Header): boolean => header.startsWith(delayStart) || header.startsWith(deliverStart)

/** What the headers of one message say of the way it takes. */
export interface Terms {
  /** Of the row that it becomes. */
  readonly state: number
  /** Milliseconds since 1970; -1: it is an ordinary message, and no row. */
  readonly dueMs: number
  readonly idempotencyKey: string
  readonly problem: DelayProblem
  /** Another message follows. @param nowMs  of the arrival */
  begin(nowMs: number): void
  /** Takes in a header. @returns false: it is another one, which stays with the message */
  take(header: Header, nowMs: number): boolean
}

/** Of a message that may be delayed. */
export class Schedule implements Terms {
  readonly state = RowState.waiting
  /** Milliseconds since 1970; -1: the message is not delayed. */
  dueMs = none
  idempotencyKey = ''
  problem: DelayProblem = DelayProblem.none
  /**
   * Set while the clock has jumped ahead of the date that deliveries go by. A delay that ends within `leftMs` counts
   * from that date, or it would last until the clock is believed. A longer one counts from the clock, or it would end
   * early then.
   */
  clockJump: { readonly dateMs: number, readonly leftMs: number } | undefined

  begin (): void {
    this.dueMs = none
    this.idempotencyKey = ''
    this.problem = DelayProblem.none
  }

  take (header: Header, nowMs: number): boolean {
    if (header.is(names.deliverAt)) this.#takeMoment(header.decimal())
    else if (header.is(names.delayMs)) this.#takeDelay(nowMs, header.decimal())
    else if (header.is(names.level)) this.#takeDelay(nowMs, delayOf(header.decimal()))
    else if (header.is(names.id)) this.#takeId(header.idempotencyKey())
    else if (isSchedule(header)) this.#fail(DelayProblem.unknownHeader)
    else return false
    return true
  }

  #takeId (idempotencyKey: string): void {
    if (idempotencyKey === '' || this.idempotencyKey !== '') return this.#fail(DelayProblem.ownIdMalformed)
    this.idempotencyKey = idempotencyKey
  }

  #takeDelay (nowMs: number, delayMs: number): void {
    this.#takeTime(
      this.clockJump !== undefined && delayMs < this.clockJump.leftMs ? this.clockJump.dateMs : nowMs,
      delayMs
    )
  }

  /** @param atMs  since 1970; -1: the value is no number */
  #takeMoment (atMs: number): void {
    if (atMs > 0 && atMs < timeMsMin) this.#fail(DelayProblem.seconds)
    else this.#takeTime(0, atMs)
  }

  /** @param delayMs  from `fromMs` on; -1: the value is no number; NaN: there is no such level */
  #takeTime (fromMs: number, delayMs: number): void {
    if (this.dueMs !== none) this.#fail(DelayProblem.severalTimes)
    else if (delayMs === none) this.#fail(DelayProblem.malformed)
    else if (Number.isNaN(delayMs)) this.#fail(DelayProblem.unknownLevel)
    else this.dueMs = fromMs + delayMs
  }

  /** The first thing that is wrong is said. */
  #fail (problem: DelayProblem): void {
    if (this.problem === DelayProblem.none) this.problem = problem
  }
}

const delayOf = (level: number): number => level === none ? none : levelsMs[level - 1] ?? NaN
