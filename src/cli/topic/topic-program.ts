/**
 * Defines the `ringmq topic` commands, with their flags and help. Four of them also have a legacy top-level name, such
 * as `create-topic`.
 */
import type { Command } from 'commander'
import { addClientFlags, addConnectionFlags, type Session, withSession, withTopicSettings } from '../client-session.ts'
import { examples } from '../help.ts'
import type { TopicFlags } from './topic-changes.ts'

interface TopicCommand {
  readonly name: string
  /** The legacy top-level name. A command that has one accepts all flags of the legacy command line. */
  readonly original?: string
  readonly about: string
  /** The shared legacy flags that this command uses and shows in its help. */
  readonly uses?: readonly string[]
  readonly flags?: ReadonlyArray<[flag: string, about: string]>
  /** Whether `--config` also accepts topic settings. */
  readonly hasSettings?: boolean
  readonly examples: readonly string[]
  readonly note?: string
  readonly load: () => Promise<(session: Session, flags: TopicFlags) => Promise<void>>
}

const present = async (): Promise<typeof import('./topic-commands.ts')> => await import('./topic-commands.ts')
const changes = async (): Promise<typeof import('./topic-changes.ts')> => await import('./topic-changes.ts')
const json: [string, string] = ['--json', 'JSON instead of a table']
const topicFlag: [string, string] = ['--topic <name>', 'topic']

const commands: readonly TopicCommand[] = [
  {
    name: 'create',
    original: 'create-topic',
    about: 'create a topic',
    uses: ['topic', 'partitions', 'replicas'],
    flags: [['--if-not-exists', 'succeed if the topic exists, and leave it unchanged']],
    hasSettings: true,
    examples: [
      '--topic demo --partitions 3',
      '--topic demo --config retention.ms=86400000 --config segment.bytes=67108864',
      '--topic prices --config cleanup.policy=compact'
    ],
    note: '--config NAME=VALUE sets a topic setting; repeat it for more.',
    load: async () => (await present()).createTopic
  },
  {
    name: 'list',
    original: 'list-topics',
    about: 'list all topics',
    uses: [],
    flags: [json, ['--internal', 'also list internal topics']],
    examples: ['', '--internal --json'],
    load: async () => (await present()).listTopics
  },
  {
    name: 'describe',
    original: 'describe-topic',
    about: 'show partitions, leaders and offsets of a topic',
    uses: ['topic'],
    flags: [json],
    examples: ['--topic demo'],
    load: async () => (await present()).describeTopic
  },
  {
    name: 'delete',
    original: 'delete-topic',
    about: 'delete a topic and everything in it',
    uses: ['topic'],
    examples: ['--topic demo'],
    load: async () => (await present()).deleteTopic
  },
  {
    name: 'alter',
    about: 'change settings of a topic',
    flags: [topicFlag],
    hasSettings: true,
    examples: [
      '--topic demo --config retention.ms=86400000 --config ringmq.delay=true',
      '--topic demo --config retention.ms='
    ],
    note: '--config NAME=VALUE changes a topic setting, and NAME= restores its default; repeat it for more. ' +
      'describe-topic shows those that are set.',
    load: async () => (await present()).alterTopic
  },
  {
    name: 'add-partitions',
    about: 'add partitions to a topic',
    flags: [topicFlag, ['--partitions <n>', 'the new total number of partitions']],
    examples: ['--topic demo --partitions 6'],
    note: 'Most keys move to another partition, so the order between older and newer messages of a key is lost. ' +
      'Partitions cannot be removed.',
    load: async () => (await changes()).addTopicPartitions
  },
  {
    name: 'delete-records',
    about: 'delete the oldest messages of a topic',
    flags: [
      topicFlag,
      ['--partition <index>', 'only this partition'],
      [
        '--before <offset-or-time>',
        'delete below an offset, or up to the first message at or after a time such as 2026-12-31T18:00:00Z; ' +
        'latest: all messages'
      ],
      ['--dry-run', 'only show what would be deleted'],
      json
    ],
    examples: ['--topic demo --before 2026-01-01', '--topic demo --partition 0 --before 100 --dry-run'],
    note: 'Consumers no longer get these messages. Disk space is freed when a whole segment is deleted.',
    load: async () => (await changes()).deleteTopicRecords
  }
]

export function addTopicCommands (program: Command): void {
  const topic = program.command('topic').description('create, show, change and delete topics')
  for (const command of commands) {
    if (command.original !== undefined) add(program.command(command.original), command.original, command)
    add(topic.command(command.name), `topic ${command.name}`, command)
  }
}

function add (
  command: Command,
  words: string,
  { about, uses, flags = [], hasSettings, examples: lines, note, load }: TopicCommand
): void {
  command.description(about)
  if (uses === undefined) addConnectionFlags(command)
  else addClientFlags(command, uses)
  for (const [flag, about] of flags) command.option(flag, about)
  command
    .addHelpText(
      'after',
      examples(...lines.map(line => `${words} ${line}`.trimEnd())) + (note === undefined ? '' : `\n${note}`)
    )
    .action(async (given: TopicFlags) => {
      const flags = hasSettings === true ? withTopicSettings(given) : given
      const run = await load()
      await withSession(words, flags, async session => await run(session, flags))
    })
}
