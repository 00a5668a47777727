/** Commands and the HTTP API show who uses a broker, and what takes its disk and memory. */
import { once } from 'node:events'
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { memoryUses } from '../../../src/runtime/metrics/memory-uses.ts'
import { disksOf } from '../../../src/cli/disk-sizes.ts'
import type { BrokerStatus } from '../../../src/client/admin/cluster-admin.ts'
import type { Cluster } from '../../../src/client/cluster/cluster.ts'
import { RingMQ } from '../../../src/index.ts'
import { openBroker, temporaryFolder } from '../kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { apiOf, okOf } from '../../console/api/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'

const [dataDir, jobsPort] = [await temporaryFolder(t), await freePort()]
const broker = await openBroker(t, { dataDir, jobsPort, threads: 2, httpConsole: 'on', monitorIntervalMs: 1000 })
const ok = okOf(apiOf(broker.address))
const run = async (t: Test, line: string): Promise<string> =>
  (await runHere(t, [...line.split(' '), '--broker', broker.address])).stdout
const json = async (t: Test, line: string): Promise<any> => JSON.parse(await run(t, `${line} --json`))
const calls = 4

t.test('closed Kafka connections of all threads count for their client id', async t => {
  await ok('POST /topics', { name: 'clicks', partitions: 2 })
  for (let call = 0; call < calls; call++) {
    await using client = new RingMQ({ brokers: broker.address, clientId: 'resize', timeout: '1m' })
    await client.admin().listTopics()
  }
  await until(async () => (await ok('GET /connections?search=resize')).total === 0)
  t.has((await ok('GET /traffic?search=RESIZE')).clients, [{ clientId: 'resize', newConnections: calls }])
  t.match(await run(t, 'top'), new RegExp(`^User:ANONYMOUS resize .* ${calls}$`, 'm'))
  t.ok((await ok('GET /traffic?search=http')).clients[0].requests > 0, 'HTTP requests count too')
})

t.test('beanstalkd clients count, and their tube shows its size', async t => {
  const put = 'put 0 0 60 5\r\nhello\r\n'
  for (let call = 0; call < calls; call++) await once(connect(jobsPort, '127.0.0.1').end(put).resume(), 'close')
  t.has((await ok('GET /traffic?search=beanstalk')).clients, [
    { clientId: '', bytesIn: calls * put.length, requests: calls, newConnections: calls }
  ])
  const bytes = calls * 'hello'.length
  t.has(await ok('GET /tubes/default'), { bytes })
  t.has(await json(t, 'jobs stats default'), { bytes })
  t.match(await run(t, 'jobs stats'), `│ ${bytes} B │\n`)
})

t.test('commands show sizes on disk and free space', async t => {
  await ok('POST /topics/clicks/messages?partition=1', 'click')
  const { bytes } = await ok('GET /topics/clicks')
  t.ok(bytes > 0)
  // A command leaves out a size that comes late.
  await until(async () => (await json(t, 'topic list'))[0].localBytes === bytes)
  await until(async () => (await run(t, 'topic describe clicks')).includes(`${bytes} B on disk; partition 1`))
  await until(async () => /disk free │\n.*\n.*B +│\n/.test(await run(t, 'cluster status')))
})

t.test('a silent broker has no size', async t => {
  const silent = { timeoutMs: 1, to: async () => await new Promise(() => {}) } as unknown as Cluster
  t.equal((await disksOf(silent, [{ nodeId: 1, fenced: false } as BrokerStatus])).size, 0)
})

t.test('a broker divides its memory by use', async t => {
  t.has((await ok('GET /brokers/1')).memory.uses, memoryUses.map(use => ({ use })))
})
