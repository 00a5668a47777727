/** Defines the `ringmq transactions` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'
import { yesOption } from '../terminal/confirm.ts'

export function addTransactionCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'transactions',
    'show open transactions and the partitions that they hold up, and abort them',
    () => import('./transaction-commands.ts')
  )

  add(
    'list [topic]',
    'list open transactions, the oldest first',
    ['list', 'list orders', 'list --all'],
    commands => commands.listTransactions
  )
    .option('--all', 'also transactional ids whose last transaction has ended')
  add(
    'describe [id...]',
    'show how far transactions hold up consumers',
    ['describe billing-1'],
    commands => commands.describeTransactions
  )
    .addHelpText(
      'after',
      '\nRead-committed consumers stop at the first message of an open transaction. A dash means unknown.'
    )
  add(
    'abort [id]',
    'abort an open transaction',
    ['abort billing-1'],
    commands => commands.abortTransaction
  )
    .option(...yesOption)
    .addHelpText(
      'after',
      '\nThe producer gets an error at its next request. Brokers also abort any transaction that exceeds its timeout.'
    )
}
