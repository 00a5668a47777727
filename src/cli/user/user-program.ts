/** Defines the `ringmq user` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'

export function addUserCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'user',
    'add, list and delete users, and change their passwords',
    () => import('./user-commands.ts')
  )
  const takesPassword = (command: Command): Command =>
    command
      .option('--password-file <file>', 'read the password from a file')
      .option('--password-env <variable>', 'read the password from the environment variable of this name')
      .option('--iterations <n>', 'SCRAM iterations, from 4096 to 16384 (default: 4096)')
      .addHelpText(
        'after',
        '\nWithout these flags, the password comes from a prompt, or from stdin if that is no terminal.'
      )

  takesPassword(add(
    'add <name>',
    'add a user, who has no rights at first',
    ['add shop --password-file shop.password', 'add billing < billing.password'],
    commands => commands.addUser
  ))
    .option('--if-not-exists', 'succeed if the user exists, and leave its password unchanged')
  takesPassword(add(
    'passwd <name>',
    "change a user's password",
    ['passwd shop --password-env NEW_PASSWORD --disconnect', 'passwd shop --keep-connections < new.password'],
    commands => commands.changePassword
  ))
    .option('--disconnect', "close the user's connections, as after a leak")
    .option('--keep-connections', 'leave them open; one of these two flags is required')
    .addHelpText(
      'after',
      '\nEither way, running clients with the old password fail as soon as they need another connection.'
    )
  add('list', 'list the users', ['list'], commands => commands.listUsers)
  add(
    'delete <name>',
    'delete a user and its grants, and close its connections',
    ['delete billing'],
    commands => commands.deleteUser
  )
}
