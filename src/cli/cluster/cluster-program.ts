/** Defines the `ringmq cluster` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup } from '../client-command.ts'
import type { ClusterFlags } from './cluster-commands.ts'

export function addClusterCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'cluster',
    'show and change the brokers of a cluster',
    () => import('./cluster-commands.ts')
  )

  add(
    'status',
    'brokers, controller, and partitions that lack replicas',
    ['status'],
    commands => commands.showStatus
  )
    .option('--internal', 'also list partitions of topics that the brokers keep for themselves')
  waits(
    namesBroker(add(
      'add <broker>',
      'give a broker that has joined its share of all replicas',
      ['add broker-4 --wait'],
      commands => (session, flags: ClusterFlags, [broker]) => commands.addBroker(session, flags, broker!)
    ))
  )
  waits(
    namesBroker(add(
      'drain <broker>',
      'move all replicas away from a broker and keep new ones from it',
      ['drain 3 --wait'],
      commands => (session, flags: ClusterFlags, [broker]) => commands.drainBroker(session, flags, broker!)
    ))
  )
    .option('--undo', 'let the broker take partitions again')
  waits(
    namesBroker(add(
      'move <topic> <partition>',
      'put a partition on other brokers',
      ['move orders 0 --to 4,2,3'],
      commands => (session, flags: ClusterFlags, [topic, partition]) =>
        commands.movePartition(session, flags, topic!, partition!)
    ))
  )
    .option('--to <brokers>', 'brokers by id or name, with commas; the first is the preferred leader')
    .option('--cancel', 'take back a move that is under way')
  namesBroker(add(
    'transfer-leader <topic> <partition>',
    'let another replica lead a partition, now and later',
    ['transfer-leader orders 0 --to 2'],
    commands => (session, flags: ClusterFlags, [topic, partition]) =>
      commands.transferLeader(session, flags, topic!, partition!)
  ))
    .option('--to <broker>', 'broker by id or name')
  add(
    'upgrade',
    'raise the feature level after all brokers are upgraded; there is no way back',
    ['upgrade'],
    commands => commands.upgradeCluster
  )
    .option('--dry-run', 'only tell whether all brokers can work at the next level')
  namesBroker(add(
    'remove <broker>',
    'strike off a broker that is drained and stopped',
    ['remove 3'],
    commands => (session, flags: ClusterFlags, [broker]) => commands.removeBroker(session, flags, broker!)
  ))
}

function namesBroker (command: Command): Command {
  return command
    .option('--id', 'take what names a broker as its number only')
    .option('--name', 'take what names a broker as its node_id only')
}

function waits (command: Command): Command {
  return command
    .option('--dry-run', 'only show what would move')
    .option('--wait', 'until all is there, with a progress bar')
    .option('--wait-timeout <duration>', 'longest wait', '1h')
}
