/** Defines the `ringmq cluster` commands, with their flags and help. */
import type { Command } from 'commander'
import { addClientGroup, refuseIdle } from '../client-command.ts'
import type { ClusterFlags } from './cluster-commands.ts'
import type { LogLevelFlags } from './log-level-command.ts'
import { collect } from '../command.ts'

export function addClusterCommands (program: Command): void {
  const add = addClientGroup(
    program,
    'cluster',
    'show and change the brokers of a cluster',
    () => import('./cluster-commands.ts')
  )

  add(
    'status',
    'show brokers, the controller and under-replicated partitions',
    ['status'],
    commands => commands.showStatus
  )
    .option('--internal', 'also list the partitions of internal topics')
  waits(
    namesBroker(add(
      'add <broker>',
      'move a fair share of the replicas to a broker, and admit it if it was removed',
      ['add broker-4 --wait'],
      commands => (session, flags: ClusterFlags, [broker]) => commands.addBroker(session, flags, broker!)
    ))
  )
  waits(
    namesBroker(add(
      'drain <broker>',
      'move all replicas off a broker and place no new ones on it',
      ['drain 3 --wait'],
      commands => (session, flags: ClusterFlags, [broker]) => commands.drainBroker(session, flags, broker!)
    ))
  )
    .option('--undo', 'allow replicas on the broker again')
  waits(
    add(
      'rebalance',
      'plan the moves that spread all partitions evenly over racks and brokers',
      ['rebalance', 'rebalance --execute --throttle 50MB --wait'],
      commands => commands.rebalance
    )
      .option('--execute', 'run the plan instead of only showing it')
      .option('--replicas <n>', 'give this many replicas to the partitions that have fewer')
      .option('--throttle <size>', 'bytes per second that a broker may send or receive for moves; 0 for no limit')
      .option('--cancel', 'end a running rebalance, and take back its unfinished moves')
  )
  waits(
    namesBroker(add(
      'move <topic> <partition>',
      'reassign a partition to other brokers',
      ['move orders 0 --to 4,2,3'],
      commands => (session, flags: ClusterFlags, [topic, partition]) =>
        commands.movePartition(session, flags, topic!, partition!)
    ))
  )
    .option('--to <brokers>', 'comma-separated broker ids or names; the first is the preferred leader')
    .option('--replicas <n>', 'the number of these brokers; required if the partition has more replicas')
    .option('--cancel', 'cancel a reassignment in progress')
  namesBroker(add(
    'transfer-leader <topic> <partition>',
    'make another replica the leader and the preferred leader of a partition',
    ['transfer-leader orders 0 --to 2'],
    commands => (session, flags: ClusterFlags, [topic, partition]) =>
      commands.transferLeader(session, flags, topic!, partition!)
  ))
    .option('--to <broker>', 'broker by id or name')
  add(
    'defaults',
    'show or change the settings of all topics that have no value of their own',
    ['defaults', 'defaults --set retention.ms=30d', 'defaults --set retention.ms='],
    commands => commands.defaults
  )
    .option('--set <name=value>', 'a cluster-wide default, or NAME= to remove it; repeat it for more', collect)
  add(
    'log-level [level]',
    'show the log level of the running brokers, or change it until they restart',
    ['log-level', 'log-level debug --only 1', 'log-level info'],
    commands => (session, flags: LogLevelFlags, [level]) => commands.showOrSetLogLevel(session, flags, level)
  )
    .option('--only <id>', 'only the broker with this numeric id')
  add(
    'upgrade',
    'raise the feature level after all brokers are upgraded; this cannot be undone',
    ['upgrade'],
    commands => commands.upgradeCluster
  )
    .option('--dry-run', 'only check whether all brokers support the new level')
  namesBroker(add(
    'remove <broker>',
    'unregister a broker that is drained and stopped',
    ['remove 3'],
    commands => (session, flags: ClusterFlags, [broker]) => commands.removeBroker(session, flags, broker!)
  ))
  namesBroker(add(
    'admit <broker>',
    'let a removed broker join again with its data folder',
    ['admit 3'],
    commands => (session, flags: ClusterFlags, [broker]) => commands.admitBroker(session, flags, broker!)
  ))
}

function namesBroker (command: Command): Command {
  return command
    .option('--id', 'match brokers only by their numeric id')
    .option('--name', 'match brokers only by their name (node_id)')
}

function waits (command: Command): Command {
  refuseIdle(command, 'wait-timeout', 'without --wait', flags => !('wait' in flags))
  refuseIdle(command, 'wait', 'with --undo', flags => 'undo' in flags)
  return command
    .option('--dry-run', 'only show what would move')
    .option('--wait', 'wait until all replicas have moved, with a progress bar')
    .option('--wait-timeout <duration>', 'timeout of --wait', '1h')
}
