/** Defines the `ringmq topic` commands, with their flags and help. */
import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { addClientCommand, type ClientRun } from '../client-command.ts'
import { collect } from '../command.ts'
import type { TopicFlags } from './topic-changes.ts'
import { yesOption } from '../terminal/confirm.ts'

const load = async () => ({ ...await import('./topic-commands.ts'), ...await import('./topic-changes.ts') })

/** Top-level aliases of some `topic` commands, which the help does not list. */
const otherNames: Readonly<Record<string, string>> = {
  'create [topic]': 'create-topic [topic]',
  list: 'list-topics',
  'describe [topic]': 'describe-topic [topic]',
  'delete [topic]': 'delete-topic [topic]'
}

export function addTopicCommands (program: Command): void {
  const topic = program.command('topic').description('create, show, change and delete topics')
  const add = (
    usage: string,
    about: string,
    lines: readonly string[],
    name: keyof Awaited<ReturnType<typeof load>>,
    addFlags = (command: Command): Command => command
  ): void => {
    const run: ClientRun<TopicFlags> = async (session, flags) => await (await load())[name](session, flags)
    addFlags(addClientCommand(topic, usage, about, lines, run))
    const other = otherNames[usage]
    if (other === undefined) return
    addFlags(addClientCommand(program, other, about, lines.map(line => `topic ${line}`), run, { hidden: true }))
  }

  add(
    'create [topic]',
    'create a topic',
    [
      'create demo --partitions 3 --if-not-exists',
      'create demo --set retention.ms=1d --set segment.bytes=64MiB',
      'create prices --set cleanup.policy=compact'
    ],
    'createTopic',
    command =>
      takesSettings(command, 'a topic setting; repeat it for more')
        .option('--partitions <n>', "number of partitions (default: the broker's num_partitions)")
        .option('--replicas <n>', "copies of each partition (default: the broker's default_replication_factor)")
        .option('--if-not-exists', 'succeed if the topic exists and has at least what is asked for; it stays unchanged')
  )
  add(
    'list',
    'list all topics',
    ['list', 'list --internal --json'],
    'listTopics',
    command => command.option('--internal', 'also list internal topics')
  )
  add(
    'describe [topic]',
    'show partitions, leaders, offsets and the archive of a topic',
    ['describe demo'],
    'describeTopic'
  )
  add(
    'delete [topic]',
    'delete a topic and everything in it',
    ['delete demo'],
    'deleteTopic',
    command => command.option(...yesOption)
  )
  add(
    'alter [topic]',
    'change settings of a topic',
    [
      'alter demo --set retention.ms=1d --set ringmq.delay=false',
      'alter demo --set retention.ms='
    ],
    'alterTopic',
    command => takesSettings(command, 'a new value, or NAME= for the default; repeat it for more').option(...yesOption)
  )
  add(
    'add-partitions [topic]',
    'add partitions to a topic',
    [
      'add-partitions demo --partitions 6'
    ],
    'addTopicPartitions',
    command =>
      command.option('--partitions <n>', 'the new total number of partitions')
        .option('--force', 'accept that moved keys break their order, compaction or deduplication')
        .addHelpText('after', '\nMost keys move to another partition. Partitions cannot be removed.')
  )
  add(
    'delete-records [topic]',
    'delete the oldest messages of a topic',
    [
      'delete-records demo --before 2026-01-01',
      'delete-records demo --partition 0 --before 100 --dry-run'
    ],
    'deleteTopicRecords',
    command =>
      command
        .option('--partition <index>', 'only this partition')
        .option(
          '--before <offset-or-time>',
          'delete below an offset, or up to the first message at or after a time such as 2026-12-31T18:00:00Z; ' +
            'latest: all messages; 0=120,1=75: an offset for each partition'
        )
        .option('--dry-run', 'only show what would be deleted')
        .option(...yesOption)
        .addHelpText('after', '\nDisk space is freed when a whole segment is deleted.')
  )
}

/** Adds --set. As in Kafka's tools, `--config NAME=VALUE` also sets a topic setting, unless it names a file. */
function takesSettings (command: Command, about: string): Command {
  return command.option('--set <name=value>', about, collect).hook('preAction', () => {
    const { config = [], set = [] } = command.opts<TopicFlags>()
    const settings = config.filter(word => /^[^/=]+=/.test(word) && !existsSync(word))
    command.setOptionValue('config', config.filter(word => !settings.includes(word)))
      .setOptionValue('set', [...settings, ...set])
  })
}
