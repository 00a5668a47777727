/** Defines the `ringmq acl` commands, with their flags and help. */
import { type Command, Option } from 'commander'
import { addClientGroup, refuseIdle } from '../client-command.ts'
import { collect } from '../command.ts'
import type { Role } from './roles.ts'

export const roles: Readonly<Record<Role, string>> = {
  producer: 'sends to a --topic, also in transactions, or puts jobs into a --tube',
  consumer: 'reads a --topic as a member of a --group',
  'retrying-consumer': 'consumes, and also creates and uses retry and dead-letter topics',
  'share-consumer': 'like retrying-consumer, and also changes the settings of its --group',
  redrive: 'lists, redrives and drops the dead letters of a --topic and --group',
  worker: 'reserves, finishes and puts the jobs of a --tube',
  submitter: 'puts jobs into a --tube, waits for their results, and cancels or deletes them',
  monitor: 'reads metrics, settings, offsets and lag, but no messages',
  backup: 'makes backups, and can therefore read all messages and password verifiers'
}

const help = `
Roles:
${Object.entries(roles).map(([name, about]) => `  ${name.padEnd(19)}${about}`).join('\n')}
A resource's flag may be repeated. A name that ends with * is a prefix, and '*' stands for all.
The topic '*' includes no tubes.`

export function addAclCommands (program: Command): void {
  const add = addClientGroup(program, 'acl', 'grant, revoke and explain rights', () => import('./acl-commands.ts'))
  const selects = (command: Command): Command =>
    command
      .option('--user <name>', "a user's name, CN=NAME for a certificate, oauth:SUBJECT for a token, or '*' for all")
      .option('--topic <name>', 'topic', (name: string, before?: string) => collect(name, before?.split(',')).join())
      .option('--group <name>', 'consumer group', collect)
      .option('--tube <name>', 'tube of the job queue', collect)
      .option('--transactional-id <id>', 'transactional id, or the producer group of half messages', collect)
      .option('--cluster', 'the cluster itself')
      .option('--literal', 'take a * at the end as part of the name')
  const namesRights = (command: Command): Command =>
    selects(refuseIdle(command, 'dead-letter-suffix', 'without --role', flags => !('role' in flags)))
      .addOption(new Option('--role <role>', 'all rights that such a program needs').choices(Object.keys(roles)))
      .option('--operation <name>', 'instead of a role: Read, Write, Create, Delete, Alter, Describe, All, …', collect)
      .option('--dead-letter-suffix <text>', 'the topicSuffix of the retry policy (default: .dlq)')
      .addHelpText('after', help)
  const changes = (command: Command): Command =>
    namesRights(command)
      .option('--host <ip>', 'an ACL for clients at this address (default: at any)')
      .option('--deny', 'an ACL that denies the operation, whatever others allow')
      .option('--dry-run', 'only show the ACLs')

  changes(add('grant', 'give a user the rights of a role, or single rights', [
    'grant --user shop --role producer --topic orders',
    'grant --user billing --role retrying-consumer --topic orders --group billing',
    'grant --user CN=mailer --role worker --tube emails',
    "grant --user shop --operation Create --operation Delete --topic 'shop-*'"
  ], commands => commands.grant))
    .option('--force', "accept a denial for a name that has no password, or another user's transactional ids")
  selects(add(
    'list',
    'list all ACLs, or those that apply to a user or a resource',
    ['list', 'list --user shop', 'list --topic orders'],
    commands => commands.listAcls
  ))
  namesRights(add(
    'why',
    'explain whether a user has a right or all rights of a role; without --user, this client',
    ['why --user shop --operation Write --topic orders', 'why --user CN=mailer --role worker --tube emails'],
    commands => commands.why
  ))
    .option('--host <ip>', "the user's address (default: that of this client)")
  changes(add(
    'revoke',
    'remove the ACLs that grant creates with the same flags',
    ['revoke --user shop --role producer --topic orders', 'revoke --user billing --all'],
    commands => commands.revoke
  ))
    .option('--all', 'every ACL of the user')
    .option('--ineffective', 'every ACL that list marks as matching nothing')
}
