/** Today's SDK finds, cancels and releases what 0.7.0 has stored under either kind of name. */
import t from 'tap'
import { eventually } from '../support/until.ts'
import { committed } from './0.1.0-second/checks.ts'
import { openRelease, withoutRelease } from './0.7.0/release.ts'
import { type Clients, importPackage, install } from './kit/installation.ts'

const kinds = {
  named: (name: string) => ({ delayName: name }),
  keyed: (name: string) => ({ idempotencyKey: name }),
  placed: (name: string) => ({ idempotencyKey: name, partitionBy: 'elsewhere' })
}

async function store ({ sdk }: Clients, topic: string): Promise<void> {
  await sdk.admin().createTopic({ name: topic, partitions: 12 })
  const send = (value: string, fields: object) =>
    sdk.producer().send({ topic, key: 'anna', value, delay: '1d', ...fields })
  for (const [kind, nameOf] of Object.entries(kinds)) {
    for (const fate of ['call', 'send', 'transaction', 'moved']) await send(`${kind} ${fate}`, nameOf(`${kind} ${fate}`))
    await send(`${kind} held`, { ...nameOf(`${kind} held`), hold: '1d', delay: 0 })
  }
  for (const kind of ['named', 'placed'] as const) {
    await send(`${kind} tip`, { ...kinds[kind](`${kind} tip`), hold: '7d', delay: 0 })
    await send(`${kind} welcome`, { ...kinds[kind](`${kind} welcome`), release: `${kind} tip` })
  }
  await sdk.delayedProducer().setSchedule('yearly', { topic, key: 'anna', value: '' }, { every: '300d' })
}

t.test('names of 0.7.0', { skip: withoutRelease }, async t => {
  t.capture(process, 'emitWarning')
  const [brokers, { root }] = [await install(t, 1), openRelease()]
  await brokers.start({ roots: [root] })
  {
    await using old = await brokers.connect(await importPackage(root))
    for (const topic of ['before', 'after']) await store(old, topic)
  }
  for (const topic of ['before', 'after']) {
    if (topic === 'after') {
      await brokers.stop()
      await brokers.start({})
    }
    await t.test(`${topic} the upgrade of the broker`, async t => {
      await using clients = await brokers.connect()
      const [producer, delayed] = [clients.sdk.producer(), clients.sdk.delayedProducer()]
      const named = (delayName: string) => ({ topic, delayName })
      const payment = (name: string) => ({ topic, key: 'anna', value: 'paid', cancelDelayed: named(name) })
      for (const kind of Object.keys(kinds)) {
        t.equal(String((await delayed.queryNamed(named(`${kind} call`))).value), `${kind} call`)
        t.hasStrict(await delayed.cancelNamed(named(`${kind} call`)), { state: 'cancelled' })
        t.hasStrict(await producer.send(payment(`${kind} send`)), { matched: true })
        t.hasStrict(await producer.transaction(tx => tx.send(payment(`${kind} transaction`))), { matched: true })
        t.hasStrict(await producer.send({ topic, key: 'anna', value: 'paid', release: `${kind} held` }), { matched: true })
        await delayed.rescheduleNamed(named(`${kind} moved`), new Date())
      }
      for (const kind of ['named', 'placed']) await delayed.rescheduleNamed(named(`${kind} welcome`), new Date())
      const expected = [
        ...Object.keys(kinds).flatMap(kind => [`${kind} held`, `${kind} moved`]),
        ...['named', 'placed'].flatMap(kind => [`${kind} tip`, `${kind} welcome`])
      ]
      const delivered = async () => (await committed(clients.sdk, topic)).filter(value => value !== 'paid').sort()
      await eventually(t, delivered, expected.sort())
      t.hasStrict(await delayed.stats({ topic }), { pending: 0 })
      await delayed.setSchedule('yearly', { topic, key: 'anna', value: '' }, { every: '300d' })
      t.match(await delayed.listSchedules({ topic }), [{ partition: 0 }], 'a schedule gets no twin')
    })
  }
})
