/** `ringmq dlq …`: its commands with their flags and help. */
import type { Command } from 'commander'
import { addClientCommand } from '../client-command.ts'
import type { Session } from '../client-session.ts'
import type { DlqFlags } from './dlq-commands.ts'

type Commands = typeof import('./dlq-commands.ts')
type Run = (commands: Commands, session: Session, flags: DlqFlags, ids: readonly string[]) => Promise<void>

export function addDlqCommands (program: Command): void {
  const dlq = program.command('dlq').description(
    'show messages that consumers have given up, try them again, or drop them'
  )
  const add = (name: string, about: string, lines: readonly string[], run: Run): Command =>
    addClientCommand<DlqFlags>(
      dlq,
      name,
      about,
      lines,
      async (session, flags, ids) => await run(await import('./dlq-commands.ts'), session, flags, ids)
    )
      .option('--topic <name>', 'the topic that the consumers read')
      .option('--group <name>', 'the group of the consumers; not needed if only one has dead letters of the topic')
  const addFiltered = (name: string, about: string, lines: readonly string[], run: Run): Command =>
    add(name, about, lines, run)
      .option('--key <text>', 'only messages with this key')
      .option('--error <text>', 'only those whose error contains this text')

  addFiltered('list', 'count the dead letters of each group, or list those of one topic', [
    'list',
    'list --topic orders --error timeout'
  ], (commands, session, flags) => commands.listDeadLetters(session, flags))
    .option('--count <n>', 'at most so many (default: 100)')
  add(
    'show <ids...>',
    'show dead letters with their headers and values',
    ['show 0-17 --topic orders'],
    (commands, session, flags, ids) => commands.showDeadLetters(session, flags, ids)
  )
  addFiltered('redrive [ids...]', 'let the group that failed try dead letters again', [
    'redrive 0-17 --topic orders',
    'redrive --topic orders --error timeout',
    'redrive --topic orders --all'
  ], (commands, session, flags, ids) => commands.settleDeadLetters(session, flags, 'redrive', ids))
    .option('--all', 'all dead letters of the topic and group')
    .addHelpText('after', '\nOther groups that read the topic do not get them.')
  addFiltered(
    'drop [ids...]',
    'delete dead letters',
    ['drop 0-17 --topic orders', 'drop --topic orders --all'],
    (commands, session, flags, ids) => commands.settleDeadLetters(session, flags, 'drop', ids)
  )
    .option('--all', 'all dead letters of the topic and group')
}
