/** The copy that a call takes of its message behaves like the original. */
import t from 'tap'
import { type ConsumedMessage, RingMQ, startBroker } from '../../../src/index.ts'

const broker = await startBroker({ dataDir: 'memory', port: 0 })
t.teardown(() => broker.close())
const connect = (): RingMQ => new RingMQ({ brokers: broker.address })
const digits = ['1', '2', '3']
const listener = { executeLocalTransaction: () => 'commit' as const, checkLocalTransaction: () => 'commit' as const }

interface Reused {
  topic: string
  key: Buffer
  value: Buffer
  headers: { text: string, list: Buffer[] }
}

/** Makes a call for each digit with the same objects, and spoils them before anything is awaited. */
function withReused<T> (topic: string, call: (message: Reused, digit: string) => Promise<T>): Promise<T[]> {
  const bytes = Buffer.alloc(1)
  const message = { topic, key: bytes, value: bytes, headers: { text: '', list: [bytes] } }
  const calls = digits.map(digit => {
    bytes.write(message.headers.text = digit)
    return call(message, digit)
  })
  bytes.write(message.topic = message.headers.text = 'x')
  return Promise.all(calls)
}

async function read (client: RingMQ, topic: string, count: number): Promise<ConsumedMessage[]> {
  const messages: ConsumedMessage[] = []
  for await (const message of client.reader({ topic })) if (messages.push(message) === count) break
  return messages
}

t.test('the listener of a half message gets what was sent', async t => {
  await using client = connect()
  const seen: Array<{ value: unknown }> = []
  const executeLocalTransaction = (_id: string, _messageId: string, message: { value: unknown }): 'commit' => {
    seen.push(message)
    return 'commit'
  }
  const producer = client.halfMessageProducer({
    group: 'shop',
    topics: ['paid'],
    listener: { ...listener, executeLocalTransaction }
  })
  await withReused('paid', message => producer.sendTransactional(message))
  t.same(seen.map(({ value }) => String(value)).sort(), digits)
  const unchanged = { topic: 'paid', value: new Uint8Array(1) }
  await producer.sendTransactional(unchanged)
  t.equal(seen.at(-1), unchanged)
})

t.test('a forwarded message that waits keeps its repeated headers', async t => {
  await using client = connect()
  await client.producer().send({ topic: 'source', value: '', headers: { hop: digits } })
  await client.producer().send({ ...(await read(client, 'source', 1))[0]!, topic: 'target' })
  t.same((await read(client, 'target', 1))[0]!.repeatedHeaders!.hop!.map(String), digits)
})
