/** What a leader refuses while a replica is short of memory, and what it must still accept. */
import t, { type Test } from 'tap'
import {
  shareLimits,
  stateLimits,
  StateMemory,
  type StateMemoryOptions
} from '../../../src/actors/common/state-memory.ts'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { arrivalStepMs, idleMsMin } from '../../../src/actors/partition/writing/producer-quota.ts'
import type { MemberId } from '../../../src/base/ids.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { QuotaSet } from '../../../src/protocol/domain/prefix-quota.ts'
import { EntryWriter } from '../../../src/storage/pending/entries.ts'
import { votersOnly } from '../../../src/replication/raft/configuration.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import type { Fullness } from '../../../src/runtime/memory-budget.ts'
import { override } from '../../support/override.ts'
import { jobOf, open } from './jobs/kit.ts'
import type { PartitionClusterOptions } from './replicated-kit.ts'
import { done, setUp } from './transactions-kit.ts'
import { criticalLimits } from '../../../src/actors/partition/jobs/job-limits.ts'

const { NONE, NOT_ENOUGH_REPLICAS: RETRY, POLICY_VIOLATION } = ErrorCode
const [small, allowance, drainingAllowance] = [4, 2, 3]
const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, i) => make(i))
const header = (key: string, value: string) => ({ key, value: Buffer.from(value) })
const delayed = (id: number): RecordInput => ({
  value: 'x',
  headers: [header('ringmq-delay-ms', '86400000'), header('ringmq-delay-id', `${id}`)]
})

function memoryOf (t: Test) {
  override(t, stateLimits, { smallTableMax: small, allowance, drainingAllowance })
  override(t, shareLimits, { producers: 0 })
  const memory = {
    fullness: 'room' as Fullness,
    brokers: [] as ReturnType<StateMemoryOptions['brokers']>,
    quotas: undefined as QuotaSet | undefined,
    usableBytes: 3000,
    now: 0,
    refusals: 0
  }
  const stateMemory = new StateMemory({
    self: { member: 1 as MemberId, name: 'one' },
    memory,
    brokers: () => memory.brokers,
    quotas: () => memory.quotas,
    monotonicMs: () => memory.now,
    onRefusal: () => memory.refusals++
  }).of({ configuration: { ...votersOnly([1, 2] as MemberId[]), learners: [3 as MemberId] } })
  return { memory, stateMemory }
}

async function partition (t: Test, options: PartitionClusterOptions = {}) {
  const { memory, stateMemory } = memoryOf(t)
  const { cluster, leader } = await setUp({ delays: true, ...options, partition: { stateMemory } })
  t.teardown(async () => await done(cluster))
  const append = async (records: RecordInput[], producer = {}): Promise<any> =>
    await cluster.call(leader, {
      kind: 'append',
      acks: -1,
      records: buildBatch({ records, timestamp: cluster.scheduler.clock.wallMs(), ...producer })
    })
  const send = async (producerId: number, baseSequence = 0): Promise<number> =>
    (await append([{ value: 'x' }], { producerId, producerEpoch: 0, baseSequence })).errorCode
  return { memory, cluster, leader, append, send }
}

async function queue (t: Test, fullness: Fullness, options: PartitionClusterOptions = {}) {
  const { memory, stateMemory } = memoryOf(t)
  const jobs = await open(t, {}, { ...options, partition: { stateMemory } })
  for (let i = 0; i < 3 * small; i++) await jobs.put('backlog', { ownId: `${i}` })
  memory.fullness = fullness
  const put = async (origin?: string, more = {}): Promise<number> =>
    (await jobs.call({ ...jobs.putRequest('new', more), origin })).errorCode
  return { memory, jobs, put }
}

t.test('the fullest replica decides, even while it catches up, and other brokers do not', async t => {
  const { memory, stateMemory } = memoryOf(t)
  const broker = (member: number, fullness: Fullness) => ({ member: member as MemberId, name: `b${member}`, fullness })
  memory.brokers = [broker(4, 'critical')]
  t.equal(stateMemory.shortage(), undefined)
  memory.brokers = [broker(2, 'full'), broker(3, 'critical')]
  t.match(stateMemory.shortage(), { isCritical: true, text: /^broker b3 is short of memory/ })
})

t.test('a full broker leaves room for the garbage of a lookup', async t => {
  const { memory, stateMemory } = memoryOf(t)
  t.equal(stateMemory.usableBytes!(), memory.usableBytes)
  memory.fullness = 'full'
  t.equal(stateMemory.usableBytes!(), memory.usableBytes / 3)
})

