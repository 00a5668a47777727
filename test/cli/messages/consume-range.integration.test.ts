/** Where `consume` begins and ends, and which messages it takes. */
import t from 'tap'
import { keyPartition } from '../../../src/base/encoding/murmur2.ts'
import { RingMQ } from '../../../src/index.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { append, batchOf, createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { type Output, runHere } from '../in-process.ts'

const broker = await openBroker(t)
const client = await openClient(t, broker)
const consume = async (
  ...args: string[]
): Promise<{ readonly code: number, readonly lines: readonly string[], readonly stderr: string }> => {
  const { code, stdout, stderr } = await runHere(t, ['consume', ...args, '--broker', broker.address])
  return { code, lines: stdout.split('\n').slice(0, -1).sort(), stderr }
}

/** Messages of the past are expired otherwise. */
const forEver = { 'retention.ms': '-1' }
/** Message `n` came `n` minutes after ten o'clock, the even ones into partition 0. */
const startMs = Date.UTC(2026, 0, 1, 10)
await createTopic(client, 'minutes', 2, forEver)
for (let n = 0; n < 20; n++) {
  await append(
    client,
    'minutes',
    n % 2,
    batchOf([`m${String(n).padStart(2, '0')}`], { timestamp: startMs + n * 60_000 })
  )
}
const minutes = (from: number, end: number): string[] =>
  Array.from({ length: end - from }, (_, i) => `m${String(from + i).padStart(2, '0')}`)

t.test('from a time, until a time', async t => {
  t.match(await consume('--topic', 'minutes', '--from', '2026-01-01T10:05:00Z', '--until', '2026-01-01T10:12Z'), {
    code: 0,
    lines: minutes(5, 12),
    stderr: ''
  })
  t.match(await consume('--topic', 'minutes', '--from', '2026-01-01T10:17'), { code: 0, lines: minutes(17, 20) })
  t.match(await consume('--topic', 'minutes', '--from', '2027-01-01'), { code: 0, lines: [] })
  t.match(
    await consume('--topic', 'minutes', '--partition', '1', '--from', 'earliest', '--until', '2026-01-01T10:04'),
    { code: 0, lines: ['m01', 'm03'] }
  )
})

t.test('the newest messages of all partitions, though markers take up offsets', async t => {
  t.match(await consume('--topic', 'minutes', '--from', '-5'), { code: 0, lines: minutes(15, 20) })
  t.match(await consume('--topic', 'minutes', '--partition', '0', '--from', '-3'), {
    code: 0,
    lines: ['m14', 'm16', 'm18']
  })
  t.match(await consume('--topic', 'minutes', '--from', '-10000', '--until', '2026-01-01T10:03'), {
    code: 0,
    lines: minutes(0, 3)
  })
  await createTopic(client, 'marked')
  const sdk = new RingMQ({ brokers: broker.address })
  const producer = sdk.producer({ transactionalId: 'marked' })
  for (let n = 0; n < 6; n++) {
    await producer.transaction(async tx => {
      await tx.send({ topic: 'marked', value: `t${n}` })
    })
  }
  await sdk.close()
  // A commit returns before its marker is written.
  await until(async () => (await consume('--topic', 'marked')).lines.includes('t5'))
  t.match(await consume('--topic', 'marked', '--from', '-4', '--isolation', 'read_committed'), {
    code: 0,
    lines: ['t2', 't3', 't4', 't5']
  })
})

t.test('the messages of a key', async t => {
  await createTopic(client, 'keys', 3, forEver)
  const [defaultValue, other] = [0, 1].map(more => (keyPartition(Buffer.from('a'), 3) + more) % 3) as [number, number]
  const keyed = (...values: string[]): Uint8Array =>
    batchOf([], { records: values.map(value => ({ key: value[0]!, value })) })
  await append(client, 'keys', defaultValue, keyed('a1', 'b1', 'a2', 'b2', 'a3', 'b3', 'b4'))
  await append(client, 'keys', other, keyed('a9'))
  const all = await consume('--topic', 'keys', '--key', 'a')
  t.same(all.lines.toSorted(), ['a1', 'a2', 'a3', 'a9'], 'also where another partitioner has put them')
  t.equal(all.stderr, '')
  const inOne = ['--topic', 'keys', '--key', 'a', '--partition', String(defaultValue)]
  t.match(await consume(...inOne, '--from', '-2'), { code: 0, lines: ['a2', 'a3'] })
  t.match(await consume(...inOne, '--count', '1'), { code: 0, lines: ['a1'] })

  await createTopic(client, 'ordered', 8)
  const sdk = new RingMQ({ brokers: broker.address })
  const groups = ['ann', 'bob', 'cid', 'dan']
  await sdk.orderedProducer().sendOrderedMessages(
    'ordered',
    groups.map(messageGroup => ({ messageGroup, value: `of ${messageGroup}` }))
  )
  await sdk.close()
  for (const group of groups) {
    t.match(
      await consume('--topic', 'ordered', '--key', group),
      { code: 0, lines: [`of ${group}`] },
      'ordered messages are where their group is'
    )
  }
})

t.test('flags that are wrong, or do not go together', async t => {
  const wrong: ReadonlyArray<[args: string[], stderr: RegExp]> = [
    [
      ['--from', 'yesterday'],
      /--from: "yesterday" is not allowed; allowed: earliest, latest, an offset, a time such as .*-10/
    ],
    [['--from', '-10001'], /--from: "-10001" is not allowed/],
    [['--from', '5', '--offset', '5'], /--from and --offset exclude each other/],
    [['--until', 'latest'], /--until: "latest" is not allowed/],
    [['--until', '2026-01-01', '--follow'], /--until and --follow exclude each other/],
    [['--isolation', 'some'], /--isolation: "some" is not allowed; allowed: read-uncommitted, read-committed/],
    [['--isolation', 'read-uncommitted', '--committed'], /exclude each other/]
  ]
  const run = async (args: readonly string[]): Promise<Output> =>
    await runHere(t, ['consume', '--topic', 'minutes', ...args, '--broker', broker.address])
  for (const [args, stderr] of wrong) t.match(await run(args), { code: 2, stderr }, args.join(' '))
  t.match(await run(['--from', '99']), { code: 4, stderr: /partition 0 holds offsets from 0 up to 10, not 99/ })
})
