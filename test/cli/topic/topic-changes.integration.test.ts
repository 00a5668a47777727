/** Tests `topic add-partitions`, `topic delete-records`, and the `topic` forms of the top-level commands. */
import t from 'tap'
import { openBroker, openClient } from '../../broker/kit.ts'
import { append, batchOf, createTopic, readAll } from '../../broker/requests.ts'
import { type Output, runHere } from '../in-process.ts'
import { sizeLimits } from '../../../src/cli/disk-sizes.ts'
import { override } from '../../support/override.ts'

const broker = await openBroker(t)
const client = await openClient(t, broker)
const run = async (...args: string[]): Promise<Output> => await runHere(t, [...args, '--broker', broker.address])

t.test('both names do the same', async t => {
  t.match(await run('topic', 'create', '--topic', 'both', '--partitions', '2', '--config', 'retention.ms=5d'), {
    code: 0,
    stdout: 'created topic both: 2 partitions, 1 replica\n'
  })
  override(t, sizeLimits, { waitMsMax: 60_000 })
  for (const names of [['list-topics', 'list'], ['describe-topic', 'describe']] as const) {
    const flags = [...names[1] === 'list' ? [] : ['--topic', 'both'], '--json']
    const [old, inGroup] = [
      await run(names[0], ...flags),
      await run('topic', names[1], ...flags)
    ]
    t.match(inGroup, { code: 0, stdout: /"both"/ })
    t.same(inGroup, old)
  }
  t.match(await run('topic', 'delete', '--topic', 'both'), { code: 0, stdout: 'deleted topic both\n' })
  t.match(await run('topic', 'describe', '--topic', 'both'), { code: 4, stderr: /^ringmq: there is no topic both;/ })
})

t.test('settings of a topic may have units', async t => {
  const settings = ['retention.ms=7d', 'retention.bytes=10MB', 'segment.ms=1h 30m', 'ringmq.delay.max=6m']
  t.match(await run('topic', 'create', '--topic', 'units', ...settings.flatMap(setting => ['--config', setting])), {
    code: 0,
    stderr: ''
  })
  t.match(await run('topic', 'alter', '--topic', 'units', '--config', 'segment.bytes=1 MiB'), { code: 0 })
  t.strictSame(JSON.parse((await run('topic', 'describe', '--topic', 'units', '--json')).stdout).settings, {
    'retention.ms': '604800000',
    'retention.bytes': '10000000',
    'segment.ms': '5400000',
    'ringmq.delay.max': '360000',
    'segment.bytes': '1048576'
  })
  const slips = { 'ms=10MB': /is not a duration/, 'ms=6M': /is not a duration/, 'ms=30': /30d/, 'bytes=50': /50GB/ }
  for (const [slip, stderr] of Object.entries(slips)) {
    t.match(await run('topic', 'alter', '--topic', 'units', '--config', `retention.${slip}`), { code: 2, stderr })
  }
})

t.test('produce says how many messages were duplicates', async t => {
  await createTopic(client, 'once', 1, { 'ringmq.dedup': 'content' })
  const produce = async (...flags: string[]): Promise<Output> =>
    await run('produce', '--topic', 'once', '--message', 'hello', ...flags)
  t.match(await produce('--count', '5'), {
    code: 0,
    stdout: /^produced 5 messages/,
    stderr: /^note: 4 of them were duplicates/
  })
  t.match(await produce('--count', '2', '--acks', '1'), { code: 0, stderr: /^note: 2 of them were duplicates/ })
  t.equal((await produce('--key', 'other')).stderr, '')
  t.equal((await readAll(client, 'once')).length, 2)
  t.equal(
    (await append(client, 'once', 0, batchOf(['hello']))).duplicateCount,
    0,
    'other clients get no tag that they may not know'
  )
})

t.test('partitions are added, never taken away', async t => {
  await createTopic(client, 'grows', 2)
  t.same(await run('topic', 'add-partitions', '--topic', 'grows', '--partitions', '5'), {
    code: 0,
    stdout: 'topic grows has 5 partitions now\n',
    stderr: ''
  })
  t.equal(JSON.parse((await run('topic', 'describe', '--topic', 'grows', '--json')).stdout).partitions.length, 5)
  t.match(await run('topic', 'add-partitions', '--topic', 'grows', '--partitions', '4'), {
    code: 7,
    stderr: /topic grows has 5 partitions; it cannot have fewer/
  })
  t.match(await run('topic', 'add-partitions', '--topic', 'grows'), {
    code: 2,
    stderr: /no number given; use --partitions N/
  })
  t.match(await run('topic', 'add-partitions', '--topic', 'none', '--partitions', '4'), {
    code: 4,
    stderr: /there is no topic none/
  })
})