t.test('a partition keeps the buffers of a delayed batch only while there is room', async t => {
  const { memory, append } = await partition(t)
  const { shrink } = EntryWriter.prototype
  let freedBytes = 0
  t.capture(EntryWriter.prototype, 'shrink', function (this: EntryWriter) {
    freedBytes += this.bytes.length
    shrink.call(this)
    freedBytes -= this.bytes.length
  })
  await append(times(small, delayed))
  t.equal(freedBytes, 0)
  memory.fullness = 'full'
  t.has(await append([delayed(small)]), { errorCode: RETRY })
  t.ok(freedBytes > 0)
})

t.test('a backlog of delayed messages is refused, at first retriably, and accepted again', async t => {
  const { memory, append, send } = await partition(t)
  const first = { producerId: 1, producerEpoch: 0, baseSequence: 0 }
  memory.fullness = 'full'
  t.has(await append(times(small, delayed), first), { errorCode: NONE }, 'a small backlog escapes')
  t.match(await append([delayed(small)]), { errorCode: RETRY, text: /waiting messages.*broker one.*memory limit/ })
  memory.now += stateLimits.retriedMs
  memory.fullness = 'critical'
  t.has(await append([delayed(small)]), { errorCode: POLICY_VIOLATION })
  t.equal(memory.refusals, 2)
  t.has(await append(times(small, delayed), first), { errorCode: NONE }, 'the retry of a stored batch succeeds')
  t.equal(await send(2), NONE, 'the backlog does not refuse a new producer')
  const cancel = { value: null, headers: [header('ringmq-delay-cancel', '0')] }
  t.has(await append([cancel]), { errorCode: NONE }, 'nor a cancel')
  memory.fullness = 'room'
  t.has(await append(times(small, i => delayed(small + i))), { errorCode: NONE })
})

t.test('retries of consumers are accepted until the broker is critical, and are never refused for good', async t => {
  const { memory, append } = await partition(t, { topic: { holdsFailures: true } })
  memory.fullness = 'full'
  t.has(await append(times(10 * small, delayed)), { errorCode: NONE })
  memory.fullness = 'critical'
  memory.now += stateLimits.retriedMs
  t.has(await append(times(drainingAllowance, i => delayed(100 + i))), { errorCode: NONE })
  t.has(await append([delayed(200)]), { errorCode: RETRY })
})

t.test('a flood of producers is refused, but known and non-idempotent ones go on', async t => {
  const { memory, append, send } = await partition(t)
  memory.fullness = 'full'
  for (let id = 0; id < small + allowance; id++) t.equal(await send(id), NONE)
  t.equal(await send(100), RETRY)
  t.equal(await send(100, 1), RETRY, 'the batch behind it gets the same error')
  memory.fullness = 'critical'
  t.equal(await send(0, 1), NONE)
  t.has(await append([{ value: 'x' }]), { errorCode: NONE })
})

t.test('a flood of producers leaves every other partition a share', async t => {
  const { memory, stateMemory } = memoryOf(t)
  const share = shareLimits.producers = 3
  const admitted = (table: object): number =>
    times(20, i => stateMemory.refusal('producers', { table, held: small + i, added: 1 })).findIndex(Boolean)
  memory.fullness = 'critical'
  t.equal(admitted({}), allowance + share)
  t.equal(admitted({}), share)
})

for (const first of [0, 7]) {
  t.test(`a forgotten producer is refused at sequence ${first}; its next batch cannot overtake`, async t => {
    const { memory, leader, send } = await partition(t)
    leader.state.producers.forgetAll()
    memory.fullness = 'critical'
    for (let id = 0; id < allowance; id++) await send(id)
    t.equal(await send(100, first), RETRY)
    memory.fullness = 'room'
    do t.equal(await send(100, first + 1), RETRY)
    while (await send(100, first) === RETRY)
    t.equal(await send(100, first + 1), NONE)
  })
}

t.test('deduplication uses the table that it has, but does not double it', async t => {
  const capacity = 256
  const { memory, append } = await partition(t, { dedup: { by: 'content', ttlMs: 1e6, messagesMax: 2 * capacity } })
  const values = (prefix: string) => times(capacity, i => ({ value: prefix + i }))
  memory.fullness = 'full'
  t.has(await append(values('a')), { errorCode: NONE })
  t.match(await append(values('b')), { errorCode: RETRY, text: /deduplication keys/ })
  memory.fullness = 'room'
  await append(values('b'))
  memory.fullness = 'critical'
  t.has(await append(values('c')), { errorCode: NONE }, 'a table at its limit evicts')
})

