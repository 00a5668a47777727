/** Defines `ringmq top`, with its flags and help. */
import type { Command } from 'commander'
import { addClientCommand, refuseIdle } from '../client-command.ts'

export function addTopCommand (program: Command): void {
  const top = addClientCommand(program, 'top', 'show the busiest topics, groups, tubes and clients, live', [
    'top',
    'top --json'
  ], async (session, flags) => await (await import('./top-command.ts')).top(session, flags))
    .option('--interval <duration>', 'time between updates (default: 2s)')
    .option('--once', 'print all rows once and exit, as with --json or when the output is not a terminal')
    .addHelpText(
      'after',
      '\nThe columns lag and read/s count offsets, which include transaction markers.' +
        '\nUsers, client ids and hosts show the last minute, and need Describe on the cluster.' +
        '\nKeys: t, g, j and c show only topics, groups, job tubes or clients; a shows all; q quits.'
    )
  refuseIdle(top, 'interval', 'with --once or --json', flags => 'once' in flags || 'json' in flags)
}
