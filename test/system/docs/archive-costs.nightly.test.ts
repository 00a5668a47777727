/** Counts the requests that three brokers send to SeaweedFS, and compares them with the table in the manual. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { startS3Cluster } from '../../storage/tiering/s3-cluster.ts'
import { needsSeaweed } from '../../backup/seaweed.ts'
import { until } from '../../support/until.ts'
import { root } from './pages.ts'

t.test('the table of requests', { ...needsSeaweed, timeout: 900_000 }, async t => {
  const { proxy, client } = await startS3Cluster(t, ['--archive-grace', '0'])
  const requests: string[] = []
  // The test starts uploads and expiry by changing a setting, which also makes the controller renew the topic's note.
  const noteRequests: string[] = []
  proxy.fault = ({ method, url }) => {
    const list = /\/notes\/[^/]+\/(topic|all)\//.test(decodeURIComponent(url!)) ? noteRequests : requests
    if (!url!.includes('/brokers/')) list.push(url!.includes('list-type') ? 'LIST' : method!)
    return undefined
  }
  const [admin, producer] = [client.admin(), client.producer()]

  /** Returns the requests since the last call, once they have ceased. */
  async function counted (list: string[]): Promise<string> {
    for (let seen = -1; seen < list.length; await sleep(4000)) seen = list.length
    const byKind = Object.groupBy(list.splice(0), kind => kind)
    return ['PUT', 'GET', 'LIST', 'DELETE'].map(kind => byKind[kind]?.length ?? 0).join(' | ')
  }
  async function check (work: string, list = requests): Promise<void> {
    const row = `| ${work} | ${await counted(list)} |`
    t.ok(readFileSync(join(root, 'docs/internals/storage.md'), 'utf8').includes(row), row)
  }
  const value = Buffer.alloc(2 ** 19 - 100)
  async function archive (topic: string, messages: number): Promise<void> {
    await admin.createTopic({ name: topic, partitions: 1, replicas: 3, config: { 'remote.storage.enable': 'true' } })
    for (let sent = 0; sent < messages; sent++) await producer.send({ topic, value })
    await Promise.all([requests, noteRequests].map(counted))
    await admin.alterTopic(topic, { 'local.retention.ms': '1s' })
    await until(async () => {
      await sleep(250)
      return (await admin.getTopicStorage(topic))[0]!.localBytes < value.length
    })
  }

  // The first upload also writes the brokers' markers.
  await archive('first', 1)
  await archive('small', 1)
  await check('archive a segment with one message')
  await check("change a topic's settings", noteRequests)
  await archive('large', 128)
  await check('archive a segment of 64 MiB')
  await check("change a topic's settings", noteRequests)
  for await (const { offset } of client.reader({ topic: 'large', from: 'earliest' })) if (offset >= 127) break
  await check('read that segment')
  await admin.alterTopic('large', { 'retention.ms': '1s' })
  await until(() => requests.includes('DELETE'))
  await check('expire that segment')
  await check("change a topic's settings", noteRequests)
  await check('rest')
  await check('rest', noteRequests)
})
