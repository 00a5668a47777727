/** Defines `ringmq top`, with its flags and help. */
import type { Command } from 'commander'
import { addClientCommand } from '../client-command.ts'

export function addTopCommand (program: Command): void {
  addClientCommand(program, 'top', 'show the busiest topics, groups and tubes, live', [
    'top',
    'top --json'
  ], async (session, flags) => await (await import('./top-command.ts')).top(session, flags))
    .option('--interval <duration>', 'time between updates (default: 2s)')
    .option('--once', 'print all rows once and exit, as with --json or when the output is not a terminal')
    .addHelpText(
      'after',
      '\nThe columns lag and read/s count offsets, which include transaction markers.' +
        '\nKeys: t, g and j show only topics, groups or job tubes; a shows all; q quits.'
    )
}
