/** Requests whose work would grow faster than their bytes. trials/security/large-requests.ts measures every API. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Operation, PatternType, ResourceType } from '../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { apis } from '../../src/protocol/apis.ts'
import { Codec, compress } from '../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch } from '../../src/protocol/record/records.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { createTopic } from '../broker/requests.ts'
import { until } from '../support/until.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
import { allowing, connectAs, createAcls, createUsers } from './raw-users.ts'
import { costlyBatches } from '../trials/security/large-requests/batches.ts'

const folder = await securityFolder(t)
const logDir = await temporaryFolder(t)
const { address } = await openSecuredBroker(t, folder, { threads: 1, logDir })
const admin = await connectAs('admin', address, folder)
await createUsers(admin, ['shop'])
await createAcls(
  admin,
  [ResourceType.Topic, ResourceType.Group]
    .map(type => ({ ...allowing('shop', Operation.All, 'shop-', type), patternType: PatternType.Prefixed }))
)
await createTopic(admin, 'shop-orders', 1, { 'cleanup.policy': 'compact' })
const shop = await connectAs('shop', address, folder)
t.teardown(() => [admin, shop].forEach(client => client.close()))
await until(async () => (await shop.call(apis.findCoordinator, 3, { key: 'shop-g', keyType: 0 })).errorCode === 0)

t.test('a subscription that is too large is rejected before its topics are authorized', async t => {
  const join = async (count: number) =>
    await shop.call(apis.shareGroupHeartbeat, 1, {
      groupId: 'shop-g',
      memberId: 'm',
      memberEpoch: 0,
      subscribedTopicNames: new Array(count).fill('foreign')
    })
  t.match(await join(10), { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
  t.match(await join(50_001), { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'the subscription is too large' })
})

t.test('a reserve and a schedule have limits on their lists', async t => {
  const tubes = new Array<string>(50_001).fill('mail')
  const reserve = { tubes, id: 0, limit: 1, token: 1, maxWaitMs: 0 }
  t.match(await admin.call(apis.jobReserve, 0, reserve), { errorCode: ErrorCode.INVALID_REQUEST })
  const headers = new Array(20_001).fill({ key: 'k', value: null })
  const timing = { cron: '', timeZone: '', everyMs: 86_400_000, offsetMs: 0, windowMs: 0, missed: '', overlap: '' }
  const schedule = { topic: 'shop-orders', name: 'daily', timing, value: null, headers }
  t.match(await shop.call(apis.scheduleSet, 0, schedule), { errorMessage: /at most 20000 headers/ })
})

t.test('topics without partitions do not fill the audit log', async t => {
  const topics = [
    { name: 'shop-none', partitions: [] },
    { name: 'shop-orders', partitions: [{ index: 0, startOffset: 0 }] }
  ]
  await until(async () =>
    (await shop.call(apis.alterShareGroupOffsets, 0, { groupId: 'shop-g', topics })).errorCode === 0
  )
  const done = (): string[] =>
    readFileSync(join(logDir, 'audit.log'), 'utf8').split('\n').filter(line =>
      /"done".*"alterShareGroupOffsets"/.test(line)
    )
  await until(() => done().length > 0)
  t.same(done().map(line => JSON.parse(line).detail), ['set offsets in shop-orders: 0 to 0'])
})

const records = Array.from({ length: 100 }, (_, i) => ({ key: `key ${i}`, value: `value ${i * i}` }))
const ordinary = frameBatch({ records, attributes: Codec.zstd }, compress(Codec.zstd, encodeRecords(records)))

async function produce (acks: number, batches: readonly Uint8Array[]) {
  const topics = [{ name: 'shop-orders', partitions: batches.map(records => ({ index: 0, records })) }]
  return (await shop.call(apis.produce, 9, { acks, timeoutMs: 60_000, topics })).topics[0]!.partitions
}

for (const kind of ['zeros in zstd', 'empty snappy blocks']) {
  t.test(`batches with ${kind} that exceed the work of one turn are all stored, in order`, async t => {
    const count = kind === 'zeros in zstd' ? 7 : 3
    const results = await produce(1, [...new Array<Uint8Array>(count).fill(costlyBatches[kind]!()), ordinary])
    t.same(
      results.map(({ errorCode, baseOffset }) => [errorCode, baseOffset - results[0]!.baseOffset]),
      results.map((_, index) => [ErrorCode.NONE, index])
    )
  })
}

t.test('a flood of such batches is rejected in the end, and other requests are served meanwhile', async t => {
  const costly = costlyBatches['zeros in zstd']!()
  const logEnd = async (): Promise<number> => {
    const topics = [{ name: 'shop-orders', partitions: [{ index: 0, timestamp: -1 }] }]
    return (await admin.call(apis.listOffsets, 5, { topics })).topics[0]!.partitions[0]!.offset
  }
  const before = await logEnd()
  // A turn takes two of them, and turns are a millisecond apart, so no machine is done within the wait of five seconds.
  const flood = produce(1, new Array<Uint8Array>(14_000).fill(costly))
  let between = before
  await until(async () => (between = await logEnd()) > before)
  const results = await flood
  t.same([results[0]!.errorCode, results.at(-1)!.errorCode], [ErrorCode.NONE, ErrorCode.NOT_ENOUGH_REPLICAS])
  t.match(await produce(1, [costly]), [{ errorCode: ErrorCode.NONE }], 'a retry succeeds')
  t.ok(between < await logEnd() - 1)
})
