/** Small folders of single brokers, which hold what the release stores only after an accident. */
import { cpSync, globSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { freePort } from '../../support/ports.ts'
import { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { put } from '../0.3.0/job-control.ts'
import { coldWord, send, tiered, untilOffloaded } from '../0.5.0/history.ts'
import type { Archive } from '../kit/archive.ts'
import { valueOf, writeBursts } from '../kit/bursts.ts'
import { type Clients, importPackage, install, type Installation } from '../kit/installation.ts'
import { resetDate, setDate } from '../kit/shifted-date.ts'
import { withThresholds } from '../kit/thresholds.ts'
import { ringmq } from '../kit/writer.ts'
import { thresholdsOf } from './thresholds.ts'

export interface Doubts { readonly writtenAtMs: number, readonly delayed: string, readonly job: number }

export const singleFlags = ['--threads', '1', '--jobs-port', '0']
export const memberFlags = (port: number): string[] => {
  const address = `127.0.0.1:${port}`
  return [...singleFlags, '--raft-addr', address, '--discovery-type', 'memory', '--discovery-endpoints', address]
}

export const problemOf = async ({ sdk }: Clients, topic: string): Promise<string | undefined> =>
  (await sdk.admin().getTopicStorage(topic))[0]?.archive?.failure?.problem

/** Starts the release's broker, and stops it after `use`. */
async function run<T> (
  brokers: Installation, root: string, env: Record<string, string>, use: (clients: Clients) => Promise<T>
): Promise<T> {
  await brokers.start({ roots: [root], env })
  const clients = await brokers.connect(await importPackage(root))
  const result = await use(clients).finally(clients[Symbol.asyncDispose])
  await brokers.stop()
  return result
}

/** The broker is killed while its logs defer small writes. Nothing is erased, so this is the folder as a kill leaves it. */
export async function writeKilled (t: Test, archive: Archive, root: string, attempts = 5): Promise<void> {
  const dataDir = await temporaryFolder(t)
  const broker = await BrokerProcess.start({ dataDir, root, flags: singleFlags })
  const client = await RawClient.connect(broker.address)
  // A log defers its writes once small ones have made it grow by a whole unit of padding.
  const sizes = await writeBursts(client, dataDir, 'bursts', 0, [...Array(16).fill(8000), 100]).finally(() => broker.kill())
  const lastWrite = valueOf(0, sizes.length - 1, 100).slice(1)
  const whole = globSync(join(dataDir, 'topics/*/*.log')).filter(path => readFileSync(path).includes(lastWrite))
  // A checkpoint just before the kill writes all that was deferred.
  if (whole.length > 0 && attempts > 1) return await writeKilled(t, archive, root, attempts - 1)
  t.same(whole, [], 'no segment has the last write')
  archive.writeJson('killed', { writtenAtMs: Date.now(), sizes })
  archive.pack('killed', dataDir)
}

/** An older folder was put back. Its log has since grown past the undone uploads, so only a mark tells of them. */
export async function writeSuspended (t: Test, archive: Archive, root: string): Promise<void> {
  const [brokers, older, env] = [await install(t, 1), await temporaryFolder(t), withThresholds(thresholdsOf(root).always)]
  const upload = async (clients: Clients, word: string): Promise<void> => {
    await send(clients, 'orders', word)
    await untilOffloaded(clients, 'orders')
  }
  const parts = ['meta', 'topics'].map(part => [join(brokers.cluster.nodes[0]!.dataDir, part), join(older, part)] as const)
  await run(brokers, root, env, async clients => {
    await createTopic(clients, 'orders', tiered)
    await upload(clients, coldWord)
  })
  for (const [part, copy] of parts) cpSync(part, copy, { recursive: true, filter: path => !path.endsWith('/lock') })
  await run(brokers, root, env, async clients => await upload(clients, 'undone'))
  for (const [part, copy] of parts) {
    rmSync(part, { recursive: true })
    cpSync(copy, part, { recursive: true })
  }
  await run(brokers, root, env, async clients => {
    await clients.sdk.admin().deleteRecords('orders', { 0: 1 })
    await until(async () => await problemOf(clients, 'orders') === 'copied', 'removal is suspended')
    for (const word of ['later', 'latest']) await upload(clients, word)
  })
  archive.writeJson('suspended', { writtenAtMs: Date.now() })
  archive.pack('suspended', brokers.folder)
}

/** The archive was lost, and the operator has accepted an empty store, which has had no upload yet. */
export async function writeReplaced (t: Test, archive: Archive, root: string): Promise<void> {
  const brokers = await install(t, 1)
  const { dataDir, address } = brokers.cluster.nodes[0]!
  await run(brokers, root, withThresholds(thresholdsOf(root).always), async clients => {
    await send(clients, await createTopic(clients, 'orders', tiered), coldWord)
    await untilOffloaded(clients, 'orders')
    rmSync(join(dataDir, 'archive'), { recursive: true })
    mkdirSync(join(dataDir, 'archive'))
    ringmq(root, 'archive', 'replace-store', '--execute', '--keep-lost', '--broker', address)
  })
  t.same(globSync(join(dataDir, 'archive/*/*/0/*')), [], 'the store has no upload')
  archive.writeJson('replaced', { writtenAtMs: Date.now() })
  archive.pack('replaced', brokers.folder)
}

/** The machine has booted in 1970, so the broker stores a message, a delayed one and a job under an estimated date. */
export async function writeEstimated (t: Test, archive: Archive, root: string): Promise<void> {
  const brokers = await install(t, 1)
  // A compacted topic with short segments checks its retention every second.
  const config = { 'cleanup.policy': 'compact,delete', 'segment.ms': '1000', 'retention.ms': String(dayMs) }
  await run(brokers, root, {}, async clients => {
    const topic = await createTopic(clients, 'orders', config)
    await clients.sdk.producer().send({ topic, key: 'a', value: 'before'.padEnd(1024, '.'), timestamp: Date.now() - dayMs / 24 })
  })
  const in1970 = setDate(dayMs)
  resetDate()
  const stored = await run(brokers, root, in1970, async clients => {
    const [{ sdk, jobs }, topic] = [clients, await createTopic(clients, 'reminders')]
    for (const key of ['b', 'c']) await sdk.producer().send({ topic: 'orders', key, value: 'during'.padEnd(1024, '.') })
    const { id } = await sdk.delayedProducer().send({ topic, value: 'call', delay: '1d' })
    return { delayed: id, job: await put(jobs, 'calls', 'call', { delayMs: dayMs }) }
  })
  archive.writeJson('estimated', { writtenAtMs: Date.now(), ...stored } satisfies Doubts)
  archive.pack('estimated', brokers.folder)
}

/** The copy of a member's folder has started beside its original, and has noted that. */
export async function writeCopy (t: Test, archive: Archive, root: string): Promise<void> {
  const [dataDir, copy, flags] = [await temporaryFolder(t), await temporaryFolder(t), memberFlags(await freePort())]
  const founder = await BrokerProcess.start({ dataDir, root, flags })
  t.teardown(async () => await founder.kill())
  // A copy writes its note only if its metadata has reached this level.
  const status = (): string => ringmq(root, 'cluster', 'status', '--json', '--broker', founder.address)
  await until(() => JSON.parse(status()).featureLevel === 17, 'the cluster reaches level 17')
  await founder.signal('SIGTERM')
  const original = await BrokerProcess.start({ dataDir, root, flags })
  t.teardown(async () => await original.kill())
  cpSync(dataDir, copy, { recursive: true, filter: path => !path.endsWith('/lock') })
  await t.rejects(BrokerProcess.start({ dataDir: copy, root, flags: memberFlags(await freePort()) }), /is a copy of the folder/)
  t.equal(globSync(join(copy, 'meta/copy-of')).length, 1)
  archive.pack('copy', copy)
}
