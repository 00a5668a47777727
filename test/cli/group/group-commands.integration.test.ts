/** The group commands beside consumers of kafkajs, with a broker in a process of its own. */
import t from 'tap'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../system/kafka-clients/client.ts'
import { kafkaJs } from '../../system/kafka-clients/kafkajs.ts'
import { type Output, runHere } from '../in-process.ts'
import { ringmq, startRingmq } from '../kit.ts'
import { until as untilTrue } from '../../support/until.ts'

const broker = startRingmq([
  'broker',
  '--logging-level',
  'error',
  '--threads',
  '1',
  '--bind-port',
  '0',
  '--data-dir',
  'memory'
])
t.teardown(async () => await broker.end('SIGTERM'))
const address = /ready on (\S+)/.exec(await broker.until(/consume demo.*\n/))![1]!
const at = ['--broker', address]
const run = async (...args: string[]): Promise<Output> => await runHere(t, [...args, ...at])

/** A member reads all there is in the topic, commits and leaves. */
async function readAll (topic: string, group: string, count: number): Promise<void> {
  const member = await kafkaJs.join!({ broker: address, topic }, group)
  await until('the member reads all', [member], () => member.received.size === count)
  await member.close()
}

t.test('a group with members, and without', async t => {
  t.match(await run('group', 'list'), { code: 0, stdout: /^no groups yet/ })
  await run('create-topic', '--topic', 'orders', '--partitions', '3')
  await run('produce', '--topic', 'orders', '--partition', '1', '--message', 'x', '--count', '10')
  const member = await kafkaJs.join!({ broker: address, topic: 'orders' }, 'shipping')
  await until('the member reads all', [member], () => member.received.size === 10)

  t.match(
    (await run('group', 'list', '--state', 'stable')).stdout,
    /│ shipping │ Stable │ classic │ 1 +│ 1 \(127\.0\.0\.1:\d+\) │/
  )
  t.match((await run('group', 'list', '--state=empty')).stdout, /^no group is in this state/)
  t.match(
    (await run('group', 'describe', '--group', 'shipping')).stdout,
    /^group shipping {2}Stable {2}classic {2}1 member {2}assignor \w+ {2}coordinator 1 \(.*\)\n[\s\S]*│ clients-test-\w+ │ clients-test │ 127\.0\.0\.1 │ orders 0 1 2 │[\s\S]*│ orders │ 0 +│ - +│ 0 +│ 0 +│ 0 +│ clients-test-/
  )
  for (
    const [command, aim] of [
      [['reset-offsets', '--topic', 'orders', '--to-earliest', '--execute'], 'set offsets'],
      [['delete'], 'delete it'],
      [['delete', '--topic', 'orders:1'], 'delete these offsets']
    ] as const
  ) {
    t.match(await run('group', ...command, '--group', 'shipping'), {
      code: 7,
      stdout: '',
      stderr: new RegExp(`^ringmq: .*stop its consumers first to ${aim} .*group describe shipping`)
    }, command.join(' '))
  }
  await member.close()

  await run('produce', '--topic', 'orders', '--partition', '1', '--message', 'x', '--count', '5')
  t.match(
    (await run('group', 'describe', '--group', 'shipping')).stdout,
    /^group shipping {2}Empty {2}classic {2}0 members {2}coordinator .*\n[\s\S]*│ orders │ 1 +│ 10 +│ 15 +│ 5 +│ [\d.]+ +│\n[\s\S]*\nlag: 5 offsets in 1 of \d partitions?; the oldest is [\d.]+ s old\n$/
  )
  const [json] = JSON.parse((await run('group', 'describe', '--group', 'shipping', '--json')).stdout)
  t.match(json, { group: 'shipping', state: 'Empty', members: [], lag: 5, lagSeconds: Number, deleted: [] })
  t.match(json.partitions.find(({ partition }: { partition: number }) => partition === 1), {
    topic: 'orders',
    committedOffset: 10,
    firstOffset: 0,
    endOffset: 15,
    lag: 5,
    member: null
  })
})

t.test('a reset of all topics does not rewind a retry topic', async t => {
  for (const topic of ['tried', 'tried.trier.retry']) {
    await run('create-topic', '--topic', topic)
    await run('group', 'reset-offsets', 'trier', '--topic', topic, '--to-latest', '--execute')
  }
  const topicsOf = async (target: string): Promise<string[]> =>
    JSON.parse((await run('group', 'reset-offsets', 'trier', '--all-topics', target, '--json')).stdout)
      .changes.map(({ topic }: { topic: string }) => topic)
  t.same(await topicsOf('--to-earliest'), ['tried'])
  t.same(await topicsOf('--to-latest'), ['tried', 'tried.trier.retry'])
})

