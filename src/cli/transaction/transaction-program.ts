/** Defines the `ringmq transactions` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'
import { collect } from '../client-session.ts'

export function addTransactionCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'transactions',
    'show open transactions and the partitions that they hold up, and abort them',
    () => import('./transaction-commands.ts')
  )

  add(
    'list',
    'list open transactions, the oldest first',
    ['list', 'list --topic orders', 'list --all'],
    commands => commands.listTransactions
  )
    .option('--topic <name>', 'only transactions that include this topic')
    .option('--all', 'also transactional ids whose last transaction has ended')
  add(
    'describe',
    'show how far transactions hold up consumers',
    ['describe --id billing-1'],
    commands => commands.describeTransactions
  )
    .option('--id <id>', 'transactional id; repeat it for more', collect)
    .addHelpText(
      'after',
      '\nRead-committed consumers stop at the first message of an open transaction. A dash means unknown.'
    )
  add(
    'abort',
    'abort an open transaction',
    ['abort --id billing-1'],
    commands => commands.abortTransaction
  )
    .option('--id <id>', 'transactional id', collect)
    .addHelpText(
      'after',
      '\nThe producer gets an error at its next request. Brokers also abort any transaction that exceeds its timeout.'
    )
}
