/** A delayed message with a name is found, changed and cancelled in whichever partition it waits. */
import t from 'tap'
import { type OutgoingMessage, RingMQ, type SentMessage } from '../../../src/index.ts'
import { keyPartitionsSetting } from '../../../src/protocol/domain/key-partitions.ts'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { resetWarnings } from '../../support/warnings.ts'
import { connect, numbers } from '../consumer-kit.ts'
import { openTapped } from '../wiretap.ts'

resetWarnings(t)
// With two threads, half of the batches cross a ring.
const broker = await openBroker(t, { threads: 2, httpConsole: 'on' })
const client = connect(t, broker)
const [admin, producer, delayed] = [client.admin(), client.producer(), client.delayedProducer()]
const keys = numbers(12)

async function create (name: string, config = {}, by = admin, partitions = 12): Promise<string> {
  await by.createTopic({ name, partitions, config })
  return name
}
const sendEach = (topic: string, fields: (key: string) => Partial<OutgoingMessage>, by = producer) =>
  Promise.all(keys.map(key => by.send({ topic, key, value: 'paid', ...fields(key) })))
const remind = (topic: string, by = producer) =>
  sendEach(topic, key => ({ value: 'remind', delay: '1h', delayName: `remind-${key}` }), by)
const named = (topic: string, key: string) => ({ topic, delayName: `remind-${key}` })
const pendingIn = async (topic: string, by = delayed) => (await by.stats({ topic })).pending
const matches = (sent: readonly SentMessage[]) => sent.map(({ matched }) => matched)
const partitionsOf = (sent: readonly SentMessage[]) => sent.map(({ partition }) => partition)
const all = <T>(value: T): T[] => keys.map(() => value)

t.test('a named message follows its key, and a message with that key cancels it in one request', async t => {
  const { tap, newClient } = await openTapped(t, { threads: 1 })
  const client = newClient()
  const [topic, producer] = [await create('orders', {}, client.admin()), client.producer()]
  const plain = await sendEach(topic, () => ({}), producer)
  t.strictSame(partitionsOf(await remind(topic, producer)), partitionsOf(plain))
  await t.rejects(remind(topic, producer), { code: 'DUPLICATE_RESOURCE' })
  await producer.flush()
  tap.seen = []
  const paid = await sendEach(topic, key => ({ cancelDelayed: named(topic, key) }), producer)
  t.strictSame([matches(paid), partitionsOf(paid)], [all(true), partitionsOf(plain)])
  t.strictSame(new Set(tap.seen.map(({ api }) => api)), new Set(['produce']))
  t.equal(await pendingIn(topic, client.delayedProducer()), 0)
  for (const [index, { partition, offset }] of paid.entries()) {
    const { messages: [message] } = await client.reader({ topic }).fetch({ partition, offset })
    t.strictSame([message!.offset, String(message!.key), { ...message!.headers }], [offset, keys[index], {}])
  }
  t.strictSame(matches(await sendEach(topic, key => ({ cancelDelayed: named(topic, key) }), producer)), all(false))

  await t.test('a lost response does not turn a cancellation into a reported miss', async t => {
    await remind(topic, producer)
    tap.alter = () => {
      tap.alter = () => undefined
      return 'lose'
    }
    const sent = await producer.send({ topic, key: '0', value: '', cancelDelayed: named(topic, '0') })
    t.not(sent.matched, false)
    t.equal(await pendingIn(topic, client.delayedProducer()), keys.length - 1)
  })

  await t.test('a broker that ignores the attached cancellation gets it as a request of its own', async t => {
    tap.alter = (api, request) => {
      if (api !== 'produce') return undefined
      for (const { partitions } of request.topics) for (const partition of partitions) partition.signals = null
      return request
    }
    t.equal((await producer.send({ topic, key: '1', value: '', cancel: 'remind-1' })).matched, true)
    t.equal(await pendingIn(topic, client.delayedProducer()), keys.length - 2)
  })

  await t.test('a broker refuses signals for records that the batch lacks, and unknown actions', async t => {
    for (const change of [{ index: 1 }, { index: -1 }, { action: 3 }, { target: '' }]) {
      tap.alter = (api, request) => {
        if (api === 'produce') Object.assign(request.topics[0].partitions[0].signals[0], change)
        return request
      }
      await t.rejects(producer.send({ topic, key: '2', value: '', cancel: 'remind-2' }), { code: 'INVALID_REQUEST' })
    }
    t.equal(await pendingIn(topic, client.delayedProducer()), keys.length - 2)
  })

  await t.test('a lookup that misses in 1,000 partitions is one request', async t => {
    tap.alter = () => undefined
    const topic = await create('wide', {}, client.admin(), 1000)
    await client.delayedProducer().queryNamed(named(topic, 'first'))
    tap.seen = []
    t.match(await client.delayedProducer().queryNamed(named(topic, 'none')), {
      state: 'unknown',
      unsearched: undefined
    })
    t.strictSame(tap.seen.map(({ api }) => api), ['delayedQuery'])
  })
})

