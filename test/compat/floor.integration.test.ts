/** Upgrades across the floor of feature levels, with the processes of real releases. See actors/controller/floor.ts. */
import { createHash } from 'node:crypto'
import { globSync, readFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { metadataTopicId } from '../../src/actors/controller/options.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { Cluster } from '../support/cluster.ts'
import { projectRoot as today } from '../support/folders.ts'
import { openNetwork } from '../support/network.ts'
import { eventually, until } from '../support/until.ts'
import * as lastRelease from '../trials/last-release.ts'
import * as oldRelease from './0.6.0/release.ts'
import { importBridge } from './kit/installation.ts'
import { ringmq } from './kit/writer.ts'

const skip = oldRelease.withoutRelease || lastRelease.withoutRelease
const all = [0, 1, 2]

/** Returns three founders and a spare broker, each of which runs the version that its last start names. */
async function open (t: Test) {
  const roots: string[] = []
  const cluster = await Cluster.prepare({
    network: await openNetwork('plain', all.length + 1),
    folder: await temporaryFolder(t),
    flags: ['--threads', '1'],
    each: index => ({ root: roots[index], knows: all })
  })
  t.teardown(async () => await cluster.close())
  const { client: { RingMQ } } = await importBridge()
  const sent: string[] = []
  return {
    cluster,
    async start (root: string, ...indexes: number[]): Promise<void> {
      for (const index of indexes) roots[index] = root
      await Promise.all(indexes.map(async index => await cluster.start(index)))
    },
    async stop (...indexes: number[]): Promise<void> {
      await Promise.all(indexes.map(async index => await cluster.stop(index)))
    },
    output: (index: number) => () => cluster.nodes[index]!.process!.output,
    /** Returns a digest of a broker's logs, apart from that of the metadata. */
    partitions (index: number): string {
      const paths = globSync(`${cluster.nodes[index]!.dataDir}/topics/*/*.log`).sort()
      return paths.filter(path => !path.includes(metadataTopicId))
        .reduce((hash, path) => hash.update(path).update(readFileSync(path)), createHash('sha1')).digest('hex')
    },
    /** Asserts that these brokers take new messages, and serve all that were ever sent. */
    async serves (what: string, ...indexes: number[]): Promise<void> {
      await using client = new RingMQ({ brokers: indexes.map(index => cluster.addresses[index]!), timeout: '2m' })
      await client.admin().ensureTopic({ name: 'orders', partitions: 3, replicas: 3 })
      const values = Array.from({ length: 12 }, (_, index) => String(sent.length + index))
      await client.producer().sendBatch(values.map(value => ({ topic: 'orders', key: value, value })))
      sent.push(...values)
      const read = await Array.fromAsync(client.reader({ topic: 'orders', from: 'earliest', until: 'end' }))
      t.same(read.map(({ value }) => String(value)).sort(), sent.toSorted(), what)
    }
  }
}

t.test('brokers before the last release are upgraded all at once', { skip }, async t => {
  const old = oldRelease.openRelease().root
  const { cluster, start, stop, output, partitions, serves } = await open(t)
  await start(old, ...all)
  await serves('the old version runs', ...all)

  await t.rejects(
    start(today, 3),
    /rejected this broker: .*feature level.*upgrade the cluster first/,
    'an empty new broker cannot join it'
  )

  await stop(2)
  const before = partitions(2)
  const upgradedAlone = start(today, 2).catch(() => 'never ready')
  await eventually(t, output(2), /stop all brokers and start them on this version/, 'a broker that is upgraded alone')
  await serves('the others go on', 0, 1)
  await stop(2)
  t.equal(await upgradedAlone, 'never ready')
  t.equal(partitions(2), before, 'its partitions are unchanged')
  await start(old, 2)
  await serves('it has gone back', ...all)

  await stop(...all)
  await start(today, 0, 1)
  await serves('two of three have raised the level', 0, 1)

  const left = partitions(2)
  const leftBehind = start(old, 2).catch(() => {})
  await eventually(t, output(2), /rejected \(version\)/, 'the third starts on the old version')
  await serves('the others go on', 0, 1)
  await cluster.kill(2)
  await leftBehind
  t.equal(partitions(2), left, 'it has got no entry')
  await start(today, 2)
  await serves('once upgraded, it joins', ...all)
})

t.test('the last release is upgraded one by one, on folders that an old one has founded', { skip }, async t => {
  const last = lastRelease.openRelease().root
  const { cluster, start, stop, serves } = await open(t)
  await start(oldRelease.openRelease().root, ...all)
  await serves('the old version runs', ...all)
  await stop(...all)
  await start(last, ...all)
  await serves('the last release runs', ...all)
  // The controller raises the level a moment after the start, and would reject a new broker before that.
  const status = (): string => ringmq(last, 'cluster', 'status', '--json', '--broker', cluster.addresses[0]!)
  await until(() => JSON.parse(status()).featureLevel === 18, 'the cluster reaches level 18')
  await start(today, 3)
  await serves('an empty new broker has joined it', 3)
  await stop(3)
  for (const [root, index] of [[today, 0], [today, 1], [last, 0], [today, 0], [today, 2]] as const) {
    await stop(index)
    await start(root, index)
    await serves(`broker ${index + 1} runs ${root === today ? 'this version' : 'the last release again'}`, ...all)
  }
})

t.test('founders of different versions found no cluster', { skip }, async t => {
  const { cluster, start, stop } = await open(t)
  const starts = [start(lastRelease.openRelease().root, 0), start(today, 1), start(today, 2)]
  const [, ...founders] = starts.map(async start => await start.then(() => 'ready', (error: Error) => error.message))
  // Whichever side probes first stops, and the other then waits for it.
  const outcome = await Promise.race([starts[0]!.catch((error: Error) => error.message), ...founders])
  t.match(outcome, /runs another version of RingMQ|start all first brokers of a cluster with the same/)
  await stop(...cluster.running.map(({ index }) => index))
  for (const founder of founders) t.not(await founder, 'ready')
})
