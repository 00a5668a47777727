/**
 * describe-topic and create-topic in a cluster of which one broker is down, and list-topics in one with internal
 * topics.
 */
import t, { type Test } from 'tap'
import type { Message } from '../../../src/base/effect.ts'
import {
  type AnyMessage,
  brokerImage,
  clusterImage,
  networkId,
  NetworkKit,
  partitionId,
  partitionImage,
  topic,
  topicId
} from '../../net/network-kit.ts'
import { openBroker } from '../../broker/kit.ts'
import { serveApis } from '../../client/kit.ts'
import { type Output, runHere } from '../in-process.ts'
import { ringmq } from '../kit.ts'
import { sizeLimits } from '../../../src/cli/disk-sizes.ts'
import { override } from '../../support/override.ts'

const images = [
  partitionImage({ actor: partitionId, leader: 1, term: 4, replicas: [1, 2], isr: [1], offline: [2] }),
  partitionImage({ leader: -1, term: 3, replicas: [2], isr: [2], offline: [2] }),
  partitionImage({ leader: -1, term: 0, replicas: [1], isr: [] })
]

async function open (
  t: Test,
  controller: (message: AnyMessage) => object
): Promise<(...args: string[]) => Promise<Output>> {
  const kit = await NetworkKit.open(t, {
    images,
    react: (message, out) => {
      if (message.kind === 'list-offset') {
        out.tell(
          message.replyTo,
          {
            kind: 'listed-offset',
            correlation: message.correlation,
            errorCode: 0,
            offset: message.timestamp === -1 ? 12 : 2,
            leaderEpoch: 4,
            plan: null
          } as Message
        )
      }
    },
    controller: (message, out) =>
      out.tell(message.replyTo, { correlation: message.correlation, ...controller(message) } as unknown as Message)
  })
  const [host, port] = kit.address.split(':') as [string, string]
  const cluster = clusterImage([brokerImage(1, { host, port: Number(port) }), brokerImage(2, { fenced: true })])
  kit.system.tell(networkId, { kind: 'metadata-changed', topics: [], deleted: [], cluster } as unknown as Message)
  return async (...args) => await runHere(t, [...args, '--broker', kit.address])
}

t.test('describe-topic shows partitions that nobody leads as well', async t => {
  override(t, sizeLimits, { waitMsMax: 200 })
  const run = await open(t, () => ({}))
  const { code, stdout, stderr } = await run('describe-topic', '--topic', topic)
  t.notMatch(stdout, 'on disk', 'the partition never tells its size')
  t.strictSame([code, stderr], [0, ''])
  t.match(stdout, new RegExp(`^topic t {2}id ${topicId.slice(0, 8)}.* {2}3 partitions\n`))
  t.match(stdout, /│ 0 +│ 1 +│ 4 +│ 1 2 \(down\) │ 1 +│ 2 +│ 12 +│ 10 +│/)
  t.match(stdout, /│ 1 +│ none +│ 3 +│ 2 \(down\) +│ 2 \(down\) +│ +│ +│ +│/)
  t.match(stdout, /│ 2 +│ none +│ +│ 1 +│ +│ +│ +│ +│/)
  const json = JSON.parse((await run('describe-topic', '--topic', topic, '--json')).stdout)
  t.match(json, {
    name: topic,
    settings: {},
    partitions: [
      { partition: 0, leader: 1, offline: [2], firstOffset: 2, endOffset: 12 },
      { partition: 1, leader: null, endOffset: null },
      {}
    ]
  })
  t.match(JSON.parse((await run('list-topics', '--json')).stdout), [{
    name: topic,
    id: json.id,
    partitions: 3,
    replicas: 1
  }])
  t.match((await run('list-topics')).stdout, /│ 3 +│ 1 or more │/)
})

t.test('create-topic asks for replicas, and says what two of them are worth', async t => {
  const requested: AnyMessage[] = []
  const run = await open(t, message => {
    requested.push(message)
    return {
      kind: 'topics-created',
      results: [{
        name: 'new',
        id: 'a'.repeat(32),
        errorCode: 0,
        errorMessage: null,
        partitions: 4,
        replicas: 3,
        config: {}
      }]
    }
  })
  t.strictSame(await run('create-topic', '--topic', 'new', '--partitions', '4', '--replicas', '3'), {
    code: 0,
    stdout: 'created topic new: 4 partitions, 3 replicas\n',
    stderr: ''
  })
  t.match(requested, [{ topics: [{ name: 'new', partitions: 4, replicas: 3, assignments: null }] }])
  t.match(
    await run('create-topic', '--topic', 'new', '--config', 'retention.ms=1000', '--config=segment.bytes=65536'),
    { code: 0 }
  )
  t.same(requested.at(-1)!.topics[0].config, { 'retention.ms': '1000', 'segment.bytes': '65536' })
  t.match(await run('create-topic', '--topic', 'new', '--config', 'none.json'), {
    code: 1,
    stderr: /^ringmq: cannot read the configuration none.json/
  })
  t.match(await run('create-topic', '--topic', 'new', '--replicas', '2'), {
    code: 0,
    stderr: /^note: with 2 replicas a majority needs both/m
  })
})