t.test('cancelDelayed reaches any partition and any topic', async t => {
  const [reminders, payments] = [await create('reminders'), await create('payments')]
  for (const [topic, keyOf] of [[payments, String], [payments, () => null], [reminders, () => 'other']] as const) {
    await remind(reminders)
    const sent = await sendEach(topic, key => ({ key: keyOf(key), cancelDelayed: named(reminders, key) }))
    t.strictSame([matches(sent), await pendingIn(reminders)], [all(true), 0])
  }
  await t.rejects(producer.send({ topic: payments, value: 'lost', cancelDelayed: named('misspelt', '1') }), {
    code: 'UNKNOWN_TOPIC_OR_PARTITION'
  })
  const stored = await Array.fromAsync(client.reader({ topic: payments, until: 'end' }))
  t.notOk(stored.some(({ value }) => String(value) === 'lost'))

  const other = connect(t, broker)
  await other.admin().deleteTopic(reminders)
  await remind(await create(reminders, {}, other.admin(), 2), other.producer())
  const sent = await sendEach(payments, key => ({ cancelDelayed: named(reminders, key) }))
  t.strictSame(matches(sent), all(true), 'also after the topic was recreated with fewer partitions')

  await remind(reminders, other.producer())
  const query = `key=3&cancelDelayed=remind-3&cancelDelayedIn=${reminders}`
  const response = await fetch(`http://${broker.address}/api/v1/topics/${payments}/messages?${query}`, {
    method: 'POST'
  })
  t.match(await response.json(), { matched: true, partition: sent[3]!.partition })
})

t.test('cancel and release act without a delay, and leave their message as it was', async t => {
  const topic = await create('released')
  const plain = partitionsOf(await sendEach(topic, () => ({})))
  for (const placed of [{}, { key: null }, { key: 'other' }]) {
    await sendEach(topic, key => ({ ...placed, delay: '1h', hold: '1h', delayName: `n${key}` }))
    t.strictSame(matches(await sendEach(topic, key => ({ release: `n${key}` }))), all(true))
    t.match(await delayed.queryNamed({ topic, delayName: 'n3' }), { state: 'waiting' })
    const sent = await sendEach(topic, key => ({ cancel: `n${key}`, value: null }))
    t.strictSame([matches(sent), partitionsOf(sent), await pendingIn(topic)], [all(true), plain, 0])
    const { partition, offset } = sent[0]!
    t.match((await client.reader({ topic }).fetch({ partition, offset })).messages[0], { offset, value: null })
  }
})

