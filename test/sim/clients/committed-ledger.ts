/**
 * What those see who read committed messages, in a history of its own. In the end it is checked as the history of all
 * readers is: there a transaction's batches count as refused if it was aborted, and as acknowledged if it was
 * committed.
 */
import { check } from '../../system/cluster/checker.ts'
import { type History, nameOf, type Poll, producerOf, type Send, valueOf } from '../../system/cluster/history.ts'
import type { Invariant } from '../invariant.ts'
import type { Transaction } from '../transaction-observations.ts'
import type { World } from '../world.ts'
import { Ledger, type LedgerOptions } from './ledger.ts'

export interface CommittedLedgerOptions extends LedgerOptions {
  /** Of all readers. */
  readonly all: History
  /** Indexes in it of the partitions that transactions write to. */
  readonly keys: readonly number[]
  readonly tell: (what: (invariant: Invariant) => void) => void
}

export class CommittedLedger extends Ledger {
  readonly #world: World
  readonly #options: CommittedLedgerOptions
  /** By the number of their producer in the history. */
  readonly #transactions = new Map<number, Transaction>()

  constructor (world: World, options: CommittedLedgerOptions) {
    super(world, options)
    this.#world = world
    this.#options = options
  }

  /** Records that a chain has written, with those that they are copies of. */
  readonly copies = new Map<number, number>()

  begin (who: string): Transaction {
    const transaction: Transaction = { number: this.#options.all.addProducer({ atomic: true }), who, fate: 'open' }
    this.#transactions.set(transaction.number, transaction)
    return transaction
  }

  isCopy (value: number): boolean {
    return this.copies.has(value)
  }

  /** Its producer was told, or cannot commit it any more. */
  decide (transaction: Transaction, isCommit: boolean): void {
    this.#options.tell(invariant => invariant.transactionDecided?.(transaction, isCommit))
    transaction.fate = isCommit ? 'committed' : 'aborted'
  }

  override poll (poll: Poll): void {
    super.poll(poll)
    for (const number of new Set(poll.values.map(producerOf))) {
      const transaction = this.#transactions.get(number)
      if (transaction !== undefined) this.#options.tell(invariant => invariant.transactionRead?.(transaction))
    }
  }

  /** When everything was read by a last reader. */
  finish (): void {
    const { all, keys } = this.#options
    const { history } = this
    history.producers.push(...all.producers)
    history.keys.push(...all.keys)
    const sends = all.sends.filter(({ key }) => keys.includes(key))
    const parts = this.#brokenParts(sends)
    if (parts.length > 0) return this.#world.violate('AllOrNothing', parts.join('\n'))
    for (const send of sends) history.sends.push({ ...send, outcome: this.#outcomeOf(send) })
    const { anomalies } = check(history, { finished: true })
    if (!anomalies.isEmpty) {
      this.#world.violate('AllOrNothing', `of what readers of committed messages saw\n${anomalies}`)
    }
  }

  /**
   * Each record that was there for a chain has one copy, up to where it has come to, and none behind that.
   * @param ends  exclusive, by partition
   */
  checkChain (ends: ReadonlyMap<number, number>): void {
    const { keys } = this.#options
    const seen = this.history.reads.flatMap(read =>
      'values' in read && this.history.lastReaders.has(read.process)
        ? read.values.map((value, i) => ({ value, offset: read.offsets[i]!, partition: keys.indexOf(read.key) }))
        : []
    )
    const copies = Map.groupBy(seen.filter(({ value }) => this.isCopy(value)), ({ value }) => this.copies.get(value)!)
    for (const { value, offset, partition } of seen) {
      if (this.isCopy(value)) continue
      const due = offset < ends.get(partition)! ? 1 : 0
      const found = copies.get(value) ?? []
      if (found.length === due) continue
      const places = found.map(({ value, offset, partition }) =>
        `${nameOf(value)} at offset ${offset} of partition ${partition}`
      )
      return this.#world.violate(
        'ExactlyOnceChain',
        `${
          nameOf(value)
        } at offset ${offset} of partition ${partition} has ${found.length} copies where ${due} is right: ${
          places.join(', ')
        }`
      )
    }
  }

  #outcomeOf ({ producer, outcome }: Send): Send['outcome'] {
    const fate = this.#transactions.get(producer)?.fate
    return fate === undefined || fate === 'committed' ? outcome : fate === 'asked' ? 'info' : 'fail'
  }

  /** Also of a transaction whose producer does not know what became of it, everything is there or nothing. */
  #brokenParts (sends: readonly Send[]): string[] {
    const { reads, lastReaders } = this.history
    const seen = new Set(reads.flatMap(read => 'values' in read && lastReaders.has(read.process) ? read.values : []))
    return [...Map.groupBy(sends, ({ producer }) => producer)].flatMap(([number, own]) => {
      const transaction = this.#transactions.get(number)
      if (transaction === undefined) return []
      const missing = own.filter(({ first }) => !seen.has(valueOf(number, first)))
      if (missing.length === 0 || missing.length === own.length) return []
      return [
        `transaction ${number} of ${transaction.who}, ${transaction.fate}: ${
          own.length - missing.length
        } batches can be read, and not ${
          missing.map(({ first, key, offset }) =>
            `${number}:${first} at offset ${offset} of ${this.#options.all.keys[key]}`
          ).join(', ')
        }`
      ]
    })
  }
}
