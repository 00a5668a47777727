/** With `groupProtocol: 'consumer'`, every kind of consumer gives up single partitions and keeps the others. */
import t from 'tap'
import { MessageAttempt } from '../../../src/client/attempts/message-attempt.ts'
import { PartitionHandlers } from '../../../src/client/consumer/partition-handlers.ts'
import type { BatchContext, ConsumedMessage, WorkContext } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { watchInterruptions } from '../attempts/interruptions.ts'
import { numbers } from '../consumer-kit.ts'
import { ways } from '../lifecycle-kit.ts'
import { valuesIn } from '../transaction-kit.ts'
import { openScene } from './incremental-kit.ts'

t.jobs = 25
const { address } = await openBroker(t)

for (const way of ['run', 'forEach', 'loop', 'poll', 'transactional', 'retrying'] as const) {
  t.test(`${way}: a partition moves away and back under load, and each message arrives once, in order`, async t => {
    const { name, client, send, member } = await openScene(t, address)
    const [first, second] = [member(), member()]
    const seen: string[][] = [[], []]
    const start = ({ options, owned, note }: typeof first) =>
      ways[way](client, options, async (message, _context, transaction) => {
        seen[message.partition]!.push(owned.has(message.partition) ? String(message.value) : 'not owned')
        await transaction?.send({ topic: `${name}-out`, value: message.value })
        await note(message)
      }, new AbortController().signal)
    let sent = 0
    const sendUntil = async (holds: () => boolean): Promise<void> =>
      await until(async () => await send(String(sent++)).then(holds))
    const staying = start(first)
    await sendUntil(() => first.seen.length > 0)
    const visiting = start(second)
    await sendUntil(() => second.seen.length > 0)
    // A program that polls confirms its messages with the next call, so it is closed when it has none.
    await until(() => seen.flat().length >= 2 * sent)
    await visiting.close()
    await sendUntil(() => first.owned.size === 2)
    await until(() => seen.flat().length >= 2 * sent)
    t.equal(first.revoked.length, 1)
    await staying.close()
    t.same([seen, first.errors, second.errors], [[numbers(sent), numbers(sent)], [], []])
    if (way === 'transactional') await until(async () => (await valuesIn(address, `${name}-out`)).length === 2 * sent)
  })
}

const interruptionOf = watchInterruptions(t, { MessageAttempt, PartitionHandlers })

for (const kind of ['consumer', 'retryingConsumer'] as const) {
  t.test(`${kind}: a running handler holds up only the move of its own partition`, async t => {
    const { client, send, member } = await openScene(t, address)
    const [first, second] = [member(), member()]
    const signals: AbortSignal[] = []
    const gates = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const handle = async (message: ConsumedMessage, context: WorkContext): Promise<void> => {
      await first.note(message)
      if (String(message.value) !== 'slow') return
      signals[message.partition] = interruptionOf(kind === 'consumer' ? context : message)
      await gates[message.partition]!.promise
    }
    client[kind](first.options).forEach(handle, { concurrency: 4, ...kind === 'consumer' && { orderBy: 'key' } })
    await send('slow')
    await send('queued', 'slow')
    await send('early')
    await first.sees('0slow', '1slow', '0early', '1early')
    client[kind](second.options).forEach(second.note)
    await until(() => signals.some(({ aborted }) => aborted))
    const [moved, kept] = signals[0]!.aborted ? [0, 1] : [1, 0]
    await send('late')
    await first.sees(`${kept}late`)
    t.same([second.owned.size, first.revoked], [0, []], 'the move waits, and the other partition flows')
    gates[moved]!.resolve()
    await second.sees(`${moved}late`)
    t.same(second.seen, [`${moved}queued`, `${moved}late`], 'the next owner gets exactly what was unfinished')
    t.same([signals[kept]!.aborted, first.seen.length, first.errors], [false, 5, []])
    gates[kept]!.resolve()
    await first.sees(`${kept}queued`)
  })
}

