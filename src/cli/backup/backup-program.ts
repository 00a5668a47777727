/** Defines the `ringmq backup` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientCommand } from '../client-command.ts'
import { collect } from '../command.ts'
import { examples } from '../help.ts'
import type { CreateFlags } from './create-command.ts'

export interface StoreFlags {
  readonly store: string
  readonly json?: boolean
}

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
    .option('--exclude <topic>', "leave out a topic's messages; repeat it or use commas for more", collect)
    .option('--full', 'copy everything again, and share nothing with earlier backups')

  addStoreCommand('list', 'list the backups in a store', ['list --store backups'])
    .action(async (flags: StoreFlags) => await (await import('./store-commands.ts')).list(flags))

  addStoreCommand('verify [id]', 'download a backup and check it (default: the newest)', ['verify --store backups'])
    .action(async (id: string | undefined, flags: StoreFlags) =>
      await (await import('./store-commands.ts')).verify(id, flags)
    )
}
