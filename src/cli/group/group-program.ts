/** Defines the `ringmq group` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'
import { collect } from '../command.ts'
import { yesOption } from '../terminal/confirm.ts'

export function addGroupCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'group',
    'show groups and their lag, and change their offsets and settings',
    async () => ({
      ...await import('./group-commands.ts'),
      ...await import('./group-keys.ts'),
      ...await import('./group-settings.ts')
    })
  )

  add('list', 'list all groups', ['list', 'list --state empty'], commands => commands.listGroups)
    .option('--state <state>', 'only groups in this state, such as stable or empty; repeat it for more', collect)
  add('describe [group...]', 'show members, committed offsets and lag of groups', [
    'describe billing',
    'describe billing shipping --json'
  ], commands => commands.describeGroups)
    .option('--exact-ages', 'download archived messages to find their age (default with --json)')
    .option('--no-exact-ages', "estimate that age from the archive's index (default without --json)")
    .addHelpText(
      'after',
      '\nLag counts the offsets from the committed one to the end of the partition, without those that a share ' +
        'group has finished. Lag in seconds is the age of the first unread message.\nA dash means unknown.'
    )
  add('keys [group]', 'show which keys hold up messages in a share group, and why', [
    'keys mailers',
    'keys mailers --json'
  ], commands => commands.listKeys)
    .addHelpText(
      'after',
      "\nThe offset is that of the key's first unfinished message. Failing keys come first; the others are normal " +
        'in a backlog.\nA dash means that you may not read the topic, or that the message is gone.'
    )
  add('retry [group]', 'try the failed or postponed messages of a share group now', [
    'retry mailers --all',
    'retry mailers --topic orders --partition 0 --offset 17'
  ], commands => commands.retry)
    .option('--key <key>', 'the waiting message of this key, in a group that is ordered by key')
    .option('--all', 'all waiting messages')
    .option('--topic <topic>', 'only in this topic')
    .option('--partition <index>', 'partition of one message, as "group keys" shows it')
    .option('--offset <offset>', 'its offset')
  add('skip [group]', 'skip the message that blocks a key in a share group', [
    'skip mailers --topic orders --partition 0 --offset 17'
  ], commands => commands.skip)
    .requiredOption('--topic <topic>', 'topic of the message, as "group keys" shows it')
    .requiredOption('--partition <index>', 'its partition')
    .requiredOption('--offset <offset>', "its offset, which must be its key's first unfinished one")
    .option('--no-dead-letter', 'do not store it as a dead letter')
    .addHelpText(
      'after',
      "\nThe message first becomes a dead letter. The key's next message then starts, even if a handler is still " +
        'running.'
    )
  add('settings [group]', 'show the settings of a group', ['settings mailers'], commands => commands.showSettings)
  add('alter [group]', 'change settings of a group, even before it exists', [
    'alter mailers --set ringmq.share.order=key --set share.record.lock.duration.ms=1m',
    'alter mailers --set share.delivery.count.limit='
  ], commands => commands.alterGroup)
    .option('--set <name=value>', 'a new value, or NAME= for the default; repeat it for more', collect)
  add('reset-offsets [group]', 'reset the offsets of a group without members; a dry run unless --execute is given', [
    'reset-offsets billing --topic orders --to-earliest',
    'reset-offsets billing --topic orders:0,2 --by-duration 1h --execute',
    'reset-offsets billing --all-topics --to-datetime 2026-12-31T18:00:00Z --execute',
    'reset-offsets mailers --share --topic orders --to-earliest --execute'
  ], commands => commands.resetOffsets)
    .option('--topic <topic>', 'topic, or TOPIC:0,1,2 for some of its partitions; repeat it for more', collect)
    .option('--all-topics', 'all partitions with committed offsets; those of retry topics only with --to-latest')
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
    .option('--share', 'if the group does not exist yet, create it as a share group')
    .option('--dry-run', 'only show the plan: this is the default')
    .option('--execute', 'set the offsets')
  add('delete [group]', 'delete a group without members, or its offsets of a topic', [
    'delete billing',
    'delete billing --topic orders'
  ], commands => commands.deleteGroup)
    .option(
      '--topic <topic>',
      'delete only the committed offsets of this topic, or of TOPIC:0,1,2; repeat it for more',
      collect
    )
    .option(...yesOption)
}
