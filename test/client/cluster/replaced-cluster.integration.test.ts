/** A running client whose address comes to lead to a restored or a recreated cluster. */
import { connect, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { type Broker, type BrokerOptions, RingMQ, type RingMQError } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { openBroker, openClient, temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf } from '../../broker/requests.ts'
import { ringmq } from '../../cli/kit.ts'
import { until } from '../../support/until.ts'
import { serve } from '../kit.ts'

const topic = 'orders'

/** A proxy that leads to the broker that was started last. After `cut`, it refuses clients until `mend`. */
async function openSite (t: Test) {
  const calls = t.capture(process, 'emitWarning', () => {})
  const sockets: Socket[] = []
  let broker: Broker
  let isCut = false
  const { host, port } = await serve(t, socket => {
    if (isCut) return socket.destroy()
    const server = connect({ host, port: Number(broker.address.split(':').at(-1)), noDelay: true })
    sockets.push(socket.setNoDelay().on('close', () => server.destroy()))
    socket.pipe(server.on('error', () => socket.destroy())).pipe(socket)
  })
  return {
    newClient: () => new RingMQ({ brokers: `${host}:${port}`, timeout: '2m' }),
    warnings: () => calls().map(({ args }) => args[0]).filter(text => /has replaced/.test(String(text))),
    start: async (
      options?: BrokerOptions
    ) => (broker = await openBroker(t, { advertisedAddr: host, advertisedPort: port, ...options })),
    mend: () => (isCut = false),
    cut (): void {
      isCut = true
      for (const socket of sockets.splice(0)) socket.destroy()
    }
  }
}

t.test('after a restore, nothing skips the messages that reuse offsets', async t => {
  const [restoreFrom, dataDir] = [await temporaryFolder(t), await temporaryFolder(t)]
  const site = await openSite(t)
  const { address } = await site.start()
  await using client = site.newClient()
  await client.admin().ensureTopic({ name: topic, partitions: 1 })
  await client.admin().ensureTopic({ name: 'prices', partitions: 1, config: { 'cleanup.policy': 'compact' } })
  await client.admin().ensureTopic({ name: 'long', partitions: 1 })
  const send = async (value: string) => await client.producer().send({ topic, value })
  const told: string[] = []
  const tell = (name: string) => (error: unknown) => {
    if ((error as RingMQError).code === 'CLUSTER_CHANGED') told.push(name)
  }
  const table = client.table({ topic: 'prices', onError: tell('table') })
  await table.ready()
  await Promise.all([send('kept'), table.set('kept', '1')])
  const { stdout } = await ringmq(['backup', 'create', '--store', restoreFrom, '--json', '--broker', address])
  await Promise.all([send('lost'), table.set('lost', '1')])

  const seen: Record<string, string[]> = {}
  const note = (name: string) => {
    const values: string[] = seen[name] = []
    return ({ value }: { value: unknown }): void => {
      values.push(String(value))
    }
  }
  const optionsOf = (group: string) => ({ group, topics: [topic], start: 'earliest', onError: tell(group) } as const)
  const haveSeen = (value: string) => until(() => Object.values(seen).every(values => values.includes(value)))
  // This handler finishes the lost message only when a new one with its offset has been delivered too.
  const noteShared = note('share')
  const share = async (message: { value: unknown }): Promise<void> => {
    noteShared(message)
    if (String(message.value) === 'lost') await haveSeen('last')
  }
  const loops = [
    Array.fromAsync(client.reader({ topic, onError: tell('reader') }), note('reader')),
    client.consumer(optionsOf('classic')).forEach(note('classic')),
    client.consumer({ ...optionsOf('consumer'), groupProtocol: 'consumer' }).forEach(note('consumer')),
    client.retryingConsumer(optionsOf('retrying')).forEach(note('retrying')),
    client.transactionalConsumer(optionsOf('transactional')).forEach(note('transactional')),
    client.shareConsumer(optionsOf('share')).forEach(share, { concurrency: 4 })
  ]
  await haveSeen('lost')
  await client.producer().sendBatch(Array.from({ length: 50 }, () => ({ topic: 'long', value: 'lost' })))
  const ahead = client.reader({ topic: 'long', onError: () => {} })
  const nextAhead = async (): Promise<string | undefined> => {
    for await (const { value } of ahead) if (String(value) !== 'lost') return String(value)
  }
  await client.producer().send({ topic: 'long', value: 'end' })
  await nextAhead()
  const lostJob = await client.jobs().put('mails', 'lost')

  site.cut()
  const restored = await site.start({ dataDir, restoreFrom, restoreBackup: JSON.parse(String(stdout)).id })
  await append(await openClient(t, restored), topic, 0, batchOf(['new'], { timestamp: Date.now() }))
  site.mend()
  await send('last')
  await haveSeen('last')
  await haveSeen('new')
  t.same(seen.reader, ['kept', 'lost', 'new', 'last'])
  await client.producer().send({ topic: 'long', value: 'new' })
  await t.rejects(nextAhead(), { code: 'OFFSET_OUT_OF_RANGE' }, 'a reader beyond the new end fails once')
  t.equal(await nextAhead(), 'new')
  t.notSame(await client.jobs().put('mails', 'new'), lostJob)
  await table.catchUp()
  t.same(Array.from(table.keys(), String), ['kept'])
  await until(() => told.includes('share'), 'the heartbeats report the change, independently of the fetches')
  t.same(told.sort(), ['classic', 'consumer', 'reader', 'retrying', 'share', 'table', 'transactional'])
  t.equal(site.warnings().length, 1)
  await client.close()
  await Promise.all(loops)
})

t.test('nothing of a client reaches an unrelated cluster, and all its parts say why', async t => {
  const site = await openSite(t)
  await site.start()
  await using client = site.newClient()
  const [producer, queue] = [client.producer(), client.jobs()]
  await client.admin().createTopic({ name: 'prices', config: { 'cleanup.policy': 'compact' } })
  await producer.send({ topic, value: 'lamp' })
  const { id } = await producer.send({ topic, value: 'later', delay: '1h' })
  const jobId = await queue.put('mails', 'anna', { keep: '1h' })
  const job = (await queue.reserve('mails'))!
  let seen = 0
  const see = (): unknown => seen++
  const optionsOf = (group: string) => ({ group, topics: [topic], onError: () => {} })
  const table = client.table({ topic: 'prices', onError: () => {} })
  await table.ready()
  const loops: Array<Promise<unknown>> = [
    Array.fromAsync(client.reader({ topic, onError: () => {} }), see),
    client.consumer(optionsOf('classic')).forEach(see),
    client.consumer({ ...optionsOf('consumer'), groupProtocol: 'consumer' }).forEach(see),
    client.retryingConsumer(optionsOf('retrying')).forEach(see),
    client.transactionalConsumer(optionsOf('transactional')).forEach(see),
    client.shareConsumer(optionsOf('share')).forEach(see)
  ]
  await until(() => seen >= loops.length)
  const refusal = { code: 'CLUSTER_CHANGED', canRetry: false }
  const ends = [...loops, queue.waitFor(jobId)].map((loop, index) => t.rejects(loop, refusal, `loop ${index}`))
  site.cut()
  const other = await site.start()
  site.mend()
  await Promise.all(ends)
  const calls: Array<() => Promise<unknown>> = [
    () => producer.send({ topic, value: 'book' }),
    () => producer.send({ topic: 'new', value: 'book', delay: 1 }),
    () => producer.transaction(tx => tx.send({ topic, value: 'book' })),
    () => client.delayedProducer().cancel(id!),
    () => client.admin().deleteRecords(topic, { 0: 1 }),
    () => table.catchUp(),
    () => queue.put('mails', 'ben'),
    () => queue.complete(job),
    () => queue.cancel(jobId)
  ]
  for (const call of calls) await t.rejects(call(), refusal, String(call))
  t.same((await (await openClient(t, other)).call(apis.metadata, 12, { topics: null })).topics, [])
  await client.close({ timeout: '1s' }) // it would wait for the reserved job
})

t.test('a broker tells its id only to the SDK', async t => {
  const raw = await openClient(t, await openBroker(t))
  const { responderId, brokers } = await raw.call(apis.metadata, 12, { topics: [], comparesBrokers: true })
  t.equal(responderId, brokers[0]!.nodeId)
  t.equal((await raw.call(apis.metadata, 12, { topics: [] })).responderId, -1)
})
