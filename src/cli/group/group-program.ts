/** Defines the `ringmq group` commands, with their flags and help. */
import type { Command } from 'commander'
import { addConnectionFlags, collect, type Session, withSession } from '../client-session.ts'
import type { GroupFlags } from './group-commands.ts'
import { examples } from '../help.ts'

type Commands = typeof import('./group-commands.ts')

export function addGroupCommands (program: Command): void {
  const group = program.command('group').description(
    'show consumer groups and their lag, and reset their offsets'
  )
  const add = (
    name: string,
    about: string,
    lines: readonly string[],
    select: (commands: Commands) => (session: Session, flags: GroupFlags) => Promise<void>
  ): Command =>
    addConnectionFlags(group.command(name).description(about))
      .option('--json', 'JSON instead of tables')
      .addHelpText('after', examples(...lines.map(line => `group ${name} ${line}`.trimEnd())))
      .action(async (flags: GroupFlags) => {
        // --topic is repeatable here, but the shared client settings hold only one topic, so it is not passed to them.
        const { topic, ...shared } = flags
        await withSession(
          `group ${name}`,
          shared,
          async session => await select(await import('./group-commands.ts'))(session, flags)
        )
      })

  add(
    'list',
    'list all groups',
    ['', '--state empty'],
    commands => commands.listGroups
  )
    .option('--state <state>', 'only groups in this state, such as stable or empty; repeat it for more', collect)
  add('describe', 'show members, committed offsets and lag of groups', [
    '--group billing',
    '--group billing --group shipping --json'
  ], commands => commands.describeGroups)
    .option('--group <name>', 'group; repeat it for more', collect)
    .addHelpText(
      'after',
      '\nLag counts the offsets from the committed one to the end of the partition. ' +
        'Lag in seconds is the age of the first unread message.\nA dash means unknown.'
    )
  add('reset-offsets', 'reset the offsets of a group without members; a dry run unless --execute is given', [
    '--group billing --topic orders --to-earliest',
    '--group billing --topic orders:0,2 --by-duration 1h --execute',
    '--group billing --all-topics --to-datetime 2026-12-31T18:00:00Z --execute'
  ], commands => commands.resetOffsets)
    .option('--group <name>', 'group', collect)
    .option('--topic <topic>', 'topic, or TOPIC:0,1,2 for some of its partitions; repeat it for more', collect)
    .option('--all-topics', 'all partitions for which the group has committed offsets')
    .option('--to-earliest', 'to the oldest message')
    .option('--to-latest', 'to the end: only new messages will be read')
    .option('--to-offset <offset>', 'to this offset')
    .option(
      '--to-datetime <time>',
      'to the first message at or after a time such as 2026-12-31T18:00:00Z; UTC without a time zone'
    )
    .option('--by-duration <duration>', 'to the first message of the last 30m, 1h or PT1H')
    .option('--shift-by <n>', 'forwards by this many offsets, or backwards if negative')
    .option('--to-current', 'to the committed offset, or to the end where there is none')
    .option('--dry-run', 'only show the plan: this is the default')
    .option('--execute', 'set the offsets')
  add('delete', 'delete a group without members, or its offsets of a topic', [
    '--group billing',
    '--group billing --topic orders'
  ], commands => commands.deleteGroup)
    .option('--group <name>', 'group', collect)
    .option(
      '--topic <topic>',
      'delete only the committed offsets of this topic, or of TOPIC:0,1,2; repeat it for more',
      collect
    )
}
