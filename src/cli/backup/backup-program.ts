/** Defines the `ringmq backup` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientCommand, refuseIdle } from '../client-command.ts'
import { collect } from '../command.ts'
import { examples } from '../help.ts'
import type { CompareFlags } from './compare-command.ts'
import type { CreateFlags } from './create-command.ts'
import type { ReplayFlags } from './replay-command.ts'
import type { SalvageFlags } from './salvage-command.ts'
import type { StoreFlags } from './store-commands.ts'

const storeFlag = ['--store <url>', 'where the backups are kept: a folder, or s3://BUCKET/PREFIX'] as const

export function addBackupCommands (program: Command): void {
  const backup = program.command('backup').description('back up a running cluster, and recover data')
  /** Adds a command that needs no running broker. */
  const addStoreCommand = (usage: string, about: string, lines: readonly string[]): Command =>
    backup.command(usage).description(about)
      .requiredOption(...storeFlag)
      .option('--json', 'print JSON instead of text')
      .addHelpText('after', examples(...lines.map(line => `backup ${line}`)))

  addClientCommand<CreateFlags>(
    backup,
    'create',
    'back up the cluster; copies only what the store lacks',
    ['create --store backups', 'create --store backups --keep 24 --rate 50MB --exclude demo'],
    async (session, flags) => await (await import('./create-command.ts')).createBackups(session, flags)
  )
    .requiredOption(...storeFlag)
    .option('--every <duration>', 'keep running, and start a backup at this interval, such as 1h')
    .option('--keep <count>', "after a successful backup, keep only this many of the cluster's backups (default: all)")
    .option('--rate <size>', 'read at most this many bytes a second, such as 50MB')
    .option(
      '--exclude <topic>',
      "leave out a topic's messages, or with --from-kafka the whole topic; repeat it or use commas for more",
      collect
    )
    .option('--full', 'copy everything again, and share nothing with earlier backups')
    .option(
      '--archive <url>',
      "the archive of tiered topics, as this machine reaches it (default: the brokers' setting)"
    )
    .option('--without-archive', 'do not copy archived messages; a restore then takes them from the archive')
    .option('--from-kafka', 'import Apache Kafka with the same offsets; --broker and the login then name Kafka')
    .option('--final', 'with --from-kafka: fail unless all clients have stopped and nothing changes during the run')
    .option(
      '--tier <topic>',
      'with --from-kafka: turn on tiered storage for a topic; repeat it or use commas for more',
      collect
    )

  addStoreCommand('list', 'list the backups in a store', ['list --store backups'])
    .action(async (flags: StoreFlags) => await (await import('./store-commands.ts')).list(flags))

  addStoreCommand('verify [id]', 'download a backup and check it (default: the newest)', ['verify --store backups'])
    .action(async (id: string | undefined, flags: StoreFlags) =>
      await (await import('./store-commands.ts')).verify(id, flags)
    )

  addStoreCommand(
    'repair [id]',
    'make a backup from the intact parts of a damaged one, and list the losses (default: the newest)',
    ['repair --store backups']
  ).action(async (id: string | undefined, flags: StoreFlags) =>
    await (await import('./store-commands.ts')).repair(id, flags)
  )

  addClientCommand<ReplayFlags>(
    backup,
    'replay [id]',
    "produce a topic's messages from a backup or an archive into a new topic (default: the newest backup that has it)",
    ['replay --store backups --topic orders --as orders-2'],
    async (...given) => await (await import('./replay-command.ts')).replayTopic(...given)
  )
    .option(...storeFlag)
    .option('--topic <name>', 'the topic in the backup or archive')
    .option('--as <name>', 'the topic to create, which must not exist (default: the same name)')
    .option(
      '--archive <url>',
      'the archive to replay, or with --store the one with the history that the backup lacks ' +
        '(default: the one that it names)'
    )
    .option('--without-deleted', 'without --store: leave out the messages that had expired or been deleted')

  addClientCommand<CompareFlags>(
    backup,
    'compare',
    'compare this cluster with the Kafka that it was imported from; fails if they differ',
    ['compare --kafka kafka-1:9092', 'compare --kafka-profile kafka.properties --full --exclude demo'],
    async (session, flags) => await (await import('./compare-command.ts')).compareWithKafka(session, flags)
  )
    .option('--kafka <host:port>', 'any broker of Kafka; repeat it or use commas for more', collect)
    .option('--kafka-profile <name>', "Kafka's brokers and login: a profile, or Kafka's client.properties")
    .option('--exclude <topic>', 'leave out a topic, as in the import; repeat it or use commas for more', collect)
    .option('--full', 'compare all messages (default: the last ones of each partition)')

  const salvage = addStoreCommand(
    'salvage',
    'make a backup from the data folders of stopped brokers, after a majority is lost',
    ['salvage --data-dir survivor-1 --store backups', 'salvage --finish --store backups']
  )
    .option('--data-dir <folder>', "first, for each survivor: upload this copy of the broker's data folder")
    .option('--finish', 'then, once: make a backup from the newest copy of each partition, and list the losses')
    .option(
      '--archive <url>',
      'with --finish: search this archive for messages of tiered topics that no survivor or backup has'
    )
    .option('--skip-interrupted', 'with --finish: go on without the uploads that have not ended')
    .option('--cluster <id>', 'the cluster, if the store has several or the folder has lost its identity')
    .addHelpText('after', '\nFor all steps, see docs/operations/disasters.md.')
    .action(async (flags: SalvageFlags) => await (await import('./salvage-command.ts')).salvage(flags))
  for (const name of ['archive', 'skip-interrupted']) {
    refuseIdle(salvage, name, 'without --finish', flags => !('finish' in flags))
  }
}
