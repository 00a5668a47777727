/** Defines the `ringmq quota` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'

export function addQuotaCommands (program: Command): void {
  const add = addClientGroup(program, 'quota', 'limit what clients may use', () => import('./quota-commands.ts'))
  const namesClients = (command: Command): Command =>
    command
      .option('--user <name>', "a user, or '*' for each that has no quota of its own")
      .option('--client-id <id>', "a client id, or '*' likewise; with --user, only that user's")
      .option('--ip <address>', "an IP address, or '*' likewise")

  namesClients(add('set', 'set limits, which each broker enforces separately', [
    'set --client-id nightly-export --produce-rate 1MB',
    'set --user shop --produce-rate 10MB --consume-rate 20MB',
    "set --user '*' --request-percentage 50",
    'set --ip 10.0.0.7 --connection-rate 20'
  ], commands => commands.setQuota))
    .option('--produce-rate <size>', 'bytes sent per second, also as delayed messages and jobs')
    .option('--consume-rate <size>', 'bytes fetched per second')
    .option('--request-percentage <n>', "share of one thread's time")
    .option('--mutation-rate <n>', 'partitions created or deleted per second')
    .option('--connection-rate <n>', 'new connections per second, for --ip')
    .option('--connections <n>', 'open connections')
    .addHelpText('after', '\nOther limits of these clients stay. The value "unlimited" removes one.')
  add('list', 'list the quotas', ['list'], commands => commands.listQuotas)
  namesClients(
    add('remove', 'remove all limits of some clients', ['remove --user shop'], commands => commands.removeQuota)
  )
}
