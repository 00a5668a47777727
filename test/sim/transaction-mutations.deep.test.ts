/** The planted bugs of transactions are found. */
import { findAll } from './mutations/find-all.ts'
import * as ofTransactions from './mutations/transactions.ts'

findAll(Object.values(ofTransactions))
