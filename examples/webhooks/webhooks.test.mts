// Tests the service of docs/guides/webhooks.md on a manual clock. Copy this file beside the guide's webhooks.mts and
// digests.mts, and run `node --test webhooks.test.mts`. For Vitest, import `test` from `vitest`, and run
// `npx vitest run --testTimeout 60000`.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ, startBroker } from 'ringmq'
import { startDigests } from './digests.mts'
import { deliver, publish } from './webhooks.mts'

/** Starts the service, and an endpoint that answers with these statuses and then with 200. */
async function start (...statuses: number[]) {
  const broker = await startBroker({ dataDir: 'memory', port: 0, clock: 'manual' })
  const client = new RingMQ({ brokers: broker.address })
  const calls: Array<{ id: unknown, method: unknown, time: number }> = []
  const mails: string[] = []
  const endpoint = createServer((request, response) => {
    calls.push({ id: request.headers['webhook-id'], method: request.method, time: broker.clock.now })
    response.writeHead(statuses.shift() ?? 200, { 'retry-after': '3600', location: '/moved' }).end()
  })
  await once(endpoint.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`
  const service = { client, now: () => broker.clock.now, mail: (_to: string, text: string) => mails.push(text) }
  const running = deliver(service)
  return {
    ...service,
    calls,
    mails,
    send: (id: string) => publish(service, 'anna', { id, url, data: {} }),
    async advanceUntil (isDone: () => boolean, step = '1m') {
      for (let steps = 0; !isDone(); steps++) {
        assert.ok(steps < 5000, 'the result never came')
        await broker.clock.advance(step)
        await sleep(10)
      }
    },
    async [Symbol.asyncDispose] () {
      await Promise.all([client.close(), running])
      await broker.close()
      endpoint.close()
    }
  }
}

test('events stay in order through a Retry-After of an hour and a failure', async () => {
  await using app = await start(429, 500)
  await app.send('first')
  await app.send('second')
  await app.advanceUntil(() => app.calls.length >= 4)
  assert.deepEqual(app.calls.map(({ id }) => id), ['first', 'first', 'first', 'second'])
  assert.ok(app.calls[1]!.time - app.calls[0]!.time >= 59 * 60_000)
})

test('a redirect is a failure', async () => {
  await using app = await start(301)
  await app.send('first')
  await app.advanceUntil(() => app.calls.length >= 2)
  assert.ok(app.calls.every(({ method }) => method === 'POST'))
})

test('an event that was given up can be replayed', async () => {
  await using app = await start(410)
  await app.send('first')
  await app.advanceUntil(() => app.mails.length > 0)
  await app.client.deadLetters({ topic: 'events', group: 'webhooks' }).redrive({ key: 'anna' })
  await app.advanceUntil(() => app.calls.length >= 2)
  assert.deepEqual(app.mails, ['we gave up: PermanentError: the endpoint is gone'])
})

test('the digest counts the deliveries of a day', async () => {
  await using app = await start()
  await startDigests(app)
  await app.send('first')
  for await (const _ of app.client.reader({ topic: 'deliveries' })) break // waits for the delivery
  await app.advanceUntil(() => app.mails.length > 0, '15m')
  assert.deepEqual(app.mails, ['deliveries: 1'])
})