t.test('reset-offsets shows the plan first; consumers go on where it says', async t => {
  await run('create-topic', '--topic', 'again')
  await run('produce', '--topic', 'again', '--message', 'x', '--count', '10')
  await readAll('again', 'replay', 10)
  const committed = async (): Promise<number> =>
    JSON.parse((await run('group', 'describe', '--group', 'replay', '--json')).stdout)[0].partitions[0].committedOffset

  const planned = await run('group', 'reset-offsets', '--group', 'replay', '--topic', 'again', '--shift-by', '-4')
  t.match(planned, { code: 0, stdout: /│ again │ 0 +│ 10 +│ 6 +│\n[\s\S]*nothing was changed; .*--execute/ })
  t.equal(await committed(), 10)
  t.match(await run('group', 'reset-offsets', '-group=replay', '-all-topics', '-shift-by', '-4', '-execute'), {
    code: 0,
    stdout: /│ 10 +│ 6 +│[\s\S]*set 1 offset of group replay\n$/
  })
  t.equal(await committed(), 6)
  await readAll('again', 'replay', 4)

  t.match(
    (await run('group', 'reset-offsets', '--group', 'replay', '--topic', 'again:0', '--by-duration', 'PT1H')).stdout,
    /│ 10 +│ 0 +│/
  )
  t.match(
    (await run('group', 'reset-offsets', '--group', 'replay', '--topic', 'again', '--to-datetime', '2100-01-01'))
      .stdout,
    /│ 10 +│ 10 +│ no message since then │/
  )
  const json = await run(
    'group',
    'reset-offsets',
    '--group',
    'replay',
    '--topic',
    'again',
    '--to-offset',
    '99',
    '--json'
  )
  t.same(JSON.parse(json.stdout), {
    group: 'replay',
    executed: false,
    changes: [{ topic: 'again', partition: 0, before: 10, after: 10, note: '99 is past the end' }]
  })
  t.match(await run('group', 'reset-offsets', '--group', 'new', '--topic', 'again', '--to-offset', '3', '--execute'), {
    code: 0,
    stderr: /^note: there was no group new yet/
  })
  await readAll('again', 'new', 7)
})

t.test('delete: the offsets of a topic, then the group', async t => {
  await run('create-topic', '--topic', 'old')
  for (const topic of ['old', 'again']) {
    await run('group', 'reset-offsets', '--group', 'leaving', '--topic', topic, '--to-latest', '--execute')
  }
  t.match(await run('group', 'delete', '--group', 'leaving', '--topic', 'old'), {
    code: 0,
    stdout: 'deleted 1 committed offset of group leaving\n'
  })
  t.match(await run('group', 'delete', '--group', 'leaving', '--topic', 'old'), {
    code: 4,
    stderr: /^ringmq: group leaving has no committed offsets of old; /
  })
  t.match((await run('group', 'describe', '--group', 'leaving')).stdout, /│ again │/)
  t.match(await run('group', 'delete', '--group', 'leaving'), { code: 0, stdout: 'deleted group leaving\n' })
  t.match(await run('group', 'delete', '--group', 'leaving'), {
    code: 4,
    stderr: /^ringmq: there is no group leaving.*group list/
  })
})

t.test('a name stays text whatever is in it', async t => {
  const name = 'a\nb\x1b[31m'
  const shown = 'a\\u{a}b\\u{1b}[31m'
  await run('create-topic', '--topic', 'odd')
  t.same(
    await run('group', 'reset-offsets', '--group', name, '--topic', 'odd', '--to-latest', '--execute').then((
      { stdout, stderr }
    ) => [stdout.split('\n').at(-2), stderr]),
    [
      `set 1 offset of group ${shown}`,
      `warning: group: ${JSON.stringify(name)} looks like several values, or one with a comment\n` +
      `note: there was no group ${shown} yet; it begins with these offsets\n`
    ]
  )
  t.ok((await run('group', 'list')).stdout.includes(`│ ${shown} │ Empty `))
  t.ok(
    JSON.parse((await run('group', 'list', '--json')).stdout).some(({ group }: { group: string }) => group === name),
    'JSON has it as it is'
  )
  t.match(await run('group', 'delete', '--group', name), { stdout: `deleted group ${shown}\n` })
})

t.test('a command that is suggested can be copied, whatever the name of the group', async t => {
  await run('group', 'reset-offsets', '--group', "it's new", '--topic', 'odd', '--to-latest', '--execute')
  const { stderr } = await run('group', 'delete', '--group', "it's new", '--topic', 'orders')
  t.ok(stderr.includes("group describe 'it'\\''s new' --broker"), stderr)
})

