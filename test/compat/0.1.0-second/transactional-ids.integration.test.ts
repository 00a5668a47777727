/** A rolling deployment: programs with the release's SDK and with today's take over from each other. */
import { join } from 'node:path'
import t from 'tap'
import { TransactionAdmin } from '../../../src/client/admin/transaction-admin.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import * as today from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('transactional ids', { skip: withoutRelease }, async t => {
  const release = await import(join(openRelease().root, 'src/index.ts')) as typeof today
  const { address, port } = await openBroker(t)
  const [earlier, later] = [release, today].map(({ RingMQ }) => {
    const client = new RingMQ({ brokers: [address], timeoutMs: 120_000 })
    t.teardown(async () => await client.close())
    return client
  }) as [today.RingMQ, today.RingMQ]
  const admin = later.admin()

  for (const [name, first, second] of [['upgrade', earlier, later], ['rollback', later, earlier]] as const) {
    await t.test(`${name}: a named id fences the other version`, async t => {
      await admin.createTopic({ name })
      const options = { transactionalId: `${name}-1` }
      const fenced = first.producer(options).transaction(async tx => {
        await tx.send({ topic: name, value: 'first' })
        await second.producer(options).transaction(() => {})
      })
      await t.rejects(fenced, { code: 'PRODUCER_FENCED' })
    })
  }

  await t.test('both versions settle dead letters under one id, and so fence each other', async t => {
    const box = { group: 'mails', topic: 'orders' }
    await admin.createTopic({ name: 'orders' })
    for (const client of [earlier, later]) await client.producer().send({ topic: 'orders', value: 'bad' })
    const consumer = later.retryingConsumer({ group: 'mails', topics: ['orders'], retry: { maxRetries: 0 } })
    const running = consumer.run(() => {
      throw new Error('failed')
    })
    const letters = async (): Promise<today.DeadLetter[]> => await Array.fromAsync(later.deadLetters(box).list())
    await until(async () => (await letters()).length === 2)
    await consumer.close()
    await running
    for (const client of [earlier, later]) {
      t.equal(await client.deadLetters(box).drop({ ids: [(await letters())[0]!.id] }), 1)
    }
    const cluster = new Cluster({ brokers: [{ host: '127.0.0.1', port }], timeoutMs: 120_000 })
    t.teardown(() => cluster.close())
    const ids = (await new TransactionAdmin(cluster).list([])).map(({ id }) => id).filter(id => id.includes('mails'))
    t.match(ids, [/^mails\/[\da-f]{32}$/, /^ringmq-dead-letters-orders\.mails\.dlq$/])
    t.equal(ids.length, 2)
  })

  await t.test('members with generated ids of both forms share a group, and process each message once', async t => {
    await admin.createTopic({ name: 'sales', partitions: 2 })
    await admin.createTopic({ name: 'invoices' })
    const options = { group: 'billing', topics: ['sales'], sessionTimeout: 6000, onError: () => {} }
    const workers = new Set<today.RingMQ>()
    const runs = [earlier, later].map(async client => {
      await client.transactionalConsumer(options).run((messages, tx) => {
        workers.add(client)
        for (const { value } of messages) tx.send({ topic: 'invoices', value })
      })
    })
    const sent: string[] = []
    const send = async (): Promise<void> => {
      const value = String(sent.length)
      await later.producer().send({ topic: 'sales', partition: sent.push(value) % 2, value })
    }
    await until(async () => await send().then(() => workers.size === 2))
    await earlier.close()
    await send()
    await send()
    const values: string[] = []
    const reader = later.reader({ topic: 'invoices', isolation: 'read-committed' })
    for await (const { value } of reader) if (values.push(String(value)) === sent.length) break
    await later.close()
    await Promise.all(runs)
    t.same(values.sort(), sent.sort())
  })
})
