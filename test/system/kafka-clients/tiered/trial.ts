/** Writes the same messages to a tiered and a plain topic of three brokers, and compares what clients read. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { globSync, statSync } from 'node:fs'
import { mkdir, mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { slackLimits } from '../../../../src/actors/partition/pending/relocation-plan.ts'
import { RingMQ } from '../../../../src/index.ts'
import { Cluster } from '../../../support/cluster.ts'
import { openNetwork } from '../../../support/network.ts'
import { buildGoPrograms } from '../go.ts'
import type { Results } from '../results.ts'
import { readers, type Reading, readShared, type Seen } from './readers.ts'

export interface TieredSize {
  readonly archivedBytes: number
  readonly localBytes: number
  /** The number of times from which each client reads at each isolation level. */
  readonly searches: number
}

type Counts = Record<Reading['isolation'], number>

export const quickRetention = `--import=${import.meta.resolve('../differential/quick-retention.mjs')}`

const topics = ['plain', 'tiered']
const valueBytes = 4000
const settlesWithinMs = 600_000

export async function runTiered (results: Results, size: TieredSize): Promise<void> {
  await buildGoPrograms()
  await using folder = await mkdtempDisposable(join(tmpdir(), 'ringmq-tiered-'))
  const store = join(folder.path, 'store')
  await mkdir(store)
  const cluster = await Cluster.start({
    network: await openNetwork('plain', 3),
    folder: folder.path,
    flags: ['--threads', '1', '--jobs-port', '0', '--raft-election-rtt', '40', '--archive-store', store],
    each: () => ({ env: { NODE_OPTIONS: quickRetention } })
  })
  try {
    const counts = await write(cluster, size)
    results.note(await untilArchived(cluster, store, size))
    await compare(results, cluster, counts, size)
    if (results.failed > 0) results.note(cluster.withLogs('the brokers logged:').message)
  } catch (error) {
    throw cluster.withLogs(error)
  } finally {
    await cluster.close()
  }
}

/** Kills the tiered topic's leader, and starts it again once another broker leads. */
async function changeLeader (cluster: Cluster): Promise<void> {
  await cluster.isHealthy('tiered', settlesWithinMs)
  const leader = (await cluster.leaderOf('tiered', 0))!
  await cluster.kill(leader)
  const hasMoved = async () => (await cluster.leaderOf('tiered', 0) ?? leader) !== leader
  await cluster.eventually('another broker leads', settlesWithinMs, hasMoved)
  await cluster.start(leader)
}

/** Each round is a transaction with other messages in its middle, so most segments and chunks end inside one. */
async function write (cluster: Cluster, { archivedBytes, localBytes }: TieredSize): Promise<Counts> {
  await using client = new RingMQ({ brokers: cluster.addresses })
  const tiering = { 'remote.storage.enable': 'true', 'local.retention.bytes': String(localBytes) }
  const [producer, transactor] = [client.producer(), client.producer({ transactionalId: 'writer' })]
  for (const name of topics) {
    const config = { 'segment.bytes': String(localBytes / 4), ...name === 'tiered' && tiering }
    await client.admin().createTopic({ name, partitions: 1, replicas: 3, config })
    await producer.send({ topic: name, value: 'still waits at the end', delay: '1d' })
  }
  let [sent, aborted] = [0, 0]
  const messages = (kind: string, count: number, timing: object = { timestamp: Date.now() }) =>
    Array.from({ length: count }, () => ({ key: kind + sent++, value: randomBytes(valueBytes / 2).toString('hex') }))
      .flatMap(message => topics.map(topic => ({ topic, ...message, ...timing })))
  const perStep = Math.max(30, Math.ceil(localBytes / 80 / valueBytes))
  const rounds = Math.ceil((archivedBytes + localBytes / 4) / (3 * perStep * valueBytes))
  const abort = new Error('aborted on purpose')
  for (let round = 0; round < rounds; round++) {
    if (round === rounds >> 1) await changeLeader(cluster)
    await transactor.transaction(async tx => {
      await Promise.all(messages('t', perStep).map(async message => await tx.send(message)))
      await producer.sendBatch([
        ...messages('m', perStep),
        ...messages('d', 1, { delay: `${100 + round % 9 * 100}ms` })
      ])
      await Promise.all(messages('t', perStep).map(async message => await tx.send(message)))
      if (round % 3 === 1) throw abort
    }).catch(error => {
      if (error !== abort) throw error
      aborted += 2 * perStep
    })
  }
  return { read_uncommitted: sent, read_committed: sent - aborted }
}

