/** Defines the `ringmq delay` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'
import { collect } from '../client-session.ts'

export function addDelayCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'delay',
    'send messages that are delivered later; query, reschedule, release and cancel them',
    () => import('./delay-commands.ts')
  )
  const named = (command: Command): Command =>
    command
      .option('--topic <name>', 'topic, for --own-id')
      .option('--own-id <id>', 'idempotency key, in place of the message id; repeat it for more', collect)
      .option('--partition-by <text>', 'the text that chose the partition, if it was not the idempotency key')
  const when = (command: Command): Command =>
    command
      .option('--after <duration>', 'deliver after a delay such as 90s, 30m or P1D')
      .option('--at <time>', 'deliver at a time such as 2026-12-31T18:00:00Z; UTC without a time zone')

  when(
    add('send', 'send a message that is delivered later; prints its id', [
      "send --topic orders --message 'check payment' --after 30m",
      'send --topic orders --message hello --at 2026-12-31T18:00:00Z --own-id order-17',
      "send --topic orders --message 'ship it' --own-id ship-17 --hold 1d --replace"
    ], commands => commands.sendDelayed)
  )
    .option('--topic <name>', 'topic')
    .option('--message <text>', 'text of the message')
    .option('--key <text>', 'key of the message')
    .option('--partition <index>', 'partition, unless an idempotency key chooses it')
    .option('--header <name=value>', 'a header; repeat it for more', collect)
    .option('--own-id <id>', 'idempotency key: another message with this key is rejected while this one waits', collect)
    .option('--level <level>', 'deliver after a predefined delay: 1 to 18, or 1s 5s 10s 30s 1m … 10m 20m 30m 1h 2h')
    .option('--replace', 'cancel the pending message with the same --own-id, instead of being rejected')
    .option('--hold <duration>', 'hold it until it is released, at most this long; --after counts from the release')
    .option('--cancel <own-id>', 'when it is delivered, cancel the message with this idempotency key')
    .option('--release <own-id>', 'when it is delivered, release the held message with this idempotency key')
    .option('--priority <n>', 'among due messages the smallest goes first (default: 1024)')
    .option('--partition-by <text>', 'choose the partition by this text; the same for all messages of a chain')
  named(add(
    'query [ids...]',
    'show the state and content of messages, or their outcome',
    ['query --topic orders --own-id order-17 --json'],
    commands => commands.queryDelayed
  ))
  named(add(
    'cancel [ids...]',
    'cancel waiting or held messages',
    ['cancel --topic orders --own-id order-17'],
    commands => commands.cancelDelayed
  ))
  named(add(
    'release [ids...]',
    'release held messages; their delays count from now',
    ['release --topic orders --own-id ship-17'],
    commands => commands.releaseDelayed
  ))
  when(
    named(add('reschedule [ids...]', 'change the delivery time of waiting messages', [
      'reschedule --topic orders --own-id order-17 --after 2h'
    ], commands => commands.rescheduleDelayed))
  )
  add('list', 'list the waiting and held messages of a topic by due time', [
    'list --topic orders',
    'list --topic orders --from 2026-12-31 --until 2027-01-01 --count 1000'
  ], commands => commands.listDelayed)
    .option('--topic <name>', 'topic')
    .option('--from <time>', 'only messages due at or after this time')
    .option('--until <time>', 'only messages due before this time')
    .option('--count <n>', 'maximum number of messages (default: 100)')
  add(
    'stats',
    'count waiting and delivered messages',
    ['stats', 'stats --topic orders'],
    commands => commands.countDelayed
  )
    .option('--topic <name>', 'only this topic, with its partitions')
    .addHelpText('after', '\nDelivered, cancelled and failed are counted since the leader of a partition was elected.')
  named(add(
    'why [ids...]',
    'explain the state and history of messages',
    ['why --topic orders --own-id order-17'],
    commands => commands.explainDelayed
  ))
}
