/** Defines the `ringmq archive` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'

export function addArchiveCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'archive',
    'check and repair the archive of tiered topics',
    () => import('./archive-commands.ts')
  )

  add(
    'check [topics...]',
    'find lost objects, and store them again from the brokers (default: all tiered topics)',
    ['check', 'check --deep'],
    commands => commands.checkArchive
  )
    .option('--deep', 'download every object, to find damage that leaves its size unchanged')
    .option('--from-backups <url>', 'take what no broker has from the backups in this folder or s3://BUCKET/PREFIX')
    .option(
      '--archive <url>',
      "with --from-backups: the archive as this machine reaches it (default: the brokers' setting)"
    )

  add(
    'resume',
    'end a suspension of removal, once no copy of this cluster uses its store',
    ['resume'],
    commands => commands.resumeRemoval
  ).option('--archive <url>', "the archive as this machine reaches it (default: the brokers' setting)")

  add(
    'replace-store',
    "go on with an empty store after the archive's loss; without --execute, only show what is lost",
    ['replace-store', 'replace-store --execute'],
    commands => commands.replaceStore
  )
    .option('--execute', 'accept the store, upload what the brokers still have, and delete the lost offsets')
    .option('--keep-lost', 'delete no offsets, so that "archive check --from-backups" can bring them back')
    .option('--archive <url>', "the new store as this machine reaches it (default: the brokers' setting)")
}