t.test('old messages are deleted, by offset and by time', async t => {
  await createTopic(client, 'old', 2, { 'retention.ms': '-1' })
  const startMs = Date.UTC(2026, 0, 1)
  for (let n = 0; n < 6; n++) await append(client, 'old', 0, batchOf([`a${n}`], { timestamp: startMs + n * 1000 }))
  for (let n = 0; n < 3; n++) await append(client, 'old', 1, batchOf([`b${n}`], { timestamp: startMs + n * 1000 }))
  const left = async (): Promise<string[]> => {
    const { partitions } = JSON.parse((await run('topic', 'describe', '--topic', 'old', '--json')).stdout) as {
      partitions: Array<{ partition: number, firstOffset: number }>
    }
    const records = await Promise.all(
      partitions.map(async ({ partition, firstOffset }) => await readAll(client, 'old', partition, firstOffset))
    )
    return records.flat().map(({ value }) => value)
  }

  t.match(await run('topic', 'delete-records', '--topic', 'old', '--before', '2', '--dry-run'), {
    code: 0,
    stdout: /│ 0 +│ 0 +│ 2 +│[\s\S]*│ 1 +│ 0 +│ 2 +│[\s\S]*\nnothing was deleted; .*\n$/,
    stderr: /only with whole segments/
  })
  t.equal((await left()).length, 9)
  t.match(await run('topic', 'delete-records', '--topic', 'old', '--partition', '0', '--before', '1'), {
    code: 0,
    stdout: /\ndeleted messages of 1 partition\n$/
  })
  t.same(await left(), ['a1', 'a2', 'a3', 'a4', 'a5', 'b0', 'b1', 'b2'])
  t.match(await run('topic', 'delete-records', '--topic', 'old', '--before', '2026-01-01T00:00:02Z'), {
    code: 0,
    stdout: /\ndeleted messages of 2 partitions\n$/
  })
  t.same(await left(), ['a2', 'a3', 'a4', 'a5', 'b2'])
  t.match(await run('topic', 'delete-records', '--topic', 'old', '--before', '2'), {
    code: 0,
    stdout: 'topic old has no messages before that\n'
  })
  const all = await run('topic', 'delete-records', '--topic', 'old', '--before', 'latest', '--json')
  t.same(JSON.parse(all.stdout), {
    topic: 'old',
    executed: true,
    partitions: [
      { partition: 0, firstOffset: 2, newFirstOffset: 6 },
      { partition: 1, firstOffset: 2, newFirstOffset: 3 }
    ]
  })
  t.same(await left(), [])

  t.match(await run('topic', 'delete-records', '--topic', 'old', '--before', '1700000000000'), {
    code: 2,
    stderr: /old ends at offset 6, below 1700000000000; use .*a time such as 2026-/
  })
  for (const before of ['earliest', '-5', 'soon']) {
    t.match(await run('topic', 'delete-records', '--topic', 'old', '--before', before), {
      code: 2,
      stderr: /--before: .* is not allowed; allowed: an offset, a time such as \S+, or latest for all messages\n$/
    }, before)
  }
  t.match(await run('topic', 'delete-records', '--topic', 'old'), {
    code: 2,
    stderr: /--before OFFSET or --before TIME/
  })
  t.match(await run('topic', 'delete-records', '--topic', 'old', '--partition', '2', '--before', '1'), {
    code: 4,
    stderr: /partitions 0 to 1, not 2/
  })
})

t.test('an offset beyond the end of any partition deletes nothing', async t => {
  await createTopic(client, 'uneven', 2)
  await append(client, 'uneven', 0, batchOf(Array.from({ length: 10 }, () => 'a')))
  await append(client, 'uneven', 1, batchOf(['b', 'b']))
  const deleteBefore = async (...args: string[]) => await run('topic', 'delete-records', 'uneven', '--before', ...args)
  for (const before of ['3', '50', '20261231', '1798741800123456789', '0=3,1=3']) {
    t.match(await deleteBefore(before), { code: 2, stderr: /latest for all messages/ }, before)
  }
  t.equal((await readAll(client, 'uneven', 0, 0)).length, 10)
  t.equal((await readAll(client, 'uneven', 1, 0)).length, 2)
  t.match(await deleteBefore('10', '--partition', '0'), { code: 0, stdout: /│ 0 +│ 0 +│ 10 +│/ }, 'the end itself')
  t.match(await deleteBefore(String(2n ** 63n - 1n)), { code: 0, stdout: /│ 1 +│ 0 +│ 2 +│/ }, "Kafka's word for all")
})

