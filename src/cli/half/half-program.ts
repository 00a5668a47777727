/** `ringmq half …`: its commands with their flags and help. */
import type { Command } from 'commander'
import { addClientCommand } from '../client-command.ts'
import type { Session } from '../client-session.ts'
import type { HalfFlags } from './half-commands.ts'

type Commands = typeof import('./half-commands.ts')
type Run = (commands: Commands, session: Session, flags: HalfFlags, ids: readonly string[]) => Promise<void>

export function addHalfCommands (program: Command): void {
  const half = program.command('half').description(
    'show half messages whose transactions are in doubt, and decide them'
  )
  const add = (name: string, about: string, lines: readonly string[], run: Run): Command =>
    addClientCommand<HalfFlags>(
      half,
      name,
      about,
      lines,
      async (session, flags, ids) => await run(await import('./half-commands.ts'), session, flags, ids)
    )

  add(
    'list',
    'list half messages that their producers could not decide',
    ['list', 'list --topic orders --all'],
    (commands, session, flags) => commands.listHalfMessages(session, flags)
  )
    .option('--topic <name>', 'only those of this topic')
    .option('--all', 'also those whose producers are still asked')
    .option('--count <n>', 'at most so many (default: 100)')
  add(
    'commit <ids...>',
    'send half messages to consumers',
    ['commit 4f1c22ab-0-17'],
    (commands, session, flags, ids) => commands.decideHalfMessages(session, flags, 'commit', ids)
  )
  add(
    'rollback <ids...>',
    'drop half messages',
    ['rollback 4f1c22ab-0-17'],
    (commands, session, flags, ids) => commands.decideHalfMessages(session, flags, 'rollback', ids)
  )
}
