/** Defines `ringmq produce` and `ringmq consume`, with their flags and help. */
import { type Command, Option } from 'commander'
import { addClientCommand, refuseIdle } from '../client-command.ts'
import { collect } from '../command.ts'
import { rawOption } from '../terminal/input.ts'
import type { ConsumeFlags } from './consume-range.ts'
import type { ProduceFlags } from './produce-input.ts'
import { addSchemaFlags } from './schema-flags.ts'

export function addMessageCommands (program: Command): void {
  const produce = addClientCommand<ProduceFlags>(
    program,
    'produce [topic] [message]',
    'write messages: a text, the lines of a file, or the lines of stdin',
    [
      'produce demo hello --count 5',
      'produce demo paid --key anna --header source=web',
      'produce demo --file app.log --compression zstd',
      'produce demo --whole < order.json'
    ],
    async (session, flags) => await (await import('./produce-command.ts')).produce(session, flags)
  )
    .option('--count <n>', 'how often to write the text, or the maximum number of lines')
    .option('--partition <index>', 'partition of every message')
    .option('--file <file>', 'write each line of a file, or of stdin for -, as a message')
    .option('--whole', 'the whole file or stdin is one message')
    .option(...rawOption)
    .option('--key <text>', 'key of every message: all go to the same partition')
    .option('--header <name=value>', 'a header of every message; repeat it for more', collect)
    .option('--idempotency-key <key>', 'store the text only once; needs a topic with ringmq.dedup=id')
    .option('--timestamp <time>', 'timestamp of every message, such as 2026-12-31T18:00:00Z (default: now)')
    .option(
      '--from-json',
      "each line has a key, value, headers and timestamp, as in consume --json or the console's export"
    )
    .option('--from-csv', "the input is the console's export in CSV")
    .option('--delay <duration>', 'deliver the messages after a delay such as 90s or 30m')
    .option('--key-hash <hash>', 'how keys choose partitions: murmur2 as in Java (default), or crc32 as in librdkafka')
    .option('--message-group <name>', 'write ordered messages, whose group keeps its partition when more are added')
    .option('--tombstone', 'write a message without a value, which deletes its --key from a compacted topic')
    .option('--compression <codec>', 'none, gzip, snappy, lz4 or zstd (default: none)')
    .option('--acks <acks>', 'required acknowledgements: all, 1 or 0 (default: all)')
    .addHelpText(
      'after',
      '\nOrder is kept within a partition. Without --partition and --key, batches go to the partitions in turn.'
    )

  const consume = addClientCommand<ConsumeFlags>(program, 'consume [topic]', 'read messages and print one per line', [
    'consume demo',
    'consume demo --from -10 --follow',
    'consume demo --group billing',
    'consume demo --from 2026-01-01 --key order-17 --json',
    'consume demo --partition 0 --from 100 --count 50'
  ], async (session, flags) => await (await import('./consume-command.ts')).consume(session, flags))
    .option('--count <n>', 'stop after this many messages')
    .option('--partition <index>', 'only this partition')
    .option('--group <name>', 'continue where this consumer group has stopped, and commit what is printed')
    .option(
      '--from <start>',
      'start at earliest, latest, an offset or a time such as 2026-12-31T18:00:00Z; -10: the last ten messages'
    )
    .option('--until <time>', 'stop before the first message at or after this time')
    .option('--key <text>', 'only messages with this key')
    .option('--follow', 'keep reading as messages arrive, until Ctrl-C')
    .option(
      '--isolation <level>',
      'read-uncommitted also prints aborted and open transactions (default: read-committed)'
    )
    .addOption(new Option('--committed').hideHelp())
    .addOption(new Option('--offset <value>').hideHelp())
    .option('--client-rack <name>', 'read from replicas in this rack, if the brokers have enable_follower_read')
    .option('--with-keys', 'print the key and a tab before each value, and a tombstone as its key alone')
    .addHelpText('after', '\nEach message is printed as its bytes and \\n. To copy messages, use --json.')
  for (const name of ['timestamp', 'compression']) refuseIdle(produce, name, 'with --delay', flags => 'delay' in flags)
  refuseIdle(produce, 'key-hash', 'with --partition', flags => Number(flags['partition']) >= 0)
  addSchemaFlags(produce, 'encode')
  addSchemaFlags(consume, 'decode')
}
