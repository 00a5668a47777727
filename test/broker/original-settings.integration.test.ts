/**
 * Every setting of a broker that the original's documents name. Either a test sees what it changes, or the start tells
 * in one line that it changes nothing, and docs/reference/configuration.md says what stands for it.
 */
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { readdir, readFile, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { metadataGroupKey } from '../../src/actors/controller/options.ts'
import { brokerConfig, loadConfig, settingNames, settings } from '../../src/config/config.ts'
import type { Setting } from '../../src/config/setting.ts'
import { sweepLogFiles, watchLogFile } from '../../src/base/logging/log-file.ts'
import { loggerOptions } from '../../src/base/logging/logger.ts'
import type { Broker, BrokerOptions } from '../../src/index.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, batchOf, createTopic, fetchFrom, partitionsOf } from './requests.ts'

/** Sees what the setting changes. A path: the test there does, and sets it by its name. */
type Seen = ((t: Test) => Promise<unknown>) | `test/${string}`

const keys: Readonly<Record<string, Seen | 'unused'>> = {
  node_id: async t =>
    t.match(await (await fetch(`http://${(await openBroker(t, { nodeId: 'b-7' })).address}/health`)).json(), {
      node: 'b-7'
    }),
  bind_addr: async t => t.equal((await openBroker(t, { bindAddr: 'localhost' })).host, 'localhost'),
  bind_port: async t => {
    const bindPort = await freePort()
    t.equal((await openClient(t, await openBroker(t, { port: undefined, bindPort }))).socket.remotePort, bindPort)
  },
  data_dir: 'test/broker/settings.integration.test.ts',
  log_dir: async t => t.match(await linesOf(t, 'ringmq.log', folder => ({ logDir: folder })), 'RingMQ is ready'),
  raft_addr: 'test/support/brokers.ts',
  enable_follower_read: 'test/net/kafka/requests/follower-read.test.ts',

  'raft.rtt_millisecond': 'test/sim/raft-settings.integration.test.ts',
  'raft.heartbeat_rtt': 'test/sim/raft-settings.integration.test.ts',
  'raft.election_rtt': 'test/sim/raft-settings.integration.test.ts',
  'raft.check_quorum': 'test/sim/raft-settings.integration.test.ts',
  'raft.snapshot_entries': async t => await writesSnapshots(t, { raftSnapshotEntries: 3 }),
  'raft.controller_snapshot_freq': async t => await writesSnapshots(t, { raftControllerSnapshotFreq: 3 }),
  'raft.compaction_overhead': 'test/broker/metadata-snapshots.integration.test.ts',
  'raft.max_in_mem_log_size': 'unused',
  'raft.controller_group_id': 'unused',

  'discovery.type': 'test/net/discovery/etcd-server.integration.test.ts',
  'discovery.endpoints': 'test/net/discovery/etcd-server.integration.test.ts',
  'discovery.timeout': 'test/net/discovery/listed-brokers.integration.test.ts',

  'performance.max_batch_size': 'unused',
  'performance.max_batch_bytes': 'test/sim/raft-settings.integration.test.ts',
  'performance.batch_timeout': 'unused',
  'performance.write_cache_size': async t => {
    t.ok(await readNewest(t, { performanceWriteCacheBytes: '1MiB' }) > 0)
    t.equal(await readNewest(t, { performanceWriteCacheBytes: '16MiB' }), 0)
  },
  'performance.read_cache_size': async t => {
    const [small, large] = [await readOld(t, { performanceReadCacheBytes: '1MiB' }), await readOld(t, {})]
    t.ok(small < large, `${small} and ${large} bytes in one answer`)
  },
  'performance.connection_pool_size': 'unused',
  'performance.connection_idle_timeout': async t => {
    await (await openClient(t, await openBroker(t, { connectionIdleTimeoutMs: 1000 }))).closed
  },
  'performance.compression_type': 'test/broker/topic-compression.test.ts',
  'performance.compression_threshold': 'test/broker/topic-compression.test.ts',

  compression_enabled: 'test/broker/topic-compression.test.ts',
  compression_type: 'test/broker/topic-compression.test.ts',
  compression_threshold: 'test/broker/topic-compression.test.ts',
  deduplication_enabled: 'test/broker/deduplication.integration.test.ts',
  deduplication_ttl: 'test/broker/deduplication.integration.test.ts',
  deduplication_max_size: 'test/broker/deduplication.integration.test.ts',

  'logging.level': async t => {
    t.match(
      await linesOf(t, 'a.log', folder => ({ loggingFile: join(folder, 'a.log'), loggingLevel: 'info' })),
      'RingMQ is ready'
    )
    t.notMatch(
      await linesOf(t, 'a.log', folder => ({ loggingFile: join(folder, 'a.log'), loggingLevel: 'error' })),
      'RingMQ is ready'
    )
  },
  'logging.file': async t =>
    t.match(await linesOf(t, 'other.log', folder => ({ loggingFile: join(folder, 'other.log') })), 'RingMQ is ready'),
  'logging.max_size': async t => {
    const folder = await temporaryFolder(t)
    const path = join(folder, 'ringmq.log')
    await writeFile(path, 'x'.repeat(5000))
    const stop = watchLogFile(
      loggerOptions(brokerConfig({ loggingFile: path, loggingMaxBytes: 4096 })).file!,
      true,
      () => {}
    )
    await until(
      async () => (await readdir(folder)).some(name => name.startsWith('ringmq-')),
      'the full file is set aside'
    )
    await stop()
  },
  'logging.max_backups': async t =>
    t.strictSame(
      [(await swept(t, { loggingMaxBackups: 1 })).length, (await swept(t, { loggingMaxBackups: 3 })).length],
      [1, 3]
    ),
  'logging.max_age': async t =>
    t.strictSame(
      [(await swept(t, { loggingMaxAgeMs: '1d' })).length, (await swept(t, { loggingMaxAgeMs: '10d' })).length],
      [0, 3]
    ),
  'logging.compress': async t =>
    t.strictSame(
      [
        (await swept(t, { loggingCompress: false }))[0]!.endsWith('.gz'),
        (await swept(t, { loggingCompress: true }))[0]!.endsWith('.gz')
      ],
      [false, true]
    )
}

const page = readFileSync('docs/reference/configuration.md', 'utf8')

for (const [key, seen] of Object.entries(keys)) {
  t.test(key, async t => {
    const name = settingNames.find(name => [settings[name].key, (settings[name] as Setting).alias].includes(key))!
    t.ok(name, 'is a setting')
    const { warnings } = loadConfig({
      file: { name: 'broker.yaml', text: JSON.stringify({ [key]: settings[name].fallback }) }
    })
    const section = page.split(/^#+ /m).find(text => text.startsWith(`\`${settings[name].key}\`\n`))!
    if (seen === 'unused') {
      t.match(warnings, [/^\S+ \(from broker\.yaml:1\) is accepted but has no effect( yet)?: \w/])
      t.equal(warnings.length, 1)
      t.match(section, /\*Accepted, but has no effect( yet)?: .+\*/)
      return
    }
    t.strictSame(warnings, [])
    t.notMatch(section, 'has no effect')
    if (typeof seen === 'string') t.ok(new RegExp(`\\b${name}\\b`).test(readFileSync(seen, 'utf8')), `${seen} sets it`)
    else await seen(t)
  })
}

t.test('a broker inside a program warns as well', async t => {
  const warned = once(process, 'warning')
  await openBroker(t, { raftControllerGroupId: 1, logFlush: 'os' })
  t.match(await warned, [{
    message: /^raft\.controller_group_id \(from option raftControllerGroupId\) is accepted but has no effect: /
  }])
})

/** What a broker with such options writes into its log file. */
async function linesOf (t: Test, file: string, options: (folder: string) => BrokerOptions): Promise<string> {
  const folder = await temporaryFolder(t)
  const broker = await openBroker(t, { loggingLevel: 'info', ...options(folder) })
  await broker.close()
  return await readFile(join(folder, file), 'utf8').catch(() => '')
}

/**
 * With these options the broker writes snapshots of its metadata after a few changes. Without them there is only the
 * one from its start.
 */
async function writesSnapshots (t: Test, options: BrokerOptions): Promise<void> {
  const dataDir = await temporaryFolder(t)
  const client = await openClient(t, await openBroker(t, { dataDir, threads: 1, ...options }))
  const newest = (): string =>
    readdirSync(join(dataDir, 'topics', metadataGroupKey)).filter(name => name.endsWith('.snapshot')).toSorted().at(
      -1
    ) ?? ''
  const first = newest()
  for (let i = 0; i < 8; i++) await createTopic(client, `t${i}`)
  await until(() => newest() > first, 'a later snapshot is there')
}

const batch = batchOf(['x'.repeat(100_000)])

/** Writes 4 MiB and returns how much of the first half the broker reads at once. */
async function readOld (t: Test, options: BrokerOptions): Promise<number> {
  const client = await openClient(t, await openBroker(t, options))
  await createTopic(client, 'a')
  for (let i = 0; i < 42; i++) await append(client, 'a', 0, batch)
  return partitionsOf(await fetchFrom(client, [{ topic: 'a', bytes: 2 << 20 }])).get('a/0')!.records!.length
}

/** Writes into many partitions, reads that, and returns how much of it came from files. */
async function readNewest (t: Test, options: BrokerOptions): Promise<number> {
  const broker = await openBroker(t, options)
  const client = await openClient(t, broker)
  const partitions = [...Array(40).keys()]
  await createTopic(client, 'a', partitions.length)
  for (const partition of partitions) await append(client, 'a', partition, batchOf(['new']))
  for (const partition of partitions) await fetchFrom(client, [{ topic: 'a', partition }])
  return await metric(broker, 'ringmq_fetched_file_bytes_total')
}

async function metric (broker: Broker, name: string): Promise<number> {
  const text = await (await fetch(`http://${broker.address}/metrics`)).text()
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)![1])
}

/** Which of three log files from two days ago are left. */
async function swept (t: Test, options: BrokerOptions): Promise<string[]> {
  const folder = await temporaryFolder(t)
  for (const day of [1, 2, 3]) {
    const path = join(folder, `ringmq-2026-01-0${day}T00-00-00.000Z.log`)
    await writeFile(path, 'line\n')
    const seconds = Date.now() / 1000 - 2 * 86_400
    await utimes(path, seconds, seconds)
  }
  await sweepLogFiles(loggerOptions(brokerConfig({ loggingFile: join(folder, 'ringmq.log'), ...options })).file!)
  return await readdir(folder)
}
