/**
 * The headers that make a record a half message. They are taken off before it is delivered.
 *
 * | header | value |
 * |---|---|
 * | `ringmq-transaction` | `GROUP/TRANSACTION`: the group of producers that knows what became of the transaction, and its id there |
 * | `ringmq-check-after-ms` | when the group is asked for the first time, if it has not decided before; decimal, at most a day |
 *
 * Both names together are the own id of the message's row: so a transaction is prepared once in a partition, and lists name it.
 */
import { DelayProblem } from '../base/domain/delay-problem.ts'
import type { Header } from './header.ts'
import { RowState } from './rows.ts'
import { isSchedule, type Terms } from './schedule.ts'

const checkAfterMsMax = 86_400_000
const names = { transaction: Buffer.from('ringmq-transaction'), checkAfter: Buffer.from('ringmq-check-after-ms') }
const pattern = /^[A-Za-z0-9._-]+\/./s

/** Returns the group of a half message's own id. */
export const producerGroupOf = (idempotencyKey: string): string => idempotencyKey.slice(0, idempotencyKey.indexOf('/'))

export class HalfTerms implements Terms {
  readonly state = RowState.prepared
  idempotencyKey = ''
  /** When the first check is due. */
  dueMs = 0
  readonly #defaultMs: number
  #isMalformed = false
  #isDelayed = false

  /** @param defaultMs  after which a message is checked that does not say when */
  constructor (defaultMs: number) {
    this.#defaultMs = defaultMs
  }

  get problem (): DelayProblem {
    if (this.#isDelayed) return DelayProblem.halfDelayed
    return this.#isMalformed || this.idempotencyKey === '' ? DelayProblem.halfMalformed : DelayProblem.none
  }

  begin (nowMs: number): void {
    this.idempotencyKey = ''
    this.dueMs = nowMs + this.#defaultMs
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
      this.dueMs = nowMs + afterMs
    } else if (isSchedule(header)) this.#isDelayed = true
    else return false
    return true
  }
}
