/** A cancellation or release does what it reports, also beside transactions, lost responses and missing rights. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { openTapped } from '../wiretap.ts'

const { tap, newClient } = await openTapped(t, { threads: 1 })
const [shop, bank] = [newClient(), newClient()]
const delayed = bank.delayedProducer()
for (const name of ['timeouts', 'replies']) await shop.admin().createTopic({ name, partitions: 3 })

const named = (delayName: string, topic = 'timeouts') => ({ topic, delayName })
const timeout = (name: string, topic?: string) => ({ ...named(name, topic), value: 'late', delay: '1h' } as const)
const reply = (name: string, topic?: string) => ({ topic: 'replies', value: '', cancelDelayed: named(name, topic) })
const replyInTransaction = async (name: string, topic?: string) =>
  (await bank.producer().transaction(tx => tx.send(reply(name, topic)))).matched

/** Cancels a timeout whose transaction ends only after the cancellation has been tried. */
async function cancelEarly<T> (name: string, cancel: (name: string) => Promise<T>, commits = true): Promise<T> {
  let cancelled!: Promise<T>
  await shop.producer().transaction(async tx => {
    await tx.send(timeout(name))
    tap.seen = []
    cancelled = cancel(name)
    await until(() => tap.of('delayedCancel').length > 1 || tap.of('delayedQuery').length > 2)
    if (!commits) throw new Error('aborted')
  }).catch(() => {})
  return await cancelled
}

t.test('a cancellation waits for the open transaction that sends its target', async t => {
  const bySend = async (name: string) => (await bank.producer().send(reply(name))).matched
  t.equal(await cancelEarly('send', bySend), true)
  t.equal(await cancelEarly('aborted', bySend, false), false)
  t.equal(await cancelEarly('transaction', replyInTransaction), true)
  t.hasStrict(await cancelEarly('call', name => delayed.cancelNamed(named(name))), { state: 'cancelled' })
  t.hasStrict(await delayed.stats({ topic: 'timeouts' }), { pending: 0 })
})

t.test('a transaction that cannot wait for another says that it does not know, and still cancels', async t => {
  await shop.producer().transaction(async tx => {
    await tx.send(timeout('slow'))
    t.hasStrict(await delayed.queryNamed(named('slow')), { state: 'unknown', awaitsTransaction: true })
    t.equal(await replyInTransaction('slow'), undefined)
  })
  await until(async () => (await delayed.stats({ topic: 'timeouts' })).pending === 0)
})

t.test('a transaction reports its match in a recreated topic', async t => {
  const topic = 'recreated'
  await shop.admin().createTopic({ name: topic, partitions: 3 })
  t.equal(await replyInTransaction('a', topic), false)
  await shop.admin().deleteTopic(topic)
  await shop.admin().createTopic({ name: topic, partitions: 3 })
  await shop.producer().send(timeout('a', topic))
  t.equal(await replyInTransaction('a', topic), true)
})

t.test('cancelNamed reports its cancellation after a lost response', async t => {
  const { id } = await shop.producer().send(timeout('lost'))
  let cancels = 0
  tap.alter = api => api === 'delayedCancel' && cancels++ === 0 ? 'lose' : undefined
  t.hasStrict(await delayed.cancelNamed(named('lost')), { id, ownId: 'lost', state: 'cancelled' })
})

t.test('a release is refused if its target was never held, but can be repeated', async t => {
  const [topic, producer] = ['chains', shop.producer()]
  await shop.admin().createTopic({ name: topic, partitions: 3 })
  const message = { topic, key: 'anna', value: '' }
  const releasesOf = (release: string): Array<() => Promise<unknown>> => [
    () => delayed.releaseNamed(named(release, topic)),
    () => producer.send({ ...message, release }),
    () => producer.send({ ...message, release, delay: '1h' })
  ]
  await producer.send({ ...message, delay: '1h', delayName: 'plain' })
  for (const release of releasesOf('plain')) {
    await t.rejects(release(), { code: 'INVALID_ARGUMENT', message: 'plain was sent without hold' })
  }
  t.strictSame(await Array.fromAsync(shop.reader({ topic, until: 'end' })), [])
  await producer.send({ ...message, delay: '1h', delayName: 'held', hold: '1h' })
  for (const release of [...releasesOf('held'), ...releasesOf('held')]) await t.resolves(release())
})

t.test('the right to write decides', async t => {
  const folder = await securityFolder(t)
  const { address: brokers } = await openSecuredBroker(t, folder, { threads: 1 })
  const password = 'a long enough password'
  await using owner = new RingMQ({ brokers, ...folder.login() })
  const admin = owner.admin()
  const right = (
    operation: 'Read' | 'Write',
    resourceName: string
  ) => ({ principal: 'User:bank', operation, resourceType: 'Topic', resourceName } as const)
  for (const name of ['timeouts', 'replies']) await admin.createTopic({ name, partitions: 3 })
  await admin.setUser('bank', { password })
  await admin.createAcls([right('Write', 'replies'), right('Read', 'timeouts')])
  await owner.producer().sendBatch([timeout('a'), timeout('b')])
  await using user = new RingMQ({ brokers, ...folder.login('bank', password) })
  const stored = async () => (await Array.fromAsync(owner.reader({ topic: 'replies', until: 'end' }))).length

  await t.rejects(user.producer().send(reply('a')), { code: 'TOPIC_AUTHORIZATION_FAILED', message: /Write.*timeouts/ })
  t.equal(await stored(), 0, 'a denied cancellation stores nothing')
  await admin.createAcls([right('Write', 'timeouts')])
  t.hasStrict(await user.producer().send(reply('a')), { matched: true })
  await admin.deleteAcls(right('Write', 'timeouts'))
  await t.rejects(user.producer().send(reply('b')), { code: 'STORED_NOT_CANCELLED', canRetry: false })
  t.equal(await stored(), 2)

  const set = (key: string) =>
    user.delayedProducer().setSchedule('daily', { topic: 'replies', key, value: '' }, { every: '1d' })
  t.equal((await set('a')).partition, (await set('b')).partition, 'a schedule is found without the right to read')
})
