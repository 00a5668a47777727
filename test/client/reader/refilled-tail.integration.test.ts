/** A partition loses its tail, and producers refill the offsets before its consumers and readers return. */
import { globSync, readFileSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { FetchedEpochs, noEpoch } from '../../../src/client/reader/fetched-epochs.ts'
import type { Broker, RingMQ } from '../../../src/index.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { giveUpLog, openBroker, openClient, temporaryFolder } from '../../broker/kit.ts'
import { fromCoordinator } from '../../broker/retries.ts'
import { runHere } from '../../cli/in-process.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { connect, group, numbers } from '../consumer-kit.ts'

const [kept, lost, refilled] = [numbers(3), numbers(3, 3), numbers(6, 10)]

async function send (client: RingMQ, values: readonly string[]): Promise<void> {
  await client.producer().sendBatch(values.map(value => ({ topic: 'numbers', value })))
}

function follow (t: Test, client: RingMQ, name: string) {
  const [seen, codes] = [[] as string[], [] as string[]]
  const consumer = client.consumer({ ...group, group: name, onError: (error: any) => codes.push(error.code) })
  const running = consumer.forEach(({ value }) => {
    seen.push(String(value))
  })
  const close = async () => await Promise.all([consumer.close(), running])
  t.teardown(close)
  const reach = async (values: string[]) => await until(() => seen.includes(values.at(-1)!), `${name} has read all`)
  return { seen, reach, close, losses: () => codes.filter(code => code === 'OFFSET_OUT_OF_RANGE').length }
}

async function readToEnd (reader: AsyncIterable<{ value: unknown }>): Promise<string[]> {
  return await Array.fromAsync(reader, ({ value }) => String(value))
}

t.test('leader epochs reveal a refilled tail, and nothing where the log is whole', async t => {
  const [dataDir, port] = [await temporaryFolder(t), await freePort()]
  const first = await openBroker(t, { dataDir, port })
  const client = connect(t, first)
  await client.admin().createTopic({ name: 'numbers', partitions: 1 })
  const folder = join(dataDir, 'topics', `${(await client.admin().getTopicInfo('numbers')).id.replaceAll('-', '')}-0`)
  const [running, stopped, early] = [
    follow(t, client, 'running'),
    follow(t, client, 'stopped'),
    follow(t, client, 'early')
  ]
  await send(client, kept)
  await early.reach(kept)
  await early.close()
  await send(client, lost)
  await Promise.all([running.reach(lost), stopped.reach(lost)])
  await stopped.close()
  const reader = client.reader({ topic: 'numbers', until: 'end', onError () {} })
  t.same(await readToEnd(reader), [...kept, ...lost])
  await first.close()

  const segment = join(folder, globSync('*.log', { cwd: folder })[0]!)
  const bytes = readFileSync(segment)
  let lastAt = 0
  for (let at = 0; at < bytes.length; at += 12 + bytes.readInt32BE(at + 8)) lastAt = at
  truncateSync(segment, lastAt)
  rmSync(join(folder, 'checkpoint'))
  // The clients do not know this port, so they cannot see the log while it is short.
  const hidden = await openBroker(t, { dataDir })
  await send(connect(t, hidden), refilled)
  await hidden.close()
  await openBroker(t, { dataDir, port })

  const [successor, unharmed] = [follow(t, client, 'stopped'), follow(t, client, 'early')]
  await Promise.all([running, successor, unharmed].map(async ({ reach }) => await reach(refilled)))
  t.same(running.seen.slice(-refilled.length), refilled, 'a running consumer skips nothing')
  t.ok(running.losses() > 0)
  t.same(successor.seen, [...kept, ...refilled], 'nor does one that starts from a commit')
  t.equal(successor.losses(), 1)
  t.same(unharmed.seen, refilled, 'a commit before the lost messages stays valid')
  t.equal(unharmed.losses(), 0)
  await t.rejects(readToEnd(reader), { code: 'OFFSET_OUT_OF_RANGE' })
  await running.close()
})

t.test('groups skip no message of a log that has replaced one that was given up', async t => {
  const dataDir = await temporaryFolder(t)
  const consume = async ({ address }: Broker, name: string) =>
    await runHere(t, ['consume', 'numbers', '--group', name, '--broker', address])
  const first = await openBroker(t, { dataDir })
  const before = connect(t, first)
  await send(before, lost)
  const folder = join(dataDir, 'topics', `${(await before.admin().getTopicInfo('numbers')).id.replaceAll('-', '')}-0`)
  const earlier = follow(t, before, 'sdk')
  await earlier.reach(lost)
  await earlier.close()
  for (const name of ['early', 'late']) await consume(first, name)
  await before.close()
  await first.close()

  await giveUpLog(folder)
  const second = await openBroker(t, { dataDir })
  const client = connect(t, second)
  await send(client, refilled.slice(0, 1))
  t.has(await consume(second, 'early'), { stdout: `${refilled[0]}\n` }, 'the offset is beyond the end')
  await send(client, refilled.slice(1))
  t.match(await consume(second, 'late'), { stdout: `${refilled.join('\n')}\n`, stderr: /has lost messages/ })
  t.has(await consume(second, 'late'), { stdout: '', stderr: '' })
  const successor = follow(t, client, 'sdk')
  await successor.reach(refilled)
  await successor.close()
  t.same([successor.seen, successor.losses()], [refilled, 1])
})

t.test("a stale epoch in another client's commit is no loss, nor is one that the log never reached", async t => {
  const dataDir = await temporaryFolder(t)
  const first = await openBroker(t, { dataDir })
  const writer = connect(t, first)
  await writer.admin().createTopic({ name: 'numbers', partitions: 1 })
  await send(writer, kept)
  const earlier = follow(t, writer, 'earlier')
  await earlier.reach(kept)
  await earlier.close()
  const { leaderEpoch: stale } = (await writer.admin().getTopicInfo('numbers')).partitions[0]!
  await writer.close()
  await first.close()

  const second = await openBroker(t, { dataDir })
  const [client, raw] = [connect(t, second), await openClient(t, second)]
  await send(client, lost)
  const read = await Array.fromAsync(client.reader({ topic: 'numbers', until: 'end' }))
  await send(client, refilled)
  const { leaderEpoch } = (await client.admin().getTopicInfo('numbers')).partitions[0]!
  t.ok(leaderEpoch > stale, 'the leader has changed')
  const committed = async (groupId: string) =>
    await fromCoordinator(async () => {
      const { topics } = await raw.call(offsetFetch, 7, {
        groupId,
        topics: [{ name: 'numbers', partitionIndexes: [0] }]
      })
      return topics[0]!.partitions[0]!
    })
  const hidden = { committedOffset: kept.length, committedLeaderEpoch: -1, fetchedEpoch: -1 }
  t.has(await committed('earlier'), hidden, "other clients cannot carry the SDK's epoch over")

  const commits = {
    // Sarama commits the epoch that it found at its start with every later offset.
    earlier: { committedLeaderEpoch: stale },
    copied: { committedLeaderEpoch: 99 },
    salvaged: { fetchedEpoch: 99 }
  }
  for (const [groupId, epochs] of Object.entries(commits)) {
    const partitions = [{ index: 0, committedOffset: read.at(-1)!.offset + 1, committedMetadata: '', ...epochs }]
    const request = { groupId, memberId: '', topics: [{ name: 'numbers', partitions }] }
    await fromCoordinator(async () => (await raw.call(offsetCommit, 8, request)).topics[0]!.partitions[0]!)
    t.has(await committed(groupId), { committedLeaderEpoch: -1, ...epochs, fetchedEpoch: -1 })
    const consumer = follow(t, client, groupId)
    await consumer.reach(refilled)
    await consumer.close()
    t.same(consumer.seen, refilled, groupId)
    t.equal(consumer.losses(), 0)
  }
})

t.test('an epoch that the broker has rejected is not named again at the same offset', async t => {
  const [epochs, partition] = [new FetchedEpochs(), { topic: 'numbers', partition: 0 }]
  const damaged = { epoch: 99, start: 3, end: 6 }
  epochs.noteFetched(partition, damaged)
  t.same([3, 4, 6, 7].map(offset => epochs.before(partition, offset)), [noEpoch, 99, 99, noEpoch])
  epochs.noteLoss(partition, 6)
  epochs.noteFetched(partition, damaged)
  t.equal(epochs.before(partition, 6), noEpoch)
})

t.test('a committed epoch counts unless the loss has already been found', async t => {
  const [epochs, next] = [new FetchedEpochs(), { topic: 'numbers', partition: 0, offset: 6 }]
  epochs.noteCommitted(next, 2)
  t.equal(epochs.before(next, 6), 2)
  epochs.noteLoss(next, 9)
  epochs.noteCommitted(next, 2)
  t.equal(epochs.before(next, 6), noEpoch)
})