const bytesOf = (pattern: string): number => globSync(pattern).reduce((sum, path) => sum + statSync(path).size, 0)

async function untilArchived (cluster: Cluster, store: string, size: TieredSize): Promise<string> {
  const { topicId } = (await cluster.check(['tiered'])).topics[0]!
  // A waiting message is copied out of old segments only once that frees enough space.
  const localMax = 1.5 * size.localBytes + Math.min(slackLimits.bytesMax, size.localBytes)
  let state = ''
  await cluster.eventually(() => `only the tail is local: ${state}`, settlesWithinMs, async () => {
    const archived = bytesOf(join(store, '**/*.log'))
    const local = cluster.nodes.map(({ dataDir }) => bytesOf(join(dataDir, `topics/${topicId}-0/*.log`)))
    state = `${archived} bytes are in the store, and ${local.join(', ')} on the brokers`
    return archived >= size.archivedBytes && local.every(bytes => bytes > 0 && bytes <= localMax)
  })
  return state
}

/** Leaves out what may differ between the topics: the offsets, and when each delayed message was delivered. */
function contentOf (seen: readonly Seen[]): string[] {
  const { delayed = [], others = [] } = Object.groupBy(seen, ({ key }) => key.startsWith('d') ? 'delayed' : 'others')
  return [
    ...others.map(({ key, timestamp, checksum }) => `${key} ${timestamp} ${checksum}`),
    ...delayed.map(({ key, checksum }) => `${key} ${checksum}`).sort()
  ]
}

/** Reports only the first difference, because the lists are long. */
function assertSame<T> (found: readonly T[], wanted: readonly T[]): void {
  for (let i = 0; i < Math.max(found.length, wanted.length); i++) assert.deepEqual(found[i], wanted[i])
}

async function compare (results: Results, cluster: Cluster, counts: Counts, { searches }: TieredSize): Promise<void> {
  let all: Seen[] | undefined
  for (const isolation of ['read_uncommitted', 'read_committed'] as const) {
    const whole = { brokers: cluster.addresses.join(), topic: 'tiered', isolation, fromMs: 0, count: counts[isolation] }
    let wanted: Seen[] = []
    await results.run(`the SDK, ${isolation}: ${whole.count} messages as without tiering`, async () => {
      wanted = await readers['the SDK'](whole)
      assert.equal(wanted.length, whole.count)
      assertSame(contentOf(wanted), contentOf(await readers['the SDK']({ ...whole, topic: 'plain' })))
    })
    all ??= wanted
    const check = async (name: string, read: (reading: Reading) => Promise<Seen[]>, more = {}) =>
      await results.run(`${name}, ${isolation}`, async () => assertSame(await read({ ...whole, ...more }), wanted))
    await check('a share group', readShared)
    for (const name of ['librdkafka', 'franz-go'] as const) await check(name, readers[name])
    for (const [name, read] of Object.entries(readers)) {
      await results.run(`${name}, ${isolation}, by time`, async () => {
        for (let search = 1; search <= searches; search++) {
          const fromMs = all![Math.floor(all!.length * search / (searches + 1))]!.timestamp
          const start = all!.find(({ timestamp }) => timestamp >= fromMs)!.offset
          const next = wanted.filter(({ offset }) => offset >= start).slice(0, 3000)
          assertSame(await read({ ...whole, fromMs, count: next.length }), next)
        }
      })
    }
    if (isolation === 'read_uncommitted') await check('Java', readers.Java)
    else await check('Java through a change of leader', readers.Java, { interruption: () => changeLeader(cluster) })
  }
}
