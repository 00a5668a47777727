/** How requests allocate memory, and what they meet on a broker that is short of it. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { allocationLimits, RequestAllocations } from '../../../src/net/kafka/request-allocations.ts'
import { Exchange, type Session } from '../../../src/net/kafka/session.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { type AnyMessage, appended, NetworkKit, topic } from '../network-kit.ts'

const mib = 2 ** 20
const putBytes = 22 * mib

/** Returns two threads with room for one large put. */
function twoThreads () {
  const kit = new MemoryKit({ threads: 2 })
  kit.measure(180 * mib)
  const timers = new Set<() => void>()
  const later = (_delayMs: number, callback: () => void) => {
    timers.add(callback)
    return () => timers.delete(callback)
  }
  const threads = kit.threads.map(memory => new RequestAllocations(memory, { later }))
  const connect = (thread: number) => {
    const allocations = threads[thread]!
    const session = {
      caller: { mechanism: 'none' },
      connection: { resume: (): number => client.resumes++ }
    } as never as Session
    const exchange = new Exchange(session, apis.jobPut, 1, 0, 0)
    const client = {
      resumes: 0,
      allocations,
      session,
      exchange,
      put: () => allocations.admit(session, apis.jobPut, putBytes, 0)
    }
    return client
  }
  return { kit, timers, first: connect(0), second: connect(1) }
}

t.test('large puts on different threads take turns', async t => {
  const { kit, first, second } = twoThreads()
  t.equal(first.put(), 'granted')
  first.allocations.begin(first.exchange)
  t.equal(kit.memory.allocatedBytes, 9 * putBytes)
  t.equal(second.put(), 'waiting')
  first.exchange.charge!.release()
  await until(() => second.resumes === 1)
  t.equal(second.put(), 'granted')
})

t.test('a large put awaits a lost majority, and soon delays only other large writes', async t => {
  const { kit, timers, first, second } = twoThreads()
  first.put()
  first.allocations.begin(first.exchange)
  for (const timer of timers) timer()
  t.equal(kit.memory.allocatedBytes, 0)
  t.equal(second.put(), 'waiting')
  first.exchange.charge!.release()
  t.equal(kit.memory.writingBytes, 0)
})

t.test('a lone put waits while garbage may be in its way', async t => {
  const { kit, timers, first } = twoThreads()
  kit.measure(400 * mib)
  t.equal(first.put(), 'waiting')
  kit.measure(180 * mib)
  for (const timer of timers) timer()
  await until(() => first.resumes === 1)
  t.equal(first.put(), 'granted')
})

t.test('at the brink, batches of several MiB wait for memory too, but those of default clients do not', async t => {
  const { kit, first: { allocations, session } } = twoThreads()
  kit.board.publishBytes('brink', 44 * mib)
  t.equal(allocations.admit(session, apis.produce, 4 * mib, 0), 'granted')
  kit.measure(480 * mib)
  t.equal(allocations.admit(session, apis.produce, mib, 0), 'granted')
  t.equal(allocations.admit(session, apis.produce, 4 * mib, 0), 'waiting')
})

t.test('a closed connection gives up its allocation or its wait', async t => {
  const { kit, first, second } = twoThreads()
  for (const { put } of [first, second]) put()
  for (const { allocations, session } of [first, second]) allocations.closed(session)
  t.equal(kit.memory.allocatedBytes, 0)
  t.equal(kit.threads[1]!.waiting, 0)
})

t.test('middling puts and long lists allocate, but ordinary batches and results do not', async t => {
  const { kit, first: { allocations, session } } = twoThreads()
  kit.exhaust()
  const cases = [
    [apis.produce, 8 * mib, 0, 'granted'],
    [apis.jobFinish, mib, 0, 'granted'],
    [apis.jobPut, mib, 0, 'waiting'],
    [apis.describeGroups, 1000, mib, 'waiting']
  ] as const
  for (const [api, bytes, weight, state] of cases) {
    t.equal(allocations.admit(session, api, bytes, weight), state, api.name)
    allocations.closed(session)
  }
})

const produce = (records: Uint8Array, acks = -1) => ({
  acks,
  timeoutMs: 60_000,
  topics: [{ name: topic, partitions: [{ index: 0, records }] }]
})

async function nearlyFull (t: Test, responds = true) {
  override(t, allocationLimits, { rechecksMax: 1, recheckMs: 1 })
  const memory = new MemoryKit()
  memory.measure(460 * mib)
  const appends: AnyMessage[] = []
  const kit = await NetworkKit.open(t, {
    memory: memory.memory,
    react: (message, out) => {
      appends.push(message)
      if (responds) appended(message, out)
    }
  })
  return { kit, memory, appends, client: await kit.connect(t) }
}

t.test('a nearly full broker receives 22 MiB, and refuses them until it has the memory', async t => {
  const { memory, client } = await nearlyFull(t)
  const body = new Uint8Array(putBytes).fill(255)
  const send = async () => (await client.call(apis.produce, 9, produce(body))).topics[0]!.partitions[0]!
  const refusal = { errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, errorMessage: /short of memory for a request of 22/ }
  t.match(await send(), refusal)
  t.match(await client.call(apis.jobPut, 1, { jobs: [{ tube: 't', priority: 0, ttrMs: 1, body }] }), refusal)
  memory.measure(200 * mib)
  t.equal((await send()).errorCode, ErrorCode.NONE)
})

t.test("a producer's second batch does not overtake its refused first", async t => {
  const { memory, appends, client } = await nearlyFull(t)
  memory.measure(500 * mib)
  // Zeros stand for the first batch of producer 0.
  await Promise.allSettled([9 * mib, 100].map(bytes => client.call(apis.produce, 9, produce(new Uint8Array(bytes)))))
  t.equal(appends.length, 0)
})

t.test('while memory is short, batches without acks wait for the disk, and only eight of a connection', async t => {
  const { kit, appends, client } = await nearlyFull(t, false)
  for (let i = 0; i < 20; i++) client.call(apis.produce, 9, produce(new Uint8Array(100), 0)).catch(() => {})
  await until(() => appends.length >= 8)
  await (await kit.connect(t)).call(apis.metadata, 12, { topics: [] })
  t.equal(appends.length, 8)
  t.equal(appends[0]!.acks, 1)
})