t.test('where nothing can be set no group begins', async t => {
  const shift = await run(
    'group',
    'reset-offsets',
    '--group',
    'nothing',
    '--topic',
    'odd',
    '--shift-by',
    '1',
    '--execute'
  )
  t.match(shift, { code: 0, stdout: /nothing to shift[\s\S]*\nset 0 offsets of group nothing\n$/, stderr: /^$/ })
})

t.test('three brokers share the groups', async t => {
  const brokers = await Brokers.three(t, { runsHere: true })
  const run = async (...args: string[]): Promise<Output> =>
    await runHere(t, [...args, '--broker', brokers.running.get(1)!.address])
  await run('create-topic', '--topic', 'shared', '--partitions', '3')
  for (const partition of [0, 1, 2]) {
    await run('produce', '--topic', 'shared', '--partition', String(partition), '--message', 'x', '--count', '10')
  }
  const groups = ['a', 'b', 'c', 'd', 'e', 'f']
  for (const group of groups) {
    t.match(
      await run('group', 'reset-offsets', '--group', group, '--topic', 'shared', '--to-offset', '4', '--execute'),
      { code: 0, stdout: new RegExp(`set 3 offsets of group ${group}\n$`) }
    )
  }
  const list = async (): Promise<Array<{ group: string, coordinator: { id: number } }>> =>
    JSON.parse((await run('group', 'list', '--json')).stdout)
  await untilTrue(
    async () => new Set((await list()).map(({ coordinator }) => coordinator.id)).size > 1,
    'there are several coordinators'
  )
  t.same((await list()).map(({ group }) => group).sort(), groups)
  const described = JSON.parse(
    (await run('group', 'describe', ...groups.flatMap(group => ['--group', group]), '--json')).stdout
  )
  t.same(
    described.map(({ group, lag }: { group: string, lag: number }) => [group, lag]),
    groups.map(group => [group, 18])
  )
  for (const group of groups.slice(1)) t.match(await run('group', 'delete', '--group', group), { code: 0 })
  t.same((await list()).map(({ group }) => group), ['a'])
})

t.test('mistakes', async t => {
  const cases: ReadonlyArray<[args: string[], code: number, stderr: RegExp]> = [
    [['list', '--state', 'dying'], 2, /^ringmq: --state: "dying" is not allowed; allowed: Empty, /],
    [['describe'], 2, /^ringmq: no group named; /],
    [['describe', '--group', 'replai'], 4, /^ringmq: there is no group replai; did you mean replay\?; /],
    [['delete', '--group', 'replay', '--group', 'new'], 2, /^ringmq: more than one group named; /],
    [
      ['reset-offsets', '--group', 'replay', '--to-latest'],
      2,
      /^ringmq: specify either --topic TOPIC or --all-topics\n/
    ],
    [['reset-offsets', '--group', 'replay', '--topic', 'again'], 2, /^ringmq: specify the new offsets with /],
    [
      ['reset-offsets', '--group', 'replay', '--topic', 'again', '--to-latest', '--dry-run', '--execute'],
      2,
      /exclude each other/
    ],
    [
      ['reset-offsets', '--group', 'replay', '--topic', 'nowhere', '--to-latest'],
      4,
      /^ringmq: there is no topic nowhere; /
    ],
    [
      ['reset-offsets', '--group', 'replay', '--topic', 'again:0,4', '--to-latest'],
      4,
      /^ringmq: topic again has partitions 0 to 0, not 4\n/
    ],
    [
      ['reset-offsets', '--group', 'x'.repeat(33_000), '--topic', 'again', '--to-latest', '--execute'],
      1,
      /^ringmq: "x+…" is too long: it has 33000 bytes, and Kafka's protocol allows 32767\n$/
    ],
    [['reset-offsets', '--group', 'nobody', '--all-topics', '--to-latest'], 4, /^ringmq: there is no group nobody/]
  ]
  for (const [args, code, stderr] of cases) {
    t.match(await run('group', ...args), { code, stderr }, args.join(' ').slice(0, 100))
  }
})

t.test('as a program of its own', async t => {
  t.match((await ringmq(['group', 'list', '--json', ...at])).stdout.toString(), /"group": "shipping"/)
  t.match(
    (await ringmq(['group', 'reset-offsets', '--help'])).stdout.toString(),
    /Examples:\n.* group reset-offsets billing --topic orders --to-earliest\n/
  )
})
