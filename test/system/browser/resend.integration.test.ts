import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { startRingmq } from '../../cli/kit.ts'
import { needsChromium, openBrowser, Tab } from './kit.ts'

const flags = ['--bind-port', '0', '--jobs-port', '0', '--threads', '1', '--data-dir', await temporaryFolder(t)]
const broker = startRingmq(['broker', ...flags])
t.teardown(async () => await broker.end('SIGKILL'))
const address = /console {2}http:\/\/(\S+)\/ui\n/.exec(await broker.until(/Try next/))![1]!
const client = new RingMQ({ brokers: address })
t.teardown(async () => await client.close())

t.test('the delay headers that a message was stored with do not act in its copy', needsChromium, async t => {
  await client.admin().createTopic({ name: 'mirror', partitions: 1, config: { 'ringmq.delay': 'false' } })
  const producer = client.producer()
  await producer.send({ topic: 'orders', value: 'remind', delay: '1h', delayName: 'a' })
  await producer.send({ topic: 'mirror', value: 'paid', headers: { 'ringmq-delay-cancel': 'a', source: 'web' } })

  const tab = await Tab.open(t, await openBrowser(t), `http://${address}`)
  await tab.visit('/ui/topics/mirror?message=0-0')
  await tab.control('Resend').click()
  await tab.fill({ Topic: 'orders' })
  await tab.submit('Send copy')
  const [copy] = await Array.fromAsync(client.reader({ topic: 'orders', until: 'end' }))
  t.same(Object.keys(copy!.headers), ['source'])
  t.match(await client.delayedProducer().stats({ topic: 'orders' }), { pending: 1 }, 'the reminder still waits')
})