t.test('a producer with outdated metadata cannot leave a second message under a name', async t => {
  t.capture(process, 'emitWarning')
  for (const [topic, isPinned] of [['outdated', false], ['outdated-pinned', true]] as const) {
    await create(topic, {}, admin, 2)
    const [stale, staleInTransaction] = [connect(t, broker).producer(), connect(t, broker).producer()]
    for (const by of [stale, staleInTransaction]) await sendEach(topic, () => ({}), by)
    if (isPinned) await producer.send({ topic, key: '0', value: '', delay: '1h', delayName: 'remind-0' })
    await admin.addPartitions(topic, 12, { force: true })
    const fresh = connect(t, broker).producer()
    const replacement = (key: string) => ({ ...named(topic, key), key, value: '', delay: '1h', replace: true } as const)
    for (const by of [fresh, stale, fresh]) await sendEach(topic, replacement, by)
    await staleInTransaction.transaction(tx => Promise.all(keys.map(key => tx.send(replacement(key)))))
    await t.rejects(producer.send({ ...replacement('0'), replace: false }), { code: 'DUPLICATE_RESOURCE' })
    t.equal(await pendingIn(topic), keys.length)
  }
})

t.test('a send with cancel succeeds wherever it did without effect', async t => {
  const warnings = t.capture(process, 'emitWarning')
  const compacted = await create('compacted', { 'cleanup.policy': 'compact' })
  t.strictSame(matches(await sendEach(compacted, () => ({ cancel: 'x' }))), all(false))
  const forwarded = { topic: compacted, key: 'k', value: '', offset: 3, release: () => {} }
  t.notOk('matched' in await producer.send(forwarded as never))
  t.strictSame(warnings(), [])

  const topic = await create('deduplicated', { 'ringmq.dedup': 'id' })
  for (const acks of ['all', 'leader', 'none'] as const) {
    await remind(topic)
    const sent = await sendEach(
      topic,
      key => ({ idempotencyKey: key, cancel: `remind-${key}` }),
      client.producer({ acks })
    )
    t.notOk(matches(sent).includes(false))
    t.equal(await pendingIn(topic), 0)
  }
  const stored = await Array.fromAsync(client.reader({ topic, until: 'end' }))
  t.equal(stored.length, keys.length, 'duplicates are dropped, although their cancellations act')
})

t.test('calls about one name keep their order without being awaited', async t => {
  const topic = await create('unawaited')
  const script = (key: string): OutgoingMessage[] => [
    { topic, key, value: 'first', delay: '1h', delayName: `remind-${key}` },
    { topic, key, value: 'paid', cancelDelayed: named(topic, key) },
    { topic, key, value: 'second', delay: '1h', delayName: `remind-${key}` }
  ]
  const fresh = connect(t, broker).producer()
  const sent = [
    ...await Promise.all(keys.slice(0, 6).flatMap(script).map(message => fresh.send(message))),
    ...await producer.sendBatch(keys.slice(6).flatMap(script))
  ]
  t.strictSame(matches(sent), keys.flatMap(() => [undefined, true, undefined]))
  const found = await Promise.all(keys.map(key => delayed.queryNamed(named(topic, key))))
  t.strictSame(found.map(({ value }) => String(value)), all('second'))

  const [, payment, third] = script('0')
  const unprepared = connect(t, broker).producer()
  await Promise.all([unprepared.sendBatch([payment!]), unprepared.send({ ...third!, value: 'third' })])
  t.equal(String((await delayed.queryNamed(named(topic, '0'))).value), 'third')
})

t.test('close waits for a cancellation in another topic', async t => {
  const topic = await create('closing')
  await remind(topic)
  const closing = new RingMQ({ brokers: broker.address })
  const sent = sendEach('payments', key => ({ key: null, cancelDelayed: named(topic, key) }), closing.producer())
  await closing.close()
  t.strictSame(matches(await sent), all(true))
})

t.test('matched is true exactly if the message never arrives, also when it is just due', async t => {
  const topic = await create('racing', {}, admin, 2)
  const results = await Promise.all(
    numbers(600).map(async (key, index) => {
      await producer.send({ topic, key, value: 'expired', delay: index % 30, delayName: key })
      const condition = index % 2 === 0
        ? { cancelDelayed: { topic, delayName: key } }
        : { cancel: key, delay: 0 }
      return (await producer.send({ topic, key, value: 'paid', ...condition })).matched
    })
  )
  const seen = numbers(600).map((): string[] => [])
  for await (const { key, value } of client.reader({ topic, until: 'end' })) seen[Number(key)]!.push(String(value))
  t.strictSame(seen, results.map(matched => matched ? ['paid'] : ['expired', 'paid']))
  t.notOk(results.includes(undefined))
})

