/** The planted bugs are found, but for those of transactions, which have a file of their own: together they take too long for one. */
import { mutations } from './mutations/all.ts'
import { findAll } from './mutations/find-all.ts'
import * as ofTransactions from './mutations/transactions.ts'

findAll(mutations.filter(mutation => !Object.values(ofTransactions).includes(mutation)))
