/** The fast tier's test of the whole product: three brokers on real threads, sockets and disks. */
import t from 'tap'
import { RingMQ } from '../src/index.ts'
import { Brokers } from './support/brokers.ts'

const brokers = await Brokers.three(t, { defaultReplicationFactor: 3 })
const connect = (): RingMQ =>
  new RingMQ({ brokers: Array.from(brokers.running.values(), ({ address }) => address), timeout: '2m' })

/** Sends a message, and returns all messages of the topic. */
async function sendAndRead (last: string): Promise<string[]> {
  await using client = connect()
  await client.producer().send({ topic: 'orders', value: last })
  const values: string[] = []
  for await (const { value } of client.reader({ topic: 'orders' })) {
    values.push(String(value))
    if (String(value) === last) break
  }
  return values
}

t.test('a message arrives', async t => t.same(await sendAndRead('placed'), ['placed']))

t.test('a job reaches a worker', async t => {
  await using client = connect()
  for (const body of ['welcome', 'reminder']) await client.jobs().put('mail', body)
  const job = (await client.jobs().reserve('mail'))!
  t.equal(String(job.body), 'welcome')
  await client.jobs().delete(job)
})

t.test('another broker takes over from the leader', async t => {
  await using client = connect()
  const { leader } = (await client.admin().getTopicInfo('orders')).partitions[0]!
  const { name } = (await brokers.status(0)).brokers.find(({ nodeId }) => nodeId === leader)!
  await brokers.stop(Number(name.at(-1)))
  t.same(await sendAndRead('paid'), ['placed', 'paid'])
})

t.test('messages and jobs survive a restart of all brokers', async t => {
  await Promise.all(Array.from(brokers.running.keys(), async index => await brokers.stop(index)))
  await Promise.all([0, 1, 2].map(async index => await brokers.start(index)))
  await brokers.live()
  t.same(await sendAndRead('shipped'), ['placed', 'paid', 'shipped'])
  await using client = connect()
  const job = (await client.jobs().reserve('mail'))!
  t.equal(String(job.body), 'reminder')
  await client.jobs().delete(job)
})