t.test('a change of policy says when retention begins to delete keys', async t => {
  await run('topic', 'create', '--topic', 'policy', '--config', 'cleanup.policy=compact')
  const steps = [['', true], ['delete', false], ['compact', false], ['compact,delete', true], ['delete', true]] as const
  for (const [policy, isNoted] of steps) {
    const { code, stderr } = await run('topic', 'alter', '--topic', 'policy', '--config', `cleanup.policy=${policy}`)
    t.same([code, stderr.includes('retention now deletes old keys')], [0, isNoted], `to "${policy}"`)
  }
  t.match(await run('topic', 'alter', '--topic', 'policy', '--config', 'cleanup.policy=both'), {
    stderr: /a list such as compact,delete/
  })
})

t.test('a compacted topic: the help has an example, describe explains its count, and a dry run fails', async t => {
  t.match(await run('topic', 'create', '--help'), { stdout: /--set cleanup.policy=compact/ })
  await createTopic(client, 'keys', 1, { 'cleanup.policy': 'compact' })
  await run('produce', '--topic', 'keys', '--key', 'k', '--message', 'v')
  t.match(await run('topic', 'describe', '--topic', 'keys'), { code: 0, stderr: /compaction has removed/ })
  const deletion = ['topic', 'delete-records', '--topic', 'keys', '--before', 'latest']
  const rejected = await run(...deletion)
  t.match(rejected.stderr, /includes delete/)
  t.same(await run(...deletion, '--dry-run'), rejected)
  await run('topic', 'alter', '--topic', 'keys', '--config', 'cleanup.policy=compact,delete')
  t.match(await run(...deletion, '--dry-run'), { code: 0, stdout: /new first offset/ })
})

t.test('a dry run offers the offsets that delete only what it has shown', async t => {
  await createTopic(client, 'growing', 3)
  const produce = async (partition: number): Promise<Output> =>
    await run('produce', '--topic', 'growing', '--partition', String(partition), '--message', 'x', '--count', '2')
  const deletion = ['topic', 'delete-records', '--topic', 'growing', '--before']
  for (const partition of [0, 0, 1]) await produce(partition)
  t.match(await run(...deletion, 'latest', '--dry-run'), { stderr: /only these messages, use --before 0=4,1=2\n/ })
  t.notMatch((await run(...deletion, '1', '--dry-run')).stderr, 'only these')
  for (const partition of [0, 1, 2]) await produce(partition)
  t.match(await run(...deletion, '0=4,3=1'), { code: 2, stderr: /names partition 3/ })
  t.match(await run(...deletion, '0=4,0=6'), { code: 2, stderr: /one offset for each partition/ })
  t.same(JSON.parse((await run(...deletion, '0=4,1=2', '--json')).stdout).partitions, [
    { partition: 0, firstOffset: 0, newFirstOffset: 4 },
    { partition: 1, firstOffset: 0, newFirstOffset: 2 }
  ])
})

t.test('describe does not call offsets messages', async t => {
  await createTopic(client, 'same', 1, { 'ringmq.dedup': 'content' })
  await run('produce', '--topic', 'same', '--message', 'x', '--count', '10')
  t.match(await run('topic', 'describe', '--topic', 'same'), { stdout: /│ end offset │ offsets │\n/ })
})

t.test('create says where it departs from the defaults, and can accept an existing topic', async t => {
  const { address } = await openBroker(t, { defaultReplicationFactor: 3, numPartitions: 6 })
  const create = async (...args: string[]): Promise<Output> =>
    await runHere(t, ['topic', 'create', '--broker', address, '--topic', ...args])
  t.match(await create('a'), {
    stdout: '6 partitions, 1 replica',
    stderr: /^note: .*too few brokers/
  })
  t.hasStrict(await create('b', '--partitions', '1', '--replicas', '1'), { code: 0, stderr: '' })
  t.match(await create('c', '--replicas', '3'), { stderr: /3 replicas need as many brokers/ })
  t.not((await create('a')).code, 0)
  t.hasStrict(await create('a', '--if-not-exists'), { code: 0, stdout: 'topic a exists already\n' })
  await create('d', '--set', 'retention.ms=1h')
  const cases = [
    ['retention.ms=60m', 0, /^$/],
    ['retention.ms=30m', 0, /keeps retention.ms=3600000/],
    ['retention.ms=2h', 7, /has retention.ms=3600000 instead of 7200000/],
    ['ringmq.dedup=id', 7, /topic alter d --set ringmq.dedup=id --broker/]
  ] as const
  for (const [set, code, stderr] of cases) t.match(await create('d', '--set', set, '--if-not-exists'), { code, stderr })
})