t.test('transactions that commit go on, and those that abort are refused in the end', async t => {
  const { memory, cluster, leader } = await partition(t)
  let sequence = 0
  const count = 3 * small
  const transact = async (isCommit: boolean): Promise<void> => {
    for (let i = 0; i < count; i++) {
      await cluster.begin(leader, sequence, { sequence })
      await cluster.errorOf(leader, cluster.mark(leader, sequence++, { isCommit }))
    }
  }
  memory.fullness = 'critical'
  await transact(true)
  t.equal(sequence, count)
  await t.rejects(transact(false), { message: 'refused' })
  t.equal(memory.refusals, 1)
})

t.test('a full tube refuses neither a small one nor the repetition of a put', async t => {
  const { memory, jobs, put } = await queue(t, 'full')
  t.match(await jobs.call(jobs.putRequest('x')), { errorCode: RETRY, errorMessage: /further jobs.*broker one/ })
  t.equal(await put(undefined, { ownId: '0' }), NONE)
  const replies = times(small + 1, () => jobs.send(jobs.putRequest('x', { tube: 'other' })))
  await jobs.cluster.run(100)
  t.same(replies.map(reply => reply().errorCode), [...times(small, () => NONE), RETRY], 'jobs in flight count')
  const spread = times(small + 1, i => jobOf('x', { tube: `t${i}` }))
  t.has(await jobs.call({ kind: 'put-jobs', jobs: spread }), { errorCode: RETRY }, 'a large put is never small')
  memory.now += stateLimits.retriedMs
  t.equal(await put(), POLICY_VIOLATION)
})

t.test('a flood of tubes does not refuse a small tube that has workers', async t => {
  const { jobs, put } = await queue(t, 'critical')
  for (let i = 0; i < allowance; i++) await put('producer', { tube: `t${i}` })
  t.equal(await put('producer', { tube: 'further' }), RETRY)
  jobs.send(jobs.claimRequest({ tubes: ['served'], waitMs: 1000 }))
  t.equal(await put('producer', { tube: 'served' }), NONE)
})

for (const fullness of ['full', 'critical'] as const) {
  for (const origin of ['worker', undefined]) {
    t.test(`after a failover, a ${fullness} queue takes follow-ups of origin ${origin} beside a flood`, async t => {
      const { jobs, put } = await queue(t, fullness, { initial: [1, 2, 3] })
      await jobs.failOver()
      for (let i = 0; i < 2 * drainingAllowance; i++) {
        const [{ id, token }] = await jobs.claim()
        t.equal(await put('producer'), RETRY)
        t.equal(await put(origin), NONE)
        await jobs.finish(id, token, 'deleted')
      }
    })
  }
}

t.test('a critical queue lowers its limits on empty tubes and reservations', async t => {
  override(t, criticalLimits, { reservationsMax: 1, emptyTubesMax: 1 })
  const { memory, jobs } = await queue(t, 'critical')
  const throttled = { errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED }
  t.has(await jobs.call(jobs.claimRequest({ tubes: ['a', 'b'] })), throttled)
  t.equal((await jobs.claim()).length, 1)
  t.has(await jobs.call(jobs.claimRequest()), throttled)
  memory.fullness = 'full'
  t.equal((await jobs.claim()).length, 1)
})

t.test('workers that only add jobs are refused by a critical queue', async t => {
  const { put } = await queue(t, 'critical')
  for (let i = 0; i < drainingAllowance; i++) t.equal(await put('worker'), NONE)
  t.equal(await put('worker'), RETRY)
})

