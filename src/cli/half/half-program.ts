/** Defines the `ringmq half` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'

export function addHalfCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'half',
    'show half messages whose transactions are in doubt, and decide them',
    () => import('./half-commands.ts')
  )

  add(
    'list [topic]',
    'list half messages that their producers could not decide',
    ['list', 'list orders --all'],
    commands => commands.listHalfMessages
  )
    .option('--all', 'also messages that are still being checked with their producers')
    .option('--count <n>', 'maximum number of messages (default: 100)')
  add(
    'commit <ids...>',
    'commit half messages, which delivers them to consumers',
    ['commit 4f1c22ab-0-17'],
    commands => (session, flags, ids) => commands.decideHalfMessages(session, flags, 'commit', ids)
  )
  add(
    'rollback <ids...>',
    'roll back half messages, which discards them',
    ['rollback 4f1c22ab-0-17'],
    commands => (session, flags, ids) => commands.decideHalfMessages(session, flags, 'rollback', ids)
  )
}
