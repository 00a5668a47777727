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
      .option('--name <name>', "tubes and topics instead: a prefix such as 'shop-*', or a whole name")

  namesClients(add('set', 'set limits for clients, or for tubes and topics', [
    'set --client-id nightly-export --produce-rate 1MB',
    'set --user shop --produce-rate 10MB --consume-rate 20MB',
    "set --user '*' --request-percentage 50",
    'set --ip 10.0.0.7 --connection-rate 20',
    "set --name 'shop-*' --max-jobs 100000 --max-partitions 200"
  ], commands => commands.setQuota))
    .option('--produce-rate <size>', 'bytes sent per second, also as delayed messages and jobs')
    .option('--consume-rate <size>', 'bytes fetched per second')
    .option('--request-percentage <n>', "share of one thread's time")
    .option('--mutation-rate <n>', 'partitions created or deleted per second')
    .option('--connection-rate <n>', 'new connections per second, for --ip')
    .option('--connections <n>', 'open connections')
    .option('--force', 'accept a --user that has no password')
    .option('--max-jobs <n>', 'for --name: unfinished jobs')
    .option('--max-results <n>', 'for --name: finished jobs that keep their results')
    .option('--max-job-keys <n>', 'for --name: fairness keys of jobs')
    .option('--max-tubes <n>', 'for --name: tubes with jobs, results, limits or a pause')
    .option('--max-schedules <n>', 'for --name: schedules of the tubes, and of each partition')
    .option('--max-partitions <n>', 'for --name: partitions')
    .option('--max-waiting-messages <n>', 'for --name: delayed and half messages of each partition')
    .option('--max-producers <n>', 'for --name: idempotent producers of each partition')
    .option('--max-groups <n>', 'for --name: consumer groups of each of the 16 coordinators')
    .option('--max-transactional-ids <n>', 'for --name: transactional ids of each of the 16 coordinators')
    .addHelpText(
      'after',
      '\nOther limits stay. The value "unlimited" removes one.\nEach broker enforces the limits of clients separately.'
    )
  add('list', 'list the quotas of clients', ['list'], commands => commands.listQuotas)
  add('use', 'list the quotas of tubes and topics, with their use', ['use'], commands => commands.showUse)
  namesClients(
    add(
      'remove',
      'remove all limits of some clients or names',
      ['remove --user shop'],
      commands => commands.removeQuota
    )
  )
}
