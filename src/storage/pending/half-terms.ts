/**
 * These headers mark a *half message*, which stays hidden until its producer commits it. Delivery strips the headers.
 *
 * | header | value |
 * |---|---|
 * | `ringmq-transaction` | `GROUP/TRANSACTION`: the producer group that knows the outcome, and its transaction id |
 * | `ringmq-check-after-ms` | the delay before the first check of an undecided message; decimal, at most a day |
 *
 * `GROUP/TRANSACTION` also serves as the message's idempotency key. So a transaction can be prepared only once per
 * partition, and listings of messages show the transaction's name.
 */
import { AppendProblem } from '../../protocol/domain/append-problem.ts'
import type { Header } from './header.ts'
import { SlotState } from './slots.ts'
import { isSchedule, type Terms } from './schedule.ts'
import { type Deadline, type Due, dueAfter } from './deadlines.ts'
import type { UnconfirmedJump } from '../../base/timing/dates.ts'

const checkAfterMsMax = 86_400_000
const names = { transaction: Buffer.from('ringmq-transaction'), checkAfter: Buffer.from('ringmq-check-after-ms') }
const pattern = /^[A-Za-z0-9._-]+\/./s

/** Returns the producer group from a half message's idempotency key. */
export const producerGroupOf = (idempotencyKey: string): string => idempotencyKey.slice(0, idempotencyKey.indexOf('/'))

export class HalfTerms implements Terms {
  readonly state = SlotState.prepared
  idempotencyKey = ''
  /** When the broker first asks the producer group whether to commit or roll back the message. */
  dueMs: Deadline = 0
  optional: Due['optional']
  readonly #jump: UnconfirmedJump | undefined
  readonly #defaultMs: number
  #isMalformed = false
  #isDelayed = false

  /** @param defaultMs  how long until producers are asked about an undecided message, unless its header sets that */
  constructor (defaultMs: number, jump?: UnconfirmedJump) {
    this.#jump = jump
    this.#defaultMs = defaultMs
  }

  get problem (): AppendProblem {
    if (this.#isDelayed) return AppendProblem.halfDelayed
    return this.#isMalformed || this.idempotencyKey === '' ? AppendProblem.halfMalformed : AppendProblem.none
  }

  begin (nowMs: number): void {
    this.idempotencyKey = ''
    this.#checkAfter(this.#defaultMs, nowMs)
    this.#isMalformed = false
    this.#isDelayed = false
  }

  take (header: Header, nowMs: number): boolean {
    if (header.is(names.transaction)) {
      const idempotencyKey = header.idempotencyKey()
      this.#isMalformed ||= this.idempotencyKey !== '' || !pattern.test(idempotencyKey)
      this.idempotencyKey = idempotencyKey
    } else if (header.is(names.checkAfter)) {
      const afterMs = header.decimal()
      this.#isMalformed ||= afterMs === -1 || afterMs > checkAfterMsMax
      this.#checkAfter(afterMs, nowMs)
    } else if (isSchedule(header)) this.#isDelayed = true
    else return false
    return true
  }

  #checkAfter (delayMs: number, nowMs: number): void {
    const { due, optional } = dueAfter(delayMs, nowMs, this.#jump)
    this.dueMs = due
    this.optional = optional
  }
}
