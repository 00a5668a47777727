/** Defines the `ringmq ordered` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'

export function addOrderedCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'ordered',
    'show and renew how ordered messages are spread over partitions',
    () => import('./ordered-commands.ts')
  )

  add(
    'list [topic]',
    'list topics with ordered messages',
    ['list'],
    commands => commands.listOrdered
  )
  add(
    'describe <groups...>',
    'show the partitions of message groups',
    ['describe customer-7 --topic orders'],
    commands => commands.describeGroups
  )
    .option('--topic <name>', 'their topic')
  add(
    'release [topic]',
    'free the slots of a topic that all groups have read, so that added partitions get their share',
    ['release events --delete-messages'],
    commands => commands.releaseOrdered
  )
    .option('--delete-messages', 'delete its messages, which a later group would read out of order')
    .option('--old-producers-stopped', 'confirm that no ordered producer of an earlier version or other library runs')
}
