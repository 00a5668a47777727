/** Defines the `ringmq dlq` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'
import { addSchemaFlags } from '../messages/schema-flags.ts'
import { yesOption } from '../terminal/confirm.ts'

export function addDlqCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'dlq',
    'show, redrive or drop dead letters: messages that consumers have given up on',
    () => import('./dlq-commands.ts')
  )
  const topicOption = ['--topic <name>', 'the topic that the consumers read'] as const
  const ofGroup = (command: Command): Command =>
    command.option('--group <name>', 'the consumer group; optional if the topic has only one dead-letter topic')
  const filtered = (command: Command): Command =>
    addSchemaFlags(
      ofGroup(command)
        .option('--key <text>', 'only messages with this key')
        .option('--error <text>', 'only messages whose error contains this text'),
      'keys'
    )

  filtered(add('list [topic]', 'count the dead letters of each group, or list those of one topic', [
    'list',
    'list orders --error timeout'
  ], commands => commands.listDeadLetters))
    .option('--count <n>', 'maximum number of dead letters (default: 100)')
  const show = ofGroup(add(
    'show <ids...>',
    'show dead letters with their headers and values',
    ['show 0-17 --topic orders'],
    commands => commands.showDeadLetters
  ))
    .option(...topicOption)
  addSchemaFlags(show, 'decode')
  filtered(add('redrive [ids...]', 'redeliver dead letters to the group that failed to process them', [
    'redrive 0-17 --topic orders',
    'redrive --topic orders --error timeout',
    'redrive --topic orders --all'
  ], commands => (session, flags, ids) => commands.settleDeadLetters(session, flags, 'redrive', ids)))
    .option(...topicOption)
    .option('--all', 'all dead letters of the topic and group')
    .addHelpText('after', '\nOther groups that read the topic do not get them.')
  filtered(add(
    'drop [ids...]',
    'delete dead letters',
    ['drop 0-17 --topic orders', 'drop --topic orders --all'],
    commands => (session, flags, ids) => commands.settleDeadLetters(session, flags, 'drop', ids)
  ))
    .option(...topicOption)
    .option('--all', 'all dead letters of the topic and group')
    .option(...yesOption)
}