t.test('during a shortage, only other messages may reuse the sequence number of the newest batch', async t => {
  const { memory, cluster, leader } = await partition(t)
  let timestamp = cluster.scheduler.clock.wallMs()
  async function send (baseSequence: number, values: string): Promise<any> {
    const producer = { producerId: 1, producerEpoch: 0, baseSequence, timestamp: timestamp++ }
    const records = buildBatch({ records: [...values].map(value => ({ value })), ...producer })
    stamp(records, 0, 0, 0)
    return await cluster.call(leader, { kind: 'append', acks: -1, records })
  }
  memory.fullness = 'full'
  const { baseOffset } = await send(0, 'ab')
  t.has(await send(0, 'ab'), { baseOffset }, 'a retry has new timestamps')
  t.has(await send(0, 'abc'), { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER }, 'a retry was extended')
  t.has(await send(0, 'ac'), { baseOffset: baseOffset + 2 }, 'a message differs')
  t.has(await send(0, 'ac'), { baseOffset: baseOffset + 2 }, 'that batch is retried')
  memory.fullness = 'room'
  t.has(await send(2, 'd'), { baseOffset: baseOffset + 4 }, 'the sequence goes on')
  t.has(await send(0, 'ab'), { baseOffset: baseOffset + 2 }, 'a late copy of the first batch is not stored')
})

t.test("another broker's shortage counts for reused sequences as soon as it can cause a refusal", async t => {
  const { memory, stateMemory } = memoryOf(t)
  memory.brokers = [{ member: 4 as MemberId, name: 'four', fullness: 'full' }]
  t.ok(stateMemory.isShortAnywhere!())
})

/** Returns a partition under a quota for producers, whose date `skip` advances. */
async function limited (t: Test, producers: number) {
  let skippedMs = 0
  const { memory, stateMemory } = memoryOf(t)
  memory.quotas = { version: 1, quotas: [{ name: '*', limits: { producers } }] }
  const wallMs = (now: number): number => startMs + now + skippedMs
  const { cluster, leader } = await setUp({ initial: [1, 2, 3], partition: { stateMemory, wallMs, expiryMs: wallMs } })
  t.teardown(async () => await done(cluster))
  const send = async (producerId: number, baseSequence = 0, timestamp = startMs + skippedMs): Promise<number> => {
    const records = buildBatch({ records: [{ value: 'x' }], timestamp, producerId, producerEpoch: 0, baseSequence })
    return (await cluster.call(await cluster.elected(), { kind: 'append', acks: -1, records })).errorCode
  }
  const begin = async (producerId: number, id: string, number: number): Promise<number> => {
    const correlation = cluster.write(leader, { producerId, id, adds: true })
    cluster.join(leader, number)
    return await cluster.errorOf(leader, correlation)
  }
  const known = (node = leader): number[] => node.state.describeProducers().map(({ producerId }) => producerId)
  return { cluster, leader, send, begin, known, skip: (ms: number) => (skippedMs += ms) }
}
const startMs = 1_700_000_000_000
const idleMs = idleMsMin + arrivalStepMs

t.test('at the quota, the longest-idle producer without an open transaction gives way on every replica', async t => {
  const { cluster, send, begin, known, skip } = await limited(t, 3)
  t.same([await begin(1, 'open', 1), await send(2), await send(3), await send(2, 1)], [NONE, NONE, NONE, NONE])
  skip(idleMsMin / 2)
  t.equal(await send(4), RETRY)
  skip(idleMsMin)
  t.same([await send(4), known()], [NONE, [1, 2, 4]])
  await cluster.run(retentionTiming.checkMs)
  for (const follower of cluster.followers) t.same(known(follower), [1, 2, 4])
  t.same([await send(5), await send(3, 1)], [NONE, RETRY])
  skip(idleMs)
  t.same([await send(3, 1), await send(3, 1)], [RETRY, NONE], 'a forgotten producer goes on with its sequence')
})

t.test('a producer that sends old timestamps is not idle', async t => {
  const { send, skip } = await limited(t, 1)
  await send(1, 0, startMs - idleMs)
  t.equal(await send(2), RETRY)
  skip(idleMs)
  await send(1, 1, startMs - idleMs)
  t.equal(await send(2), RETRY)
})

t.test('after a restart, the producers that were idle before it give way at once', async t => {
  const { cluster, send, skip } = await limited(t, 2)
  await send(1)
  skip(idleMs)
  await send(2)
  for (const node of cluster.live) await node.stop()
  for (const node of cluster.nodes.values()) node.start()
  t.same([await send(3), await send(4)], [NONE, RETRY])
})

t.test("a transactional id's new producer id takes the place of its old one", async t => {
  const { cluster, leader, begin, known } = await limited(t, 1)
  t.equal(await begin(7, 'shop', 1), NONE)
  cluster.mark(leader, 1)
  await cluster.run(100)
  t.equal(await begin(8, 'other', 1), RETRY)
  t.same([await begin(9, 'shop', 2), known()], [NONE, [9]])
})
