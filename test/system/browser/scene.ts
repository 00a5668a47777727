/** Three secured brokers, the SDK as their administrator, and a tab in which the administrator has logged in. */
import type { Test } from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { produceBatch } from '../../../src/client/cluster/wire.ts'
import { BatchBuilder } from '../../../src/client/producer/batch-builder.ts'
import { RingMQ } from '../../../src/index.ts'
import { BrokerStorage, JobQueue } from '../../../src/jobs/index.ts'
import { Codec } from '../../../src/protocol/record/compression.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { openSecuredCluster, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { send } from '../../console/http-kit.ts'
import { openBrowser, Tab } from './kit.ts'

export type Scene = Awaited<ReturnType<typeof openScene>>

const batchMessages = 10_000
const timeoutMs = 90_000

export async function openScene (t: Test) {
  const folder = await securityFolder(t)
  const logDir = await temporaryFolder(t)
  const brokers = await openSecuredCluster(t, folder, {
    httpConsole: 'auto',
    monitorIntervalMs: 5000,
    logDir,
    archiveStore: await temporaryFolder(t),
    offsetsRetentionMs: 7 * 86_400_000
  })
  const { address } = brokers.running.get(0)!
  const origin = `https://${address}`
  const connection = { brokers: address, timeout: timeoutMs, ...folder.login() }
  // The console is served once the cluster has agreed on its feature level.
  await until(async () =>
    (await send(address, '/api/v1/me', { ca: folder.ca, auth: `admin:${folder.adminPassword}` })).status === 200
  )
  const client = new RingMQ(connection)
  const cluster = new Cluster(clusterAt(connection))
  const queue = await new JobQueue({ storage: new BrokerStorage(connection) }).start()
  t.teardown(async () => {
    cluster.close()
    await Promise.all([queue.stop(), client.close()])
  })
  const browser = await openBrowser(t)
  const tab = await Tab.open(t, browser, origin)
  await tab.logIn('admin', folder.adminPassword)

  const createTopic = async (name: string, partitions = 1): Promise<void> =>
    await client.admin().createTopic({ name, partitions, replicas: 3 })
  const topicNames = async (): Promise<string[]> => (await client.admin().listTopics()).map(({ name }) => name)

  /** Spreads tiny messages over a topic's partitions. It sends one batch again and again, which costs little CPU. */
  async function flood (topic: string, messages: number): Promise<void> {
    const builder = new BatchBuilder(2 ** 20)
    for (const nowMs = Date.now(); builder.count < batchMessages;) builder.append(null, 'hay', nowMs)
    const batch = builder.finish(Codec.zstd, undefined, 0)
    for (let sent = 0; sent < messages / batchMessages; sent++) {
      await until(async () => {
        const { partitions } = await cluster.topic(topic)
        const { index: partition, leader } = partitions[sent % partitions.length]!
        if (leader < 0) return false
        const result = await produceBatch(await cluster.to(leader), { topic, partition, acks: -1, timeoutMs }, batch)
        return result!.errorCode === 0
      })
    }
  }

  async function buryJob (tube: string, body: string | Uint8Array): Promise<number> {
    const id = await queue.put(tube, body)
    await queue.bury((await queue.reserve(tube, { timeout: timeoutMs }))!)
    return id
  }

  return {
    brokers,
    cluster,
    folder,
    address,
    origin,
    browser,
    tab,
    client,
    queue,
    createTopic,
    topicNames,
    flood,
    buryJob
  }
}