for (const way of ['run', 'forEach', 'loop', 'transactional', 'retrying'] as const) {
  t.test(`${way}: a deserializer that waits does not hold up a move`, async t => {
    const { client, send, member } = await openScene(t, address)
    const [first, second, { signal }] = [member(), member(), new AbortController()]
    const called = Promise.withResolvers<void>()
    const value = async (): Promise<Buffer> => await new Promise(() => called.resolve())
    const options = { ...first.options, deserializers: { value } }
    if (way === 'forEach') client.consumer(options).forEach(first.note, { concurrency: 2 })
    else ways[way](client, options, first.note, signal)
    await send('a')
    await called.promise
    ways[way](client, second.options, second.note, signal)
    await until(() => second.seen.length === 1)
    t.same([first.revoked.length, first.errors], [1, []])
  })
}

t.test("a healthy member keeps reading while another's handler delays a rebalance", async t => {
  const { client, send, member, start } = await openScene(t, address, 6)
  const [slow, healthy, gate] = [member(), start(), Promise.withResolvers<void>()]
  client.consumer(slow.options).run(async ([message]) => await slow.note(message!).then(async () => await gate.promise))
  await until(() => slow.owned.size === 3 && healthy.owned.size === 3)
  await send('a')
  await until(() => slow.seen.length > 0)
  healthy.revoked.length = 0
  const third = start()
  await third.owns(1)
  await send('b')
  await healthy.sees(...Array.from(healthy.owned, partition => `${partition}b`))
  t.same([healthy.owned.size, healthy.revoked.length], [2, 1])
  gate.resolve()
  await third.owns(2)
})

for (const way of ['run', 'forEach'] as const) {
  t.test(`${way}: a throw during a revocation uses up no retry, even after a pause`, async t => {
    const { name, client, member, start } = await openScene(t, address)
    const first = member()
    const consumer = client.consumer({ ...first.options, retries: 0 })
    let hasStarted = false
    const running = consumer[way](async () => {
      consumer.pause()
      hasStarted = true
      const [{ generation }] = Reflect.get(consumer, 'options').control.assignments
      await until(() => generation.revoked.length > 0)
      throw new DOMException('interrupted', 'AbortError')
    })
    await client.producer().send({ topic: name, partition: 1, value: 'a' })
    await until(() => hasStarted)
    await start().sees('1a')
    await consumer.close()
    await t.resolves(running)
    t.same(first.errors, [])
  })
}

t.test('a pause outlasts moves, and a seek works in partitions that stay or arrive', async t => {
  const { name, send, start } = await openScene(t, address)
  const first = start()
  await send('a')
  await first.sees('0a', '1a')
  first.consumer.pause(name, 1)
  const second: ReturnType<typeof start> = start({
    onAssigned: async topics => topics.length > 0 && await second.consumer.seek(name, 1, 0)
  })
  await second.sees('1a')
  t.same(first.consumer.getAssignment(), [{ topic: name, partitions: [0] }])
  await t.rejects(first.consumer.seek(name, 1, 0), { code: 'NOT_ASSIGNED' })
  await second.consumer.close()
  await first.owns(2)
  await first.consumer.seek(name, 0, 0)
  await send('b')
  await first.sees('0b')
  t.same(first.seen.slice(2), ['0a', '0b'])
  first.consumer.resume()
  await first.sees('1b')
})

t.test('a manual commit works in onRevoked, and cannot rewind a partition that has moved', async t => {
  const { name, client, send, member, start } = await openScene(t, address)
  const first = member()
  let commit: BatchContext['commit'] | undefined
  const consumer = client.consumer({ ...first.options, commit: 'manual', onRevoked: async () => await commit!() })
  consumer.run(async (messages, context) => {
    commit = context.commit
    for (const message of messages) await first.note(message)
  })
  await send('a')
  await first.sees('0a', '1a')
  const [oldCommit, second] = [commit!, start()]
  await second.owns(1)
  await t.rejects(oldCommit({ topic: name, partition: 1, offset: 0 } as ConsumedMessage), { code: 'NOT_ASSIGNED' })
  await send('b')
  await second.sees('1b')
  await oldCommit()
  await second.consumer.close()
  await oldCommit()
  await send('c')
  await first.sees('0c', '1c')
  t.same([first.seen.sort(), second.seen], [['0a', '0b', '0c', '1a', '1c'], ['1b']])
})

