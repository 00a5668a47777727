/** Real brokers find a flipped bit in an old segment, repair it if they can, and tell the operator. */
import { readFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import t from 'tap'
import type { RingMQ } from '../../src/index.ts'
import { runHere } from '../cli/in-process.ts'
import { connect, fill, metric, numbers, readNumbers } from '../storage/tiering/kit.ts'
import { damagedPaths, flipText, segmentPaths } from '../support/bit-flips.ts'
import { Brokers } from '../support/brokers.ts'
import { eventually, until } from '../support/until.ts'
import { openBroker, temporaryFolder } from './kit.ts'

const count = 2000
const quick = { monitorIntervalMs: 100, alertsForMs: 1000, performanceWriteCacheBytes: 1 << 20 }
const textOf = (number: number): string => `${number}`.padEnd(10)

async function create (client: RingMQ, name: string, replicas: number): Promise<string> {
  await client.admin().createTopic({ name, partitions: 1, replicas, config: { 'segment.bytes': '262144' } })
  await fill(client, name, count)
  return (await client.admin().getTopicInfo(name)).id
}

const alertsOf = async (client: RingMQ, which: 'firing' | 'past') =>
  (await client.admin().listAlerts())[which].filter(({ rule }) => rule.startsWith('Damage'))

t.test('in a cluster', async t => {
  const brokers = await Brokers.three(t, { ...quick, runsHere: true })
  const addresses = [...brokers.running.values()].map(({ address }) => address)
  const client = connect(t, addresses)
  const dataDirs = [0, 1, 2].map(index => brokers.dataDir(index))
  const leaderOf = async (topic: string): Promise<number> => {
    const { leader } = (await client.admin().getTopicInfo(topic)).partitions[0]!
    return Number((await brokers.status(0)).brokers.find(({ nodeId }) => nodeId === leader)!.name.at(-1))
  }
  const heals = (id: string) => eventually(t, () => dataDirs.flatMap(dir => damagedPaths(dir, id)).length, 0)

  await t.test('a reader gets past damage in all replicas, and the alert fires and resolves', async t => {
    const id = await create(client, 'orders', 3)
    const leader = await leaderOf('orders')
    // A majority acknowledges, so one follower may still be behind.
    await until(() =>
      dataDirs.every(dir => segmentPaths(dir, id).some(path => readFileSync(path).includes(textOf(700))))
    )
    for (const step of [0, 1, 2]) flipText(dataDirs[(leader + step) % 3]!, id, textOf(100 + 300 * step))
    t.same(await readNumbers(client, 'orders', count), numbers(count))
    await heals(id)
    await eventually(t, () => metric(addresses, 'repaired_segments_total'), 3)
    const foundBy = async () => new Set((await alertsOf(client, 'past')).map(({ broker }) => broker)).size
    await eventually(t, foundBy, 3)
    await eventually(t, async () => (await alertsOf(client, 'firing')).length, 0)
    t.equal(await metric(addresses, 'unrepaired_segments'), 0)
  })

  await t.test('a backup meets the damage, and is whole', async t => {
    const id = await create(client, 'invoices', 3)
    flipText(dataDirs[await leaderOf('invoices')]!, id, textOf(500))
    const store = await temporaryFolder(t)
    t.has(await runHere(t, ['backup', 'create', '--store', store, '--broker', addresses[0]!]), { code: 0 })
    await heals(id)
    t.has(await runHere(t, ['backup', 'verify', '--store', store]), { code: 0 })
  })

  await t.test('a search by time does not skip a truncated or deleted segment', async t => {
    for (const [topic, damage] of Object.entries({ cut: truncateSync, gone: rmSync })) {
      const id = await create(client, topic, 3)
      const path = segmentPaths(dataDirs[await leaderOf(topic)]!, id)[0]!
      const { size } = statSync(path)
      damage(path)
      const line = [
        'group',
        'reset-offsets',
        topic,
        '--topic',
        topic,
        '--to-datetime',
        '2001-01-01T00:00:00Z',
        '--json'
      ]
      t.match((await runHere(t, [...line, '--broker', addresses[0]!])).stdout, /"(after|newOffset|to)": ?0\b/)
      await eventually(t, () => statSync(path, { throwIfNoEntry: false })?.size, size)
    }
  })

  await t.test('with the same damage in all copies, a reader fails after its timeout', async t => {
    const id = await create(client, 'lost', 3)
    for (const dir of dataDirs) flipText(dir, id, textOf(100))
    const { code, stderr } = await runHere(t, ['consume', 'lost', '--timeout', '2s', '--broker', addresses[0]!])
    t.match([code, stderr], [8, /corrupt batch at offsets/])
    const unrepaired = async () => (await alertsOf(client, 'firing')).filter(({ rule }) => rule === 'DamageNotRepaired')
    await eventually(t, async () => (await unrepaired()).length, 3)
    await client.admin().deleteTopic('lost')
    await eventually(t, async () => (await unrepaired()).length, 0)
  })
})

t.test('a single broker keeps its damaged file, and its alert through a restart', async t => {
  const options = { ...quick, dataDir: await temporaryFolder(t) }
  const first = await openBroker(t, options)
  const writer = connect(t, first.address)
  const id = await create(writer, 'orders', 1)
  flipText(options.dataDir, id, textOf(100))
  const files = (): Buffer[] => segmentPaths(options.dataDir, id).slice(0, -1).map(path => readFileSync(path))
  const before = files()
  await t.rejects(readNumbers(writer, 'orders', count), { code: 'CORRUPT_MESSAGE' })
  const alert = [{ rule: 'DamageNotRepaired', severity: 'critical', remedy: /#if-no-copy-is-intact/ }]
  await eventually(t, () => alertsOf(writer, 'firing'), alert)
  await writer.close()
  await first.close()

  const second = await openBroker(t, options)
  await until(async () => await metric(second.address, 'unrepaired_segments') === 1)
  t.equal(await metric(second.address, 'damaged_segments_total'), 0, 'it did not have to find the damage again')
  const client = connect(t, second.address)
  await eventually(t, () => alertsOf(client, 'firing'), alert)
  t.same(files(), before)
})
