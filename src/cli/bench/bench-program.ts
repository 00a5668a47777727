/** Defines the `ringmq bench` commands, with their flags and help. */
import type { Command } from 'commander'
import type { BenchFlags } from './options.ts'
import type { Work } from './load.ts'
import { addClientCommand } from '../client-command.ts'

export function addBenchCommands (program: Command): void {
  const bench = program.command('bench').description(
    'measure how fast brokers are, RingMQ or others that speak the protocol'
  )
  const add = (work: Work, about: string, lines: readonly string[]): Command => {
    const command = addClientCommand<BenchFlags>(
      bench,
      work,
      about,
      lines,
      async (session, flags) => await (await import('./bench-command.ts')).bench(session, work, flags)
    )
      .option('--duration <duration>', 'how long to measure, at least 1s, after two seconds to warm up (default: 10s)')
      .option('--threads <n>', 'threads of this program (default: 1)')
      .option(
        '--connections <n>',
        'connections of all threads together, never fewer than threads (default: one for each thread)'
      )
      .option('--size <bytes>', 'size of a message (default: 100)')
      .option(
        '--compare <host:port>',
        `measure another ${
          work === 'jobs' ? 'job queue, at its port for clients of beanstalkd' : 'broker'
        }, too, in turn, and print the ratio`
      )
      .option('--rounds <n>', 'measure so often, and print the median (default: 3 with --compare, else 1)')
    return work === 'consume'
      ? command
      : command.option(
        '--rate <n>',
        `${work === 'jobs' ? 'jobs' : 'messages'} a second; 0: as many as the broker takes (default: ${
          work === 'latency' ? 1000 : 0
        })`
      )
  }
  /** Adds a workload that uses a topic. */
  const addWithTopic = (work: Work, about: string, lines: readonly string[]): Command =>
    add(work, about, lines)
      .option('--partitions <n>', 'partitions of the topic that is made for it, and deleted afterwards (default: 4)')
      .option('--replicas <n>', 'replicas of that topic (default: 1)')
      .option('--acks <who>', 'who must have a batch before it counts: all, 1 or 0 (default: all)')
  /** Adds a workload that sends many messages per request. */
  const addWithBatches = (work: Work, about: string, lines: readonly string[]): Command =>
    addWithTopic(work, about, lines)
      .option('--batch <n>', 'messages in a request (default: 100, fewer of large or rare ones)')
      .option('--compression <codec>', 'none, gzip, snappy, lz4 or zstd (default: none)')

  addWithBatches('produce', 'send messages', [
    'produce',
    'produce --threads 2 --connections 16 --batch 1 --duration 1m'
  ])
    .option('--in-flight <n>', 'requests of a connection that wait for their answers (default: 5)')
    .addHelpText(
      'after',
      '\nPer core: messages a second for each core that the broker kept busy. It is known for brokers on this machine, and for RingMQ anywhere.'
    )
  addWithBatches('consume', 'read messages again and again, after writing some', ['consume --size 1KiB'])
  addWithTopic('latency', 'send single messages at an even rate, and see how long each takes to a consumer', [
    'latency --rate 500 --json'
  ])
  add('jobs', 'put, reserve and delete jobs, by the protocol of beanstalkd', ['jobs --connections 8'])
    .option('--jobs-port <port>', 'port for clients of beanstalkd, on the host of the broker (default: 11300)')
}
