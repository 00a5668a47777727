/** What transactions come to once in years, or with thousands of producers, happens in a run of a minute. */
import { filingLimits } from '../../src/actors/partition/transactions/aborted-filing.ts'
import { endingLimits } from '../../src/actors/coordinator/transactions/endings.ts'
import { transactionConfigDefaults } from '../../src/actors/coordinator/transactions/transaction-config.ts'
import type { TransactionsShape } from './swarm.ts'
import { adjust, undoAll } from './undo.ts'

/** @returns how to take that back */
export function tuneTransactions (shape: TransactionsShape | undefined): () => void {
  if (shape === undefined) return () => {}
  const { epochMax, requestsMax } = shape
  return undoAll(
    adjust(filingLimits, { rangesMax: 3 }),
    adjust(transactionConfigDefaults, { epochMax }),
    adjust(endingLimits, { requestsMax, retriesMax: requestsMax / 4 })
  )
}
