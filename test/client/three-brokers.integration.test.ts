/** Default replicas, reads from followers, and ordered messages without a controller, in one cluster of three racks. */
import t from 'tap'
import { sleep } from '../../src/client/timers.ts'
import { RingMQ } from '../../src/index.ts'
import { alterPartitionReassignments } from '../../src/protocol/apis/alter-partition-reassignments.ts'
import { Brokers } from '../support/brokers.ts'
import { metricsText, openClient } from '../broker/kit.ts'
import { runHere } from '../cli/in-process.ts'
import { eventually, until } from '../support/until.ts'
import { connect, group, numbers } from './consumer-kit.ts'
import { createCompacted, loaded, write } from './table/kit.ts'

const brokers = await Brokers.stopped(t, {
  runsHere: true,
  logFlush: 'os',
  defaultReplicationFactor: 3,
  enableFollowerRead: true
})
const start = async (index: number): Promise<void> => await brokers.start(index, undefined, { rack: `r${index}` })
await Promise.all([0, 1, 2].map(start))
await brokers.live()
const indexes = new Map((await brokers.status(0)).brokers.map(({ nodeId, name }) => [nodeId, Number(name.at(-1))]))
const brokerOf = (nodeId: number) => brokers.running.get(indexes.get(nodeId)!)!
const client = connect(t, brokers.running.get(0)!)

t.test('the command line creates the default number of replicas', async t => {
  const args = ['topic', 'create', '--topic', 'numbers', '--timeout', '2m', '--broker', brokers.running.get(0)!.address]
  t.match(await runHere(t, args), { code: 0, stdout: '1 partition, 3 replicas' })
  t.match(await client.admin().getTopicInfo('numbers'), { replicas: 3 })
})

t.test('of several instances that ensure a topic, one creates it, and none changes it', async t => {
  const admins = Array.from(brokers.running.values(), broker => connect(t, broker).admin())
  t.same((await Promise.all(admins.map(admin => admin.ensureTopic({ name: 'once' })))).sort(), [false, false, true])
  await t.rejects(admins[0]!.ensureTopic({ name: 'once', partitions: 5 }), { code: 'INVALID_CONFIG' })
  t.equal((await admins[0]!.getTopicInfo('once')).partitions.length, 1)
  await t.rejects(admins[0]!.ensureTopic({ name: 'wide', replicas: 4 }), { code: 'INVALID_REPLICATION_FACTOR' })
})

t.test('a table catches up with leaders that their followers confirm', async t => {
  await createCompacted(client, 'prices', 3)
  const { table } = await loaded(connect(t, brokers.running.get(1)!), 'prices')
  await write(client, 'prices', Object.fromEntries(numbers(20).map(key => [key, 'cheap'])))
  await table.catchUp()
  t.equal(table.size, 20)
})

t.test('consumers read from their racks, also after a follower has stopped or lost the replica', async t => {
  const { leader, replicas } = (await client.admin().getTopicInfo('numbers')).partitions[0]!
  const [stopped, removed] = replicas.filter(id => id !== leader) as [number, number]
  const seen = [stopped, removed].map(id => {
    const near = new RingMQ({ brokers: brokerOf(leader).address, rack: `r${indexes.get(id)}` })
    t.teardown(async () => await near.close())
    const values = new Set<string>()
    near.consumer({ ...group, group: `near-${id}` }).forEach(({ value }) => values.add(String(value))).catch(t.error)
    return values
  })
  const send = async (value: string): Promise<void> => {
    await client.producer().send({ topic: 'numbers', value })
    await until(() => seen.every(values => values.has(value)))
  }
  await send('0')
  for (const id of [stopped, removed]) {
    const page = (): Promise<string> => metricsText(brokerOf(id))
    await eventually(t, page, /^ringmq_fetched_\w*bytes\S* [1-9]/m, 'the follower has served the message')
  }
  await brokers.stop(indexes.get(stopped)!)
  await send('1')
  await start(indexes.get(stopped)!)
  await brokers.live()
  await (await openClient(t, brokerOf(leader))).call(alterPartitionReassignments, 0, {
    timeoutMs: 60_000,
    topics: [{ name: 'numbers', partitions: [{ index: 0, replicas: [leader] }] }]
  })
  await until(async () => (await client.admin().getTopicInfo('numbers')).replicas === 1)
  await send('2')
  t.same(seen.map(values => [...values]), [numbers(3), numbers(3)])
})

t.test('without a controller, each message of a new group waits its own time, and other groups continue', async t => {
  const { leader } = (await client.admin().getTopicInfo('numbers')).partitions[0]!
  const [patient, hasty] = [120_000, 4000].map(timeoutMs => {
    const own = new RingMQ({ brokers: brokerOf(leader).address, timeout: timeoutMs })
    t.teardown(async () => await own.close())
    return (group: string) => own.orderedProducer().sendSingleOrderedMessage('numbers', group, null, 'x')
  })
  await patient!('cached')
  await client.orderedProducer().sendSingleOrderedMessage('numbers', 'assigned', null, 'x')
  // This assignment comes later in the metadata log, so the leader's broker then knows the one before.
  await patient!('later')
  const others = [0, 1, 2].filter(index => index !== indexes.get(leader))
  for (const index of others) await brokers.stop(index)

  const waiting = Promise.all([patient!('new'), patient!('new')])
  await t.resolves(Promise.all([patient!('assigned'), patient!('cached')]))
  const first = t.rejects(hasty!('other'), { code: /NOT_CONTROLLER|TIMEOUT/ })
  await sleep(1000)
  const sentAtMs = performance.now()
  await t.rejects(hasty!('other'), { code: /NOT_CONTROLLER|TIMEOUT/ })
  t.ok(performance.now() - sentAtMs > 3500, 'the second message does not fail with the first')
  await first

  const [creation] = await Promise.all([
    runHere(t, ['topic', 'create', 'late', '--replicas', '1', '--timeout', '2m', '--broker', brokerOf(leader).address]),
    sleep(500).then(async () => await Promise.all(others.map(start)))
  ])
  t.match(creation, { code: 0 }, 'the command line waits for a controller too')
  const [one, two] = await waiting
  t.equal(two.offset, one.offset + 1)
})
