/** Quotas on brokers without security, which load their code only with the first one. */
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import * as sdk from '../../src/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import { openSite } from '../backup/import/site.ts'
import { openBroker, openClient, temporaryFolder } from '../broker/kit.ts'
import { batchOf, createTopic } from '../broker/requests.ts'
import { runHere } from '../cli/in-process.ts'
import { LineClient } from '../net/beanstalk/line-client.ts'
import { freePort } from '../support/ports.ts'
import type { RawClient } from '../support/raw-client.ts'
import { until } from '../support/until.ts'

const cli = async (t: Test, { address }: sdk.Broker, line: string) =>
  await runHere(t, [...line.split(' '), '--broker', address])

async function isThrottled (client: RawClient, clientId: string): Promise<boolean> {
  client.clientId = clientId
  const topics = [{ name: 'logs', partitions: [{ index: 0, records: batchOf(['x'.repeat(25_000)]) }] }]
  return (await client.call(apis.produce, 9, { acks: 1, timeoutMs: 30_000, topics })).throttleTimeMs > 0
}

function jobClient (t: Test, port: number): LineClient {
  const client = new LineClient(connect(port, '127.0.0.1'))
  t.teardown(() => client.socket.destroy())
  return client
}

t.test('the first quota reaches the connections that are open, and only its client id', async t => {
  const broker = await openBroker(t, { threads: 2 })
  const [batch, other] = [await openClient(t, broker), await openClient(t, broker)]
  await createTopic(batch, 'logs')
  t.match(await cli(t, broker, 'quota set --client-id batch --produce-rate 1000'), { code: 0 })
  t.match((await cli(t, broker, 'quota list')).stdout, 'client id batch')
  await until(async () => await isThrottled(batch, 'batch'))
  t.notOk(await isThrottled(other, 'web'))
  await cli(t, broker, 'quota remove --client-id batch')
  t.notOk(await isThrottled(batch, 'batch'))
  t.match((await cli(t, broker, 'quota set --user * --produce-rate 1000')).stderr, 'every client is the user ANONYMOUS')
  await until(async () => await isThrottled(other, 'web'))
})

t.test('a limit that does not fit its clients is refused by its flag', async t => {
  const broker = await openBroker(t)
  t.match(await cli(t, broker, 'quota set --ip 127.0.0.1 --produce-rate 1MB'), {
    code: 7,
    stderr: '--produce-rate cannot be set for IP address 127.0.0.1; allowed: --connection-rate, --connections\n'
  })
  t.match((await cli(t, broker, 'quota set --client-id * --connections 1')).stderr, '--connections cannot be set')
})

t.test('a limit on connections counts those of both ports, and the HTTP API can always lift it', async t => {
  const jobsPort = await freePort()
  const broker = await openBroker(t, { threads: 1, jobsPort, httpConsole: 'on' })
  const worker = jobClient(t, jobsPort)
  const isServed = async (client = jobClient(t, jobsPort)): Promise<boolean> => await client.ask('use a') !== 'closed'
  await isServed(worker)
  await cli(t, broker, 'quota set --ip 127.0.0.1 --connections 1')
  await until(async () => !await isServed())
  await t.rejects(
    (await openClient(t, broker)).call(apis.metadata, 1, { topics: [] }),
    /closed the connection|connection is closed/
  )
  t.ok(await isServed(worker))
  const response = await fetch(`http://${broker.address}/api/v1/quotas`, {
    method: 'PATCH',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ entity: { ip: '127.0.0.1' }, values: { 'ringmq.connections': null } })
  })
  t.ok(response.ok, await response.text())
  t.ok(await isServed())
})

t.test('a start logs once that stored quotas apply, and only if there are some', async t => {
  const folder = await temporaryFolder(t)
  const warningsOfRun = async (name: string, command: string): Promise<number> => {
    const loggingFile = join(folder, `${name}.log`)
    const broker = await openBroker(t, { dataDir: join(folder, 'data'), threads: 2, loggingLevel: 'info', loggingFile })
    await cli(t, broker, command)
    await broker.close()
    return readFileSync(loggingFile, 'utf8').split('\n').filter(line => line.includes('stored quotas apply')).length
  }
  await warningsOfRun('first', 'quota set --client-id batch --produce-rate 1000')
  t.equal(await warningsOfRun('with', 'quota remove --client-id batch'), 1)
  t.equal(await warningsOfRun('without', 'quota list'), 0)
})

t.test('an imported quota applies, and compares as equal', async t => {
  const { kafka, run, restore } = await openSite(t)
  const entity = [{ entityType: 'client-id', entityName: 'batch' }]
  const entries = [{ entity, values: [{ key: 'producer_byte_rate', value: 1000 }] }]
  kafka.create('logs')
  kafka.versions.describeClientQuotas = 1
  kafka.intercept = api => api === 'describeClientQuotas' ? { errorCode: 0, entries } : undefined
  const broker = await restore((await run('--final')).id)
  t.match(await cli(t, broker, `backup compare --kafka 127.0.0.1:${kafka.port}`), { code: 0, stdout: /1 quota/ })
  t.ok(await isThrottled(await openClient(t, broker), 'batch'))
})
