/** Defines the `ringmq bench` commands, with their flags and help. */
import type { Command } from 'commander'
import type { BenchFlags } from './options.ts'
import type { Work } from './load.ts'
import type { ScalingFlags } from './scaling/plan.ts'
import { addClientCommand } from '../client-command.ts'
import { examples } from '../help.ts'

const flushHelp = 'always: sync before acknowledging; os: do not, like Kafka'
const compactedHelp = 'use a compacted topic, and give the messages keys'

export function addBenchCommands (program: Command): void {
  const bench = program.command('bench').description(
    'benchmark RingMQ or any other broker that speaks the protocol'
  )
  const add = (work: Work, about: string, lines: readonly string[]): Command => {
    const command = addClientCommand<BenchFlags>(
      bench,
      work,
      about,
      lines,
      async (session, flags) => await (await import('./bench-command.ts')).bench(session, work, flags)
    )
      .option('--duration <duration>', 'how long to measure, at least 1s (default: 10s)')
      .option('--warm-up <duration>', 'how long the load runs before that (default: 2s)')
      .option('--client-threads <n>', 'threads that send the load (default: 1)')
      .option(
        '--connections <n>',
        'total number of connections, at least one per thread (default: one per thread)'
      )
      .option('--size <bytes>', 'size of a message (default: 100)')
      .option(
        '--compare <host:port>',
        `also measure another ${
          work === 'jobs' ? 'job queue (at its beanstalkd port)' : 'broker'
        } in alternating rounds, and print the ratio`
      )
      .option('--compare-profile <name>', 'the profile for that one (default: none)')
      .option('--rounds <n>', 'number of rounds, of which the median is printed (default: 3 with --compare, else 1)')
    return work === 'consume'
      ? command
      : command.option(
        '--rate <n>',
        `${work === 'jobs' ? 'jobs' : 'messages'} per second; 0: unlimited (default: ${work === 'latency' ? 1000 : 0})`
      )
  }
  /** Adds a workload that uses a topic. */
  const addWithTopic = (work: Work, about: string, lines: readonly string[]): Command =>
    add(work, about, lines)
      .option('--partitions <n>', 'partitions of the temporary benchmark topic (default: 4)')
      .option('--replicas <n>', 'replicas of that topic (default: 1)')
      .option('--acks <acks>', 'required acknowledgements: all, 1 or 0 (default: all)')
      .option('--flush <mode>', `${flushHelp} (default: the broker's setting)`)
  /** Adds a workload that sends many messages per request. */
  const addWithBatches = (work: Work, about: string, lines: readonly string[]): Command =>
    addWithTopic(work, about, lines)
      .option('--batch <n>', 'messages per request (default: 100, fewer for large messages or low rates)')
      .option('--compression <codec>', 'none, gzip, snappy, lz4 or zstd (default: none)')

  addWithBatches('produce', 'send messages', [
    'produce',
    'produce --client-threads 2 --connections 16 --batch 1 --duration 1m'
  ])
    .option('--compacted', compactedHelp)
    .option('--in-flight <n>', 'requests in flight per connection (default: 5)')
    .addHelpText(
      'after',
      '\nPer core: messages per second for each core that the broker kept busy. ' +
        'It is available for any broker on this machine, and for RingMQ anywhere. ' +
        'For the most that a core can do, see "ringmq bench capacity".'
    )
  addWithBatches('consume', 'write some messages, then read them repeatedly', ['consume --size 1KiB'])
  addWithTopic('latency', 'send single messages at an even rate, and measure their end-to-end latency', [
    'latency --rate 500 --json'
  ])
    .option('--compacted', compactedHelp)
  add('jobs', 'put, reserve and delete jobs over the beanstalkd protocol', ['jobs --connections 8'])
    .option('--jobs-port <port>', 'beanstalkd port on the host of the broker (default: 11300)')
  addCapacity(bench)
  addScaling(bench)
}

const dirHelp = "where the brokers keep their temporary data (default: the system's temporary folder)"
const diskSpaceHelp = 'end a run after this much data, or half of the free space (default: 16GiB)'

function addCapacity (bench: Command): void {
  bench.command('capacity')
    .description('start a broker that syncs, and find what one core gives for small messages, batches and reads')
    .option('--json', 'JSON instead of text')
    .option('--dir <folder>', dirHelp)
    .option('--disk-space <size>', diskSpaceHelp)
    .option('--duration <duration>', 'how long to measure each round, at least 1s (default: 1200ms)')
    .option('--rounds <n>', 'number of rounds, of which the one with the median rate per core is printed (default: 7)')
    .addHelpText('after', examples('bench capacity', 'bench capacity --dir /var/lib/ringmq-test'))
    .action(async (flags: ScalingFlags) => await (await import('./scaling/capacity-command.ts')).benchCapacity(flags))
}

/** This command starts its own brokers, so it has no connection flags and reads no profile. */
function addScaling (bench: Command): void {
  bench.command('scaling')
    .description('start brokers with 1, 2, 4, … threads, and chart their throughput per core')
    .option('--threads <list>', "the brokers' threads, such as 1,2,6 (default: 1, 2, 4, … up to the number of cores)")
    .option('--compare <host:port>', 'also put each load on a running broker without TLS or login, such as Kafka')
    .option('--json', 'JSON instead of text')
    .option('--svg <file>', 'also save the chart as a picture')
    .optionsGroup('Workload:')
    .option('--size <bytes>', 'size of a message (default: 100)')
    .option('--batch <n>', 'messages per request (default: 1)')
    .option('--compression <codec>', 'none, gzip, snappy, lz4 or zstd (default: none)')
    .option('--flush <mode>', `${flushHelp} (default: os)`)
    .option('--compacted', compactedHelp)
    .option('--partitions <n>', 'total number of partitions (default: 2 per broker thread)')
    .option(
      '--connections <n>',
      'total number of connections, at least one per partition (default: 32 per broker thread)'
    )
    .option('--in-flight <n>', 'requests in flight per connection (default: 5)')
    .option('--client-threads <n>', 'threads that send the load (default: chosen by the cores that are left)')
    .option('--thread-addresses', 'give each broker thread its own port')
    .optionsGroup('Time and space:')
    .option('--duration <duration>', 'how long to measure each broker, at least 1s (default: 5s)')
    .option('--warm-up <duration>', 'how long the load runs before that (default: 3s)')
    .option('--rounds <n>', 'number of rounds, of which the one with the median rate is printed (default: 1)')
    .option('--dir <folder>', dirHelp)
    .option('--disk-space <size>', diskSpaceHelp)
    .addHelpText(
      'after',
      examples('bench scaling', 'bench scaling --threads 1,2 --size 1KiB --batch 16 --flush always')
    )
    .action(async (flags: ScalingFlags) => await (await import('./scaling/scaling-command.ts')).benchScaling(flags))
}
