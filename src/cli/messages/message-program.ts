/** Defines `ringmq produce` and `ringmq consume`, with their flags and help. */
import type { Command } from 'commander'
import { addClientFlags, collect, withSession } from '../client-session.ts'
import type { ConsumeFlags } from './consume-range.ts'
import type { ProduceFlags } from './produce-input.ts'
import { examples } from '../help.ts'

export function addMessageCommands (program: Command): void {
  const add = (name: string, about: string, uses: readonly string[]): Command =>
    addClientFlags(program.command(name).description(about), uses)

  add('produce', 'write messages: a text, the lines of a file, or the lines of stdin', [
    'topic',
    'partition',
    'message',
    'count'
  ])
    .option('--file <file>', 'write each line of a file as a message, without its \\n')
    .option('--key <text>', 'key of every message: all go to the same partition')
    .option('--header <name=value>', 'a header of every message; repeat it for more', collect)
    .option('--timestamp <time>', 'timestamp of every message, such as 2026-12-31T18:00:00Z (default: now)')
    .option('--from-json', 'each line has a key, value, headers and timestamp, as consume --json prints them')
    .option('--delay <duration>', 'deliver the messages after a delay such as 90s or 30m')
    .option('--message-group <name>', 'write ordered messages, whose group keeps its partition when more are added')
    .option('--tombstone', 'write a message without a value, which deletes its --key from a compacted topic')
    .option('--compression <codec>', 'none, gzip, snappy, lz4 or zstd (default: none)')
    .option('--acks <acks>', 'required acknowledgements: all, 1 or 0 (default: all)')
    .addHelpText(
      'after',
      examples(
        "produce --topic demo --message 'hello' --count 5",
        'produce --topic demo --message paid --key anna --header ringmq-id=payment-17',
        'produce --topic demo --file app.log --compression zstd',
        'produce --topic demo < app.log'
      ) +
        '\nOrder is kept within a partition. Without --partition and --key, batches go to the partitions in turn.'
    )
    .action(async (flags: ProduceFlags) => {
      const { produce } = await import('./produce-command.ts')
      await withSession('produce', flags, async session => await produce(session, flags))
    })

  add('consume', 'read messages and print one per line', ['topic', 'partition', 'offset', 'count'])
    .option(
      '--from <start>',
      'start at earliest, latest, an offset or a time such as 2026-12-31T18:00:00Z; -10: the last ten messages'
    )
    .option('--until <time>', 'stop before the first message at or after this time')
    .option('--key <text>', 'only messages with this key')
    .option('--follow', 'keep reading as messages arrive, until Ctrl-C')
    .option(
      '--isolation <level>',
      'read-committed: skip aborted transactions, and stop at the first open one (default: read-uncommitted)'
    )
    .option('--committed', 'the same as --isolation read-committed')
    .option('--client-rack <name>', 'read from replicas in this rack, if the brokers have enable_follower_read')
    .option('--with-keys', 'print the key and a tab before each value, and a tombstone as its key alone')
    .option('--json', 'one JSON object per line, with partition, offset, timestamp, key and headers')
    .addHelpText(
      'after',
      examples(
        'consume --topic demo',
        'consume --topic demo --from -10 --follow',
        'consume --topic demo --from 2026-01-01 --key order-17 --json',
        'consume --topic demo --partition 0 --offset 100 --count 50'
      ) +
        '\nEach message is printed as its bytes and \\n: ' +
        'a file of lines that was produced comes back byte for byte; one whose last line lacks its \\n gains it.' +
        "\n--key reads only the partitions that RingMQ and Kafka's Java client choose for the key. " +
        'Others, such as kcat, may choose another one: --partition -1 reads all.'
    )
    .action(async (flags: ConsumeFlags) => {
      const { consume } = await import('./consume-command.ts')
      await withSession('consume', flags, async session => await consume(session, flags))
    })
}