t.test('settings of a topic, with a broker', async t => {
  const { address } = await openBroker(t, { threads: 1 })
  const run = async (...args: string[]): Promise<Output> => await runHere(t, [...args, '--broker', address])
  const own = async (): Promise<unknown> =>
    JSON.parse((await run('describe-topic', '--topic', 'orders', '--json')).stdout).settings
  t.match(
    await run('create-topic', '--topic', 'orders', '--config=ringmq.delay=true', '--config', 'preallocate=false'),
    { code: 0, stderr: '' }
  )
  t.same(await own(), { 'ringmq.delay': 'true', preallocate: 'false' })
  const changed = await run(
    'topic',
    'alter',
    '-topic=orders',
    '-config',
    'retention.ms=5000',
    '--config=ringmq.delay.max=1000',
    '--config',
    'preallocate='
  )
  t.same(changed, {
    code: 0,
    stdout: 'changed topic orders: retention.ms = 5000, ringmq.delay.max = 1000, preallocate has its default again\n',
    stderr: ''
  })
  t.same(await own(), { 'retention.ms': '5000', 'ringmq.delay': 'true', 'ringmq.delay.max': '1000' })

  const rejected: ReadonlyArray<[args: string[], code: number, stderr: RegExp]> = [
    [
      ['topic', 'alter', '--topic', 'orders', '--config', 'ringmq.delay_max=5'],
      7,
      /unknown topic setting ringmq\.delay_max; did you mean ringmq\.delay\.max\? \(INVALID_CONFIG\)\n$/
    ],
    [
      ['create-topic', '--topic', 'new', '--config', 'retention=5'],
      7,
      /unknown topic setting retention; did you mean retention\.ms\?/
    ],
    [
      ['topic', 'alter', '--topic', 'orders', '--config', 'ringmq.delay=yes'],
      7,
      /ringmq\.delay is yes, allowed: true, false \(INVALID_CONFIG\)\n$/
    ],
    [['topic', 'alter', '--topic', 'none', '--config', 'retention.ms=5000'], 4, /^ringmq: there is no topic none; /],
    [['topic', 'alter', '--topic', 'orders'], 2, /^ringmq: no setting named; use --set NAME=VALUE/],
    [['topic', 'alter', '--config', 'retention.ms=5000'], 2, /^ringmq: no topic named; use --help/],
    [['list-topics', '--config', 'retention.ms=5000'], 1, /^ringmq: cannot read the configuration retention\.ms=5000/]
  ]
  for (const [args, code, stderr] of rejected) t.match(await run(...args), { code, stdout: '', stderr }, args.join(' '))
  t.same(await own(), { 'retention.ms': '5000', 'ringmq.delay': 'true', 'ringmq.delay.max': '1000' })
})

t.test('a file stays a file, whatever its name', async t => {
  const { address } = await openBroker(t, { threads: 1 })
  const cwd = t.testdir({ 'site=a.json': JSON.stringify({ broker_addrs: [address] }) })
  t.match(
    await ringmq(['create-topic', '--topic', 'a', '--config', 'site=a.json', '--config', 'retention.ms=5000'], { cwd }),
    { code: 0, stderr: '' }
  )
})

t.test('internal topics are counted apart', async t => {
  const partitions = [{ errorCode: 0, index: 0, leaderId: 1, replicaNodes: [1], isrNodes: [1] }]
  const topics = [
    { errorCode: 0, name: 'orders', partitions },
    { errorCode: 0, name: '__consumer_offsets', isInternal: true, partitions }
  ]
  const { host, port } = await serveApis(t, (_api, { topics: names = null }) => ({
    brokers: [],
    topics: topics.filter(({ name }) =>
      names === null || names.some((requested: { name: string }) => requested.name === name)
    ),
    results: []
  }))
  const run = async (...args: string[]): Promise<Output> => await runHere(t, [...args, '--broker', `${host}:${port}`])
  const listed = await run('list-topics')
  t.notMatch(listed.stdout, /__consumer_offsets/)
  t.match(listed.stdout, /│ orders [\s\S]*\nand 1 internal topic \(--internal shows all\)\n$/)
  t.match((await run('list-topics', '--internal')).stdout, /│ __consumer_offsets │[\s\S]*│ orders [^\n]*\n[^\n]*\n$/)
  t.same(JSON.parse((await run('list-topics', '--json')).stdout).map(({ name }: { name: string }) => name), ['orders'])
  t.match(await run('describe-topic', '--topic', '__consumer_offsets'), {
    code: 0,
    stdout: /^topic __consumer_offsets .* internal\n/
  }, 'though its offsets are not told')
})
