/** `ringmq ordered …`: its commands with their flags and help. */
import type { Command } from 'commander'
import { addClientCommand } from '../client-command.ts'
import type { ClientFlags, Session } from '../client-session.ts'

type Commands = typeof import('./ordered-commands.ts')
type Run = (commands: Commands, session: Session, flags: ClientFlags, groups: readonly string[]) => Promise<void>

export function addOrderedCommands (program: Command): void {
  const ordered = program.command('ordered').description('show how ordered messages are spread over partitions')
  const add = (name: string, about: string, lines: readonly string[], run: Run): Command =>
    addClientCommand<ClientFlags>(
      ordered,
      name,
      about,
      lines,
      async (session, flags, groups) => await run(await import('./ordered-commands.ts'), session, flags, groups)
    )

  add(
    'list',
    'list topics with ordered messages',
    ['list'],
    (commands, session, flags) => commands.listOrdered(session, flags)
  )
    .option('--topic <name>', 'only this topic')
  add(
    'describe <groups...>',
    'show the partitions of message groups',
    ['describe customer-7 --topic orders'],
    (commands, session, flags, groups) => commands.describeGroups(session, flags, groups)
  )
    .option('--topic <name>', 'their topic')
}
