/** The monitor samples so often here that it meets some new dead-letter topics before their leaders respond. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { send } from '../../console/http-kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { eventually, until } from '../../support/until.ts'
import { temporaryFolder } from '../kit.ts'

const groups = 90

t.test('beyond metrics.topics, the first dead letter of each new topic raises its alert', async t => {
  const folder = await temporaryFolder(t)
  const config = join(folder, 'config.yaml')
  await writeFile(config, JSON.stringify({ metrics: { topics: 1 }, monitor: { interval: '100ms' } }))
  const flags = ['--config', config, '--threads', '1', '--jobs-port', '0']
  const broker = await BrokerProcess.start({ dataDir: join(folder, 'data'), flags })
  const sdk = new RingMQ({ brokers: broker.address, timeout: '1m' })
  t.teardown(async () => {
    await sdk.close()
    await broker.kill()
  })
  await sdk.admin().createTopic({ name: 'orders', partitions: 1 })
  await sdk.producer().send({ topic: 'orders', value: 'x' })
  // Dead letters are new only after a first reading of the offsets, which not every sample includes.
  await until(async () => {
    const { series } = (await send(broker.address, '/api/v1/history?series=topic.logBytes&key=orders')).json
    return series[0]?.values.filter(Boolean).length >= 10
  })

  for (let at = 0; at < groups; at++) {
    await sdk.deadLetters({ group: `team-${at}`, topic: 'orders', retry: { maxRetries: 0 } })
      .handleFailedMessage({ topic: 'orders', partition: 0, offset: 0, value: 'x' }, new Error('timeout'))
  }
  const firing = async (): Promise<number> =>
    (await sdk.admin().listAlerts()).firing.filter(({ rule }) => rule === 'DeadLetters').length
  await eventually(t, firing, groups)
})