t.test('replace says whether it has replaced, and everything follows added partitions', async t => {
  const topic = await create('growing', {}, admin, 2)
  const debounce = (by: typeof producer) =>
    sendEach(topic, key => ({ delay: '1h', delayName: `remind-${key}`, replace: true }), by)
  t.strictSame(matches(await debounce(producer)), all(false))
  t.capture(process, 'emitWarning')
  await admin.addPartitions(topic, 7, { force: true })
  t.equal((await admin.getTopicInfo(topic)).config[keyPartitionsSetting], '2')
  const fresh = connect(t, broker).producer()
  t.strictSame([matches(await debounce(fresh)), await pendingIn(topic)], [all(true), keys.length])
  t.strictSame(matches(await sendEach(topic, key => ({ cancel: `remind-${key}` }), fresh)), all(true))
  t.strictSame(partitionsOf(await remind(topic, fresh)), partitionsOf(await sendEach(topic, () => ({}), fresh)))

  const stale = connect(t, broker)
  await stale.delayedProducer().queryNamed(named(topic, '0'))
  await admin.addPartitions(topic, 20, { force: true })
  const last = connect(t, broker).producer()
  await last.send({ topic, partition: 19, value: '', delay: '1h', delayName: 'last' })
  t.match(await stale.delayedProducer().queryNamed({ topic, delayName: 'last' }), { state: 'waiting', partition: 19 })
  t.strictSame(matches(await sendEach(topic, key => ({ cancelDelayed: named(topic, key) }), last)), all(true))
})

t.test('a name finds and changes its messages in any partition', async t => {
  const topic = await create('lookups')
  const home = (await producer.send({ topic, value: '', delay: 0, delayName: 'a name' })).partition
  const [first, second] = [(home + 1) % 12, (home + 2) % 12].sort((a, b) => a - b) as [number, number]
  await producer.send({ topic, partition: first, value: 'elsewhere', delay: '1h', delayName: 'a name' })

  const run = (...args: string[]) => runHere(t, ['delay', ...args, '--topic', topic, '--broker', broker.address])
  t.match(await run('query', '--delay-name', 'a name'), { code: 0, stdout: /is due at/ })
  const request = async (method: string, path: string) => {
    const response = await fetch(`http://${broker.address}/api/v1/topics/${topic}/delayed${path}`, { method })
    return { status: response.status, ...await response.json() as object }
  }
  t.match(await request('GET', '/name:a name'), { status: 200, partition: first })
  t.match(await request('GET', '?content=true&truncate=4'), {
    items: [{ key: null, value: { text: 'else', size: 9 } }]
  })

  await producer.send({ topic, partition: second, value: '', delay: '1h', delayName: 'a name' })
  const due = new Date(Date.now() + 7_200_000)
  t.match(await delayed.rescheduleNamed({ topic, delayName: 'a name' }, due), { due, foundIn: [first, second] })
  t.match(await request('DELETE', '/name:a name'), { status: 200, state: 'cancelled' })
  t.equal(await pendingIn(topic), 0)

  await run('send', '--message', 'x', '--key', 'k', '--delay', '1h', '--delay-name', 'by hand')
  t.match(await run('cancel', '--delay-name', 'by hand'), { code: 0, stdout: /was cancelled/ })
  t.match(await run('send', '--message', 'x', '--cancel', 'by hand'), { code: 0, stderr: /no message with the name/ })
})

