/** What the tests of tiered topics on real brokers share. */
import { globSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Test } from 'tap'
import { runProgram } from '../../support/process-stats.ts'
import { RingMQ } from '../../../src/client/index.ts'
import type { BrokerOptions } from '../../../src/index.ts'
import { openBroker, type Teardowns, temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'

/** The settings of a topic whose segments are small, and leave the disk as soon as they are archived. */
export const tiered = { 'remote.storage.enable': 'true', 'segment.bytes': '65536', 'local.retention.bytes': '1' }

export function connect (t: Teardowns, brokers: string | string[]): RingMQ {
  const client = new RingMQ({ brokers, timeout: '1m' })
  t.teardown(async () => await client.close())
  return client
}

/** Starts a single broker in this process. Its store is the folder `archive`, unless the options name another. */
export async function openTieredBroker (t: Test, options: BrokerOptions = {}) {
  const dataDir = options.dataDir ?? await temporaryFolder(t)
  const broker = await openBroker(t, { threads: 1, ...options, dataDir })
  return { broker, dataDir, archive: join(dataDir, 'archive'), client: connect(t, broker.address) }
}

export const numbers = (count: number, first = 0): number[] => Array.from({ length: count }, (_, at) => first + at)

/** Sends numbered messages of 1 kB to partition 0. About sixty fill a segment. Returns their offsets. */
export async function fill (client: RingMQ, topic: string, count: number, first = 0): Promise<number[]> {
  const producer = client.producer()
  const offsets: number[] = []
  while (offsets.length < count) {
    const values = numbers(Math.min(20, count - offsets.length), first + offsets.length).map(n => `${n}`.padEnd(1000))
    const sent = await producer.sendBatch(values.map(value => ({ topic, partition: 0, value })))
    offsets.push(...sent.map(({ offset }) => offset))
  }
  return offsets
}

/** Returns the numbers of the topic's first messages, as the SDK reads them. */
export async function readNumbers (client: RingMQ, topic: string, count: number): Promise<number[]> {
  const read: number[] = []
  for await (const { value } of client.reader({ topic, onError: () => {} })) {
    if (read.push(Number(String(value))) === count) break
  }
  return read
}

/** Returns the numbers of all messages, as kcat reads them. */
export async function kcatNumbers (address: string, topic: string): Promise<number[]> {
  const { stdout } = await runProgram('kcat', ['-C', '-b', address, '-t', topic, '-e', '-q'], { withinMs: 120_000 })
  return stdout.split('\n').slice(0, -1).map(Number)
}

/** Returns the paths of the chunks, or of the indexes, in a folder store. */
export const objectsIn = (store: string, ending: 'log' | 'json' = 'log'): string[] =>
  globSync(`*/*/*/*.${ending}`, { cwd: store }).sort().map(path => join(store, path))

/** Returns the segment files of a partition, the oldest first. */
export const segmentsIn = (dataDir: string, topicId: string, partition = 0): Array<{ base: number, bytes: number }> =>
  globSync(`topics/${topicId}-${partition}/*.log`, { cwd: dataDir }).sort().map(path => ({
    base: parseInt(basename(path)),
    bytes: statSync(join(dataDir, path), { throwIfNoEntry: false })?.size ?? 0
  }))

/** Creates a topic with one partition, and returns its id as the names of folders have it. */
export async function createTiered (client: RingMQ, name: string, replicas = 1, config = {}): Promise<string> {
  await client.admin().createTopic({ name, partitions: 1, replicas, config: { ...tiered, ...config } })
  return (await client.admin().getTopicInfo(name)).id.replaceAll('-', '')
}

/** Waits until these brokers hold no file of partition 0 with the offset. */
export async function untilCold (dataDirs: readonly string[], topicId: string, offset: number): Promise<void> {
  const isCold = (dataDir: string): boolean => (segmentsIn(dataDir, topicId)[0]?.base ?? 0) > offset
  await until(() => dataDirs.every(isCold), `offset ${offset} has left the disks`)
}

/** Sums the series that begin with `ringmq_` and this text, over the brokers. */
export async function metric (addresses: string | readonly string[], series: string): Promise<number> {
  const pages = await Promise.all([addresses].flat().map(async at => (await fetch(`http://${at}/metrics`)).text()))
  return pages.flatMap(page => page.split('\n')).filter(line => line.startsWith(`ringmq_${series}`))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
}
