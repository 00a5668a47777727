/** Defines the `ringmq config` commands, with their flags and help. */
import type { Command } from 'commander'
import { addBrokerFlags, type BrokerFlags } from './broker-command.ts'
import { examples } from '../help.ts'

export function addConfigCommands (program: Command): void {
  const config = program.command('config').description('check configuration files, and show the effective settings')
  addBrokerFlags(
    config.command('check <file>').description('list all errors in the configuration file of a broker or a client')
  )
    .addHelpText(
      'after',
      examples('config check broker.yaml', 'config check broker.yaml --raft-addr 127.0.0.1:7001') +
        '\nEnvironment variables and flags apply as they do when a broker starts.'
    )
    .action(async (file: string, flags: BrokerFlags) => (await import('./config-commands.ts')).checkConfig(file, flags))
  addBrokerFlags(config.command('show').description('show every setting with its value and source'))
    .option('--json', 'JSON instead of a table')
    .addHelpText(
      'after',
      examples('config show', 'config show --config broker.yaml --log-flush os') +
        "\nWith a client's file it shows the settings of a client."
    )
    .action(async (flags: BrokerFlags) => await (await import('./config-commands.ts')).showConfig(flags))
}