t.test('a transaction names a message and cancels one in any topic, at its commit', async t => {
  const [reminders, events] = [await create('later'), await create('events')]
  const transactional = client.producer({ transactionalId: 'shop' })
  const inTransaction = (messageOf: (key: string) => OutgoingMessage[], abort = false) =>
    transactional.transaction(async tx => {
      const sent = await Promise.all(keys.flatMap(messageOf).map(message => tx.send(message as never)))
      if (abort) throw new Error('aborted')
      return sent
    })
  const reminder = (key: string) => ({ ...named(reminders, key), key, value: 'remind', delay: '1h' } as const)
  const payment = (key: string, topic = events) => ({ topic, key, value: 'paid', cancelDelayed: named(reminders, key) })

  await t.rejects(inTransaction(key => [reminder(key)], true), { message: 'aborted' })
  for (const topic of [events, reminders]) {
    await inTransaction(key => [{ topic: events, value: 'ordered' }, reminder(key)])
    await t.rejects(inTransaction(key => [payment(key, topic)], true), { message: 'aborted' })
    t.match(await delayed.queryNamed(named(reminders, '5')), { state: 'waiting', key: Buffer.from('5') })
    await inTransaction(key => [{ ...reminder(key), replace: true, value: 'replaced' }])
    t.strictSame(matches(await inTransaction(key => [payment(key, topic)])), all(true))
    t.strictSame(matches(await inTransaction(key => [payment(key, topic)])), all(false))
    const both = await inTransaction(key => [{ ...reminder(key), key: key < '5' ? key : null }, payment(key, topic)])
    t.strictSame(matches(both), keys.flatMap(() => [undefined, true]))
    const found = await Promise.all(keys.map(key => delayed.queryNamed(named(reminders, key))))
    t.strictSame(found.map(({ state }) => state), all('unknown'))
  }
  const values = new Set<string>()
  for await (const { value } of client.reader({ topic: reminders, until: 'end' })) values.add(String(value))
  t.strictSame(values, new Set(['paid']), 'consumers see no record of a cancellation')

  await inTransaction(key => [reminder(key)])
  await t.rejects(inTransaction(key => [{ topic: reminders, key, value: '', cancel: `remind-${key}` }]), {
    code: 'INVALID_ARGUMENT',
    message: /no field cancel .* cancelDelayed/
  })
  t.equal(await pendingIn(reminders), keys.length)
})

t.test('calls by name see a transaction as soon as it has resolved', async t => {
  const states = new Set<string>()
  for (const key of numbers(50)) {
    await producer.transaction(tx => tx.send({ ...named('later', `now-${key}`), key, value: '', delay: '1h' }))
    states.add((await delayed.cancelNamed(named('later', `now-${key}`))).state)
  }
  t.strictSame(states, new Set(['cancelled']))
})

t.test('a cancellation whose response is lost is not reported as a miss', async t => {
  const { tap, newClient } = await openTapped(t, { threads: 1 })
  const client = newClient()
  const [topic, producer] = [await create('reminders', {}, client.admin()), client.producer()]
  await remind(topic, producer)
  const pay = async (key: string) =>
    (await producer.send({ topic: 'payments', key, value: 'paid', cancelDelayed: named(topic, key) })).matched
  let cancels = 0
  tap.alter = api => api === 'delayedCancel' && cancels++ === 0 ? 'lose' : undefined
  t.strictSame([await pay('1'), await pay('2'), await pay('2')], [undefined, true, false])
  t.equal(await pendingIn(topic, client.delayedProducer()), keys.length - 2)
})

t.test('mistakes are refused before anything is sent', async t => {
  const message = { topic: 'payments', value: '' }
  for (
    const [fields, text] of [
      [{ delayName: 'x' }, /delayName needs a delay/],
      [{ delayName: '', delay: 1 }, /delayName/],
      [{ cancel: '' }, /^cancel: /],
      [{ cancelDelayed: 'x' }, /topic: 'orders', delayName/],
      [{ cancelDelayed: { topic: 'payments', idempotencyKey: 'x' } }, /cancelDelayed.delayName/],
      [{ cancelDelayed: named('payments', '1'), delay: 1 }, /without a delay/]
    ] as const
  ) {
    await t.rejects(producer.send({ ...message, ...fields } as never), { code: 'INVALID_ARGUMENT', message: text })
  }
})
