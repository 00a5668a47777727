/**
 * Who reads committed messages gets none of a transaction before its commit was asked for, and none at all of one that
 * was aborted.
 */
import type { Invariant, Violate } from '../invariant.ts'
import type { Transaction } from '../transaction-observations.ts'

export class AbortedNeverRead implements Invariant {
  readonly #violate: Violate
  readonly #read = new Set<Transaction>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  transactionRead (transaction: Transaction): void {
    this.#read.add(transaction)
    const { number, who, fate } = transaction
    if (fate === 'open' || fate === 'aborted') {
      this.#violate('AbortedNeverRead', `a record of transaction ${number} of ${who} was read, which is ${fate}`)
    }
  }

  transactionDecided (transaction: Transaction, isCommit: boolean): void {
    const { number, who, fate } = transaction
    if (isCommit && fate === 'aborted') {
      this.#violate(
        'AbortedNeverRead',
        `transaction ${number} of ${who} was committed, though it was aborted before that`
      )
    }
    if (!isCommit && this.#read.has(transaction)) {
      this.#violate('AbortedNeverRead', `transaction ${number} of ${who} was aborted, and a record of it was read`)
    }
  }
}
