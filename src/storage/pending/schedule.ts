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
 * {@link Conditions} reads the other names that begin with `ringmq-delay` or `ringmq-deliver`. It rejects unknown ones,
 * because a message with a misspelt header would otherwise be delivered at once.
 */
import { isDelayHeaderAt } from '../../protocol/domain/delay-headers.ts'
import { delayLevels } from '../../protocol/domain/delay-levels.ts'
import { AppendProblem } from '../../protocol/domain/append-problem.ts'
import { parseDuration, timeMsMin } from '../../base/text/units.ts'
import { Conditions } from './conditions.ts'
import type { Header } from './header.ts'
import { SlotState } from './slots.ts'
import { type Deadline, type Due, dueAfter, fixedDeadline, machineColumns } from './deadlines.ts'
import type { UnconfirmedJump } from '../../base/timing/dates.ts'

const levelsMs = delayLevels.map(level => parseDuration(level)!)

const none = -1

const names = {
  deliverAt: Buffer.from('ringmq-deliver-at'),
  delayMs: Buffer.from('ringmq-delay-ms'),
  level: Buffer.from('ringmq-delay-level'),
  id: Buffer.from('ringmq-delay-id')
}

/** Whether a header is a scheduling header, possibly a misspelt one. */
export const isSchedule = ({ bytes, nameAt, nameBytes }: Header): boolean => isDelayHeaderAt(bytes, nameAt, nameBytes)

/** Parses a message's headers to decide whether the message must wait, and if so, in what state and until when. */
export interface Terms {
  /** The `SlotState` with which the message enters the pending store. */
  readonly state: number
  /** The due time in milliseconds since 1970, or -1 for an ordinary message, which is delivered at once. */
  readonly dueMs: Deadline
  readonly optional: Due['optional']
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
  readonly state = SlotState.waiting
  /** The due time in milliseconds since 1970, or -1 if the message is not delayed. */
  dueMs = fixedDeadline(none)
  optional: Due['optional']
  /** The delay that {@link dueMs} was computed from, or -1. */
  delayMs = none
  idempotencyKey = ''
  /** The message's cancel, release, replace, hold and priority headers, or undefined if it has none. */
  conditions: Conditions | undefined
  problem: AppendProblem = AppendProblem.none
  jump: UnconfirmedJump | undefined

  begin (): void {
    this.dueMs = this.delayMs = fixedDeadline(none)
    this.conditions = this.optional = undefined
    this.idempotencyKey = ''
    this.problem = AppendProblem.none
  }

  take (header: Header, nowMs: number): boolean {
    if (header.is(names.deliverAt)) this.#takeMoment(header.decimal())
    else if (header.is(names.delayMs)) this.#takeDelay(nowMs, header.decimal())
    else if (header.is(names.level)) this.#takeDelay(nowMs, delayOf(header.decimal()))
    else if (header.is(names.id)) this.#takeId(header.idempotencyKey())
    else if (isSchedule(header)) this.#fail((this.conditions ??= new Conditions()).take(header))
    else return false
    return true
  }

  #takeId (idempotencyKey: string): void {
    if (idempotencyKey === '' || this.idempotencyKey !== '') return this.#fail(AppendProblem.idempotencyKeyMalformed)
    this.idempotencyKey = idempotencyKey
  }

  #takeDelay (nowMs: number, delayMs: number): void {
    this.delayMs = delayMs
    const { due, optional } = dueAfter(delayMs, nowMs, this.jump)
    this.optional = optional
    this.#takeTime(due, delayMs)
  }

  /** @param atMs  milliseconds since 1970, or -1 if the header's value is not a number */
  #takeMoment (atMs: number): void {
    this.optional = machineColumns(this.jump)
    if (atMs > 0 && atMs < timeMsMin) this.#fail(AppendProblem.seconds)
    else this.#takeTime(fixedDeadline(atMs), atMs)
  }

  /** @param value  the header's delay or time; -1 if it is not a number, NaN for an unknown `ringmq-delay-level` */
  #takeTime (dueMs: Deadline, value: number): void {
    if (this.dueMs !== none) this.#fail(AppendProblem.severalTimes)
    else if (value === none) this.#fail(AppendProblem.malformed)
    else if (Number.isNaN(value)) this.#fail(AppendProblem.unknownLevel)
    else this.dueMs = dueMs
  }

  /** Records a problem. Only the first one is reported. */
  #fail (problem: AppendProblem): void {
    if (this.problem === AppendProblem.none) this.problem = problem
  }
}

const delayOf = (level: number): number => level === none ? none : levelsMs[level - 1] ?? NaN
