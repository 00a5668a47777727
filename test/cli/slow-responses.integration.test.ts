/** A command waits for a slow response for its whole timeout, although other connections are quick. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { openBroker } from '../broker/kit.ts'
import { OutageProxy } from '../support/outage-proxy.ts'
import { ringmq } from './kit.ts'

t.test('a write succeeds if each of its attempts takes most of the timeout', async t => {
  const proxy = await OutageProxy.open(t)
  const broker = await openBroker(t, { advertisedAddr: '127.0.0.1', advertisedPort: proxy.port })
  proxy.targetPort = Number(broker.address.split(':').at(-1))
  proxy.onRequest = bytes => bytes.includes('retention.ms') ? sleep(13_000) : undefined
  await Promise.all(['cluster defaults --set retention.ms=1d', 'produce log', 'jobs put shell'].map(async line => {
    const args = [...line.split(' '), '--timeout', '20s', '--broker', proxy.address]
    t.match(await ringmq(args, { input: 'retention.ms\n' }), { code: 0 }, line)
  }))
})
