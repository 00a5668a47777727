/** Defines the `ringmq delay` commands, with their flags and help. */
import { type Command, Option } from 'commander'
import { addClientGroup, refuseIdle } from '../client-command.ts'
import { collect } from '../command.ts'

export function addDelayCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'delay',
    'send messages that are delivered later; query, reschedule, release and cancel them',
    () => import('./delay-commands.ts')
  )
  const named = (command: Command): Command =>
    refuseIdle(command, 'topic', 'without --delay-name', flags => !('delayName' in flags))
      .option('--topic <name>', 'topic, for --delay-name')
      .option(
        '--delay-name <name>',
        'names a message in any partition, in place of its id; repeat it for more',
        collect
      )
  const when = (command: Command): Command =>
    command
      .option('--delay <duration>', 'deliver after a delay such as 90s, 30m or P1D')
      .option('--at <time>', 'deliver at a time such as 2026-12-31T18:00:00Z; UTC without a time zone')

  when(
    add('send [topic] [message]', 'send a message that is delivered later; prints its id', [
      "send orders 'check payment' --delay 30m",
      'send orders hello --at 2026-12-31T18:00:00Z --delay-name order-17',
      "send orders 'ship it' --delay-name ship-17 --hold 1d --replace"
    ], commands => commands.sendDelayed)
  )
    .option('--key <text>', 'key of the message')
    .option('--partition <index>', 'partition; by default the key or the name chooses it')
    .option('--header <name=value>', 'a header; repeat it for more', collect)
    .option('--delay-name <name>', 'a name by which to find it; a second message with it is rejected', collect)
    .addOption(new Option('--level <level>').hideHelp())
    .option('--replace', 'cancel the pending message with the same name, instead of being rejected')
    .option('--hold <duration>', 'hold it until it is released, at most this long; --delay counts from the release')
    .option('--cancel <name>', 'when it is delivered, cancel the message with this name')
    .option('--release <name>', 'when it is delivered, release the held message with this name')
    .option('--priority <n>', 'among due messages the smallest goes first (default: 1024)')
  named(add(
    'query [ids...]',
    'show the state and content of messages, or their outcome',
    ['query --topic orders --delay-name order-17 --json'],
    commands => commands.queryDelayed
  ))
  named(add(
    'cancel [ids...]',
    'cancel waiting or held messages',
    ['cancel --topic orders --delay-name order-17'],
    commands => commands.cancelDelayed
  ))
  named(add(
    'release [ids...]',
    'release held messages; their delays count from now',
    ['release --topic orders --delay-name ship-17'],
    commands => commands.releaseDelayed
  ))
  when(
    named(add('reschedule [ids...]', 'change the delivery time of waiting messages', [
      'reschedule --topic orders --delay-name order-17 --delay 2h'
    ], commands => commands.rescheduleDelayed))
  )
  add('list [topic]', 'list the waiting and held messages of a topic by due time', [
    'list orders',
    'list orders --from 2026-12-31 --until 2027-01-01 --count 1000'
  ], commands => commands.listDelayed)
    .option('--from <time>', 'only messages due at or after this time')
    .option('--until <time>', 'only messages due before this time')
    .option('--count <n>', 'maximum number of messages (default: 100)')
  add(
    'stats [topic]',
    'count waiting and delivered messages',
    ['stats', 'stats orders'],
    commands => commands.countDelayed
  )
    .addHelpText('after', '\nDelivered, cancelled and failed are counted since the leader of a partition was elected.')
  named(add(
    'why [ids...]',
    'explain the state and history of messages',
    ['why --topic orders --delay-name order-17'],
    commands => commands.explainDelayed
  ))
}
