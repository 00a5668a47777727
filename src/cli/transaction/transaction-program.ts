/** `ringmq transactions …`: its commands with their flags and help. */
import type { Command } from 'commander'
import { addClientCommand } from '../client-command.ts'
import { collect, type Session } from '../client-session.ts'
import type { TransactionFlags } from './transaction-commands.ts'

type Commands = typeof import('./transaction-commands.ts')

export function addTransactionCommands (program: Command): void {
  const transactions = program.command('transactions').description(
    'show open transactions and the partitions that they hold up, and abort them'
  )
  const add = (
    name: string,
    about: string,
    lines: readonly string[],
    run: (commands: Commands, session: Session, flags: TransactionFlags) => Promise<void>
  ): Command =>
    addClientCommand<TransactionFlags>(
      transactions,
      name,
      about,
      lines.map(line => `${name} ${line}`.trimEnd()),
      async (session, flags) => await run(await import('./transaction-commands.ts'), session, flags)
    )

  add(
    'list',
    'list open transactions, the oldest first',
    ['', '--topic orders', '--all'],
    (commands, session, flags) => commands.listTransactions(session, flags)
  )
    .option('--topic <name>', 'only those that take part in this topic')
    .option('--all', 'also transactional ids whose last transaction has ended')
  add(
    'describe',
    'show how far transactions hold up consumers',
    ['--id billing-1'],
    (commands, session, flags) => commands.describeTransactions(session, flags)
  )
    .option('--id <id>', 'transactional id; repeat it for more', collect)
    .addHelpText(
      'after',
      '\nConsumers that read only what is committed stop at the first message of an open transaction. A dash stands for what is not known.'
    )
  add(
    'abort',
    'abort an open transaction',
    ['--id billing-1'],
    (commands, session, flags) => commands.abortTransaction(session, flags)
  )
    .option('--id <id>', 'transactional id', collect)
    .addHelpText(
      'after',
      '\nIts producer is told when it goes on. Brokers abort by themselves what is open for longer than its time-out.'
    )
}