t.test('a static member replaces its predecessor, which does not fight back', async t => {
  const { name, client, send, member } = await openScene(t, address, 2, { 'consumer.session.timeout.ms': '1800000' })
  const [old, next] = [member(), member()]
  const start = async ({ options, note }: typeof old): Promise<void> =>
    await client.transactionalConsumer({ ...options, transactionalId: name }).forEach(note)
  const running = start(old)
  await old.owns(2)
  start(next)
  await t.rejects(running, { code: 'FENCED_INSTANCE_ID', message: /another consumer with the transactionalId/ })
  t.match(String(old.errors), /possible causes: another consumer with the transactionalId/)
  await send('a')
  await next.sees('0a', '1a')
})

for (const [from, to] of [['classic', 'consumer'], ['consumer', 'classic']] as const) {
  t.test(`a running group moves from ${from} to ${to} with its offsets`, async t => {
    const { send, start } = await openScene(t, address, 1)
    const old = start({ groupProtocol: from })
    await old.owns(1)
    const next = start({ groupProtocol: to })
    await send('a')
    await old.sees('0a')
    await old.consumer.close()
    await send('b')
    await next.sees('0b')
    t.same(next.seen, ['0b'])
  })
}

t.test('a recreated topic is read from its beginning', async t => {
  const { name, client, send, start } = await openScene(t, address)
  const first = start()
  await send('a')
  await first.sees('0a', '1a')
  await client.admin().deleteTopic(name)
  await client.admin().createTopic({ name, partitions: 3 })
  await send('b')
  await Promise.all([first.sees('0b', '1b'), first.owns(3)])
  t.equal(first.seen.length, 4)
})

t.test("an ordered producer's message groups stay in order while partitions move", async t => {
  const { name: topic, client, member } = await openScene(t, address, 4)
  const [first, second, producer] = [member(), member(), client.orderedProducer()]
  const seen = numbers(16).map((): string[] => [])
  const start = ({ options, note }: typeof first) => {
    const consumer = client.consumer(options)
    consumer.forEach(async message => {
      await note(message)
      const [group, value] = String(message.value).split(' ')
      seen[Number(group)]!.push(value!)
    }, { concurrency: 4 })
    return consumer
  }
  let sent = 0
  const sendUntil = async (holds: () => boolean): Promise<void> =>
    await until(async () => {
      await Promise.all(seen.map((_, i) => producer.send({ topic, messageGroup: `g${i}`, value: `${i} ${sent}` })))
      sent++
      return holds()
    })
  const leaving = start(first)
  await sendUntil(() => first.seen.length > 0)
  start(second)
  await sendUntil(() => second.seen.length > 0)
  await Promise.all([leaving.close(), sendUntil(() => second.owned.size === 4)])
  await until(() => seen.every(({ length }) => length >= sent))
  t.same(seen, seen.map(() => numbers(sent)))
})

t.test('a transactional consumer sends with its partitioner', async t => {
  const [input, output] = [await openScene(t, address, 1), await openScene(t, address, 4)]
  input.client.transactionalConsumer({ ...input.member().options, partitioner: ({ key }) => Number(key) })
    .forEach(({ key, value }, transaction) => transaction.send({ topic: output.name, key, value }))
  for (const value of numbers(4)) await input.send(value)
  const { seen } = output.start()
  await until(() => seen.length === 4)
  t.same(seen.sort(), ['00', '11', '22', '33'])
})
