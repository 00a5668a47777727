/** Defines `ringmq top`, with its flags and help. */
import type { Command } from 'commander'
import { addConnectionFlags, type ClientFlags, withSession } from '../client-session.ts'
import { examples } from '../help.ts'

export function addTopCommand (program: Command): void {
  addConnectionFlags(program.command('top').description('show the busiest topics, groups and tubes, live'))
    .option('--interval <duration>', 'time between updates (default: 2s)')
    .option('--once', 'print all rows once and exit, as when the output is not a terminal')
    .option('--json', 'the same as JSON')
    .addHelpText(
      'after',
      `${examples('top', 'top --json')}\nKeys: t, g and j show only topics, groups or job tubes; a shows all; q quits.`
    )
    .action(async (flags: ClientFlags) =>
      await withSession('top', flags, async session => await (await import('./top-command.ts')).top(session, flags))
    )
}
