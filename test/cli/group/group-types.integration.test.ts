/** The SDK, the commands, the HTTP API, the metrics and the alerts agree about each type of group, on three brokers. */
import t from 'tap'
import { exitCode } from '../../../src/cli/failure.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { Coordinator } from '../../../src/client/cluster/coordinator.ts'
import { check } from '../../../src/client/errors/broker-error.ts'
import { RingMQ } from '../../../src/index.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { Brokers } from '../../support/brokers.ts'
import { apiOf, okOf } from '../../console/api/kit.ts'
import { blockGroup } from '../../broker/monitor/blocked-group.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

const brokers = await Brokers.three(t, {
  runsHere: true,
  monitorIntervalMs: 200,
  alertsKeyBlockedMs: 100,
  httpConsole: 'auto'
})
const addresses = [...brokers.running.values()].map(({ address }) => address)
const client = new RingMQ({ brokers: addresses, timeout: '1m' })
t.teardown(async () => await client.close())
const admin = client.admin()
const api = apiOf(addresses[0]!)
const ok = okOf(api)
const run = async (line: string) => await runHere(t, [...line.split(' '), '--broker', addresses[0]!, '--timeout', '1m'])
const json = async (line: string): Promise<any> => JSON.parse((await run(`${line} --json`)).stdout)
const alerts = async () => (await admin.listAlerts()).firing.filter(({ rule }) => rule === 'KeyBlocked')

/** Repeats a request that has skipped a slow broker. */
async function complete (request: string): Promise<any> {
  let body: any
  await until(async () => (body = (await api(request)).json).incomplete?.length === 0)
  return body
}

const key = 'anna\u001b[2J'
const stop = await blockGroup(t, client, key, 3)

t.test('each group shows its type and members', async t => {
  const cluster = new Cluster(clusterAt({ brokers: addresses, timeout: '1m' }))
  t.teardown(() => cluster.close())
  await admin.alterGroup('billing', { 'consumer.session.timeout.ms': '20m' })
  const join = { groupId: 'billing', memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  await new Coordinator(cluster, 'group', 'billing').request(async connection => {
    const response = await connection.request(consumerGroupHeartbeat, 1, {
      ...join,
      subscribedTopicNames: ['transfers']
    })
    check(response.errorCode)
  })
  await run('group reset-offsets copies --topic transfers --to-latest --execute')
  const expected = [{ type: 'share', members: 1 }, { type: 'consumer', members: 1 }, { type: 'classic', members: 0 }]
  t.match(await json('group list'), expected)
  t.match((await complete('GET /groups')).items, expected)
  t.match(
    await json('group describe accounts billing copies'),
    expected.map(({ type, members }) => ({ type, members: { length: members } }))
  )
  t.match(await run('group delete billing'), { stderr: /has 1 member/ })
  t.match(await run('group keys billing'), { stderr: /not a share group/ })
  await new Coordinator(cluster, 'group', 'billing').request(async connection => {
    check((await connection.request(consumerGroupHeartbeat, 1, { ...join, memberEpoch: -1 })).errorCode)
  })
  t.match(await run('group reset-offsets billing --topic transfers --to-offset 5 --execute'), { code: 0 })
  t.match(await json('group describe billing'), [{ lag: 3 }])
  t.match(await run('group delete billing'), { code: 0 })
})

t.test('the lag of a share group leaves out finished messages', async t => {
  await until(async () => (await json('group describe accounts'))[0].lag === 9)
  await until(async () => (await complete('GET /groups')).items[0].lag === 9)
  await until(async () => (await complete('GET /topics/transfers')).lag === 9)
  t.match(await run('group describe accounts'), { stdout: /first unfinished/, stderr: /group keys accounts/ })
  await until(async () => {
    const pages = await Promise.all(addresses.map(async one => await (await fetch(`http://${one}/metrics`)).text()))
    return pages.some(page =>
      page.includes('lag_sum{consumergroup="accounts"} 9\n') &&
      /blocked_offset\{consumergroup="accounts",topic="transfers",partition="\d"\} 1\n/.test(page)
    )
  })
})

t.test('the blocked key is shown as text, and the alert names only its offset', async t => {
  const blocked = { topic: 'transfers', offset: 1, waiting: 2, isWindowFull: false, reason: /^failing for / }
  t.match(await json('group keys accounts'), { keys: Array(3).fill({ ...blocked, key }) })
  t.match((await run('group keys accounts')).stdout, String.raw`"anna\u001b[2J"`)
  t.match(await complete('GET /groups/accounts'), {
    blockedKeys: Array(3).fill({ ...blocked, key: { text: key } }),
    findings: [{ code: 'key-failing' }]
  })
  let firing: unknown[] = []
  // The alert is absent for a moment when its reporter changes.
  await until(async () => (firing = await alerts()).length > 0)
  t.match(firing, { length: 1, 0: { subject: 'accounts', summary: /offset 1 of transfers\/\d/ } })
  t.notMatch(JSON.stringify(firing), 'anna')
})

t.test('the alert sees partitions that other brokers lead', async t => {
  const { coordinator } = (await admin.getGroupInfo('accounts'))!
  const local = (await admin.getTopicInfo('transfers')).partitions.find(({ leader }) => leader === coordinator.id)
  if (local !== undefined) await admin.deleteRecords('transfers', { [local.index]: 6 })
  await t.resolves(until(async () => (await alerts()).some(({ summary }) => !summary.includes(`/${local?.index} `))))
})

t.test('settings', async t => {
  t.match(await run('group alter accounts --set ringmq.share.order=none'), { stderr: /ringmq\.share\.order/ })
  t.match(await run('group alter accounts --set ringmq.share.ordr=key'), { stderr: /mean.*ringmq\.share\.order/ })
  t.equal((await api('PATCH /groups/accounts/settings', { 'ringmq.share.order': 'none' })).status, 409)
  t.equal((await api('PATCH /groups/accounts/settings', { 'share.delivery.count.limit': -1 })).status, 400)
  await ok('PATCH /groups/later/settings', { 'share.record.lock.duration.ms': '1m', 'share.delivery.count.limit': 9 })
  t.match(await run('group alter later --set share.delivery.count.limit='), { stderr: /no group later yet/ })
  t.strictSame(await admin.getGroupConfig('later'), { 'share.record.lock.duration.ms': '60000' })
  t.match((await run('group settings later')).stdout, /duration\.ms +│ 60000 +│ group/)
  const { settings } = await ok('GET /groups/later/settings')
  t.match(settings.filter(({ source }: any) => source === 'group'), [{ value: '60000', default: '30000' }])
})

t.test('the command and the HTTP API skip a message, or say why not', async t => {
  const topic = 'invoices'
  await admin.createTopic({ name: topic, partitions: 1 })
  await client.producer().sendBatch(Array.from({ length: 120 }, (_, i) => ({ topic, key: `${i % 60}`, value: 'x' })))
  await using consumer = client.shareConsumer({ group: topic, topics: [topic], orderBy: 'key', onError: () => {} })
  const running = consumer.forEach(() => Promise.reject(new Error(key)), { concurrency: 60 })
  await until(async () => (await json('group keys invoices').catch(() => {}))?.keys[49]?.lastError != null)
  const { stdout } = await run('group keys invoices')
  t.match(stdout, /and 10 more keys\nlast error at offset 0 of invoices\/0 and 49 more: "Error: anna\\u001b/)
  t.match(await complete('GET /groups/invoices'), { omittedKeys: 50, blockedKeys: Array(10).fill({ lastError: key }) })
  t.same(await json('group retry invoices --key unknown'), { group: topic, retried: 0 })
  t.match(await run('group retry invoices'), { code: exitCode.usage, stderr: /exactly one/ })
  t.match(await run('group retry invoices --all --topic other'), { code: exitCode.notFound })
  t.same(await ok('POST /groups/invoices/retry', { key: 'unknown' }), { retried: 0 })
  t.equal((await api('POST /groups/invoices/retry', {})).status, 400)
  t.equal((await api('POST /groups/invoices/retry', { topic, partition: 1, offset: 0 })).status, 404)
  const skip = 'group skip invoices --topic invoices --partition 0 --offset'
  t.match(await run(`${skip} 61`), { code: exitCode.rejected, stderr: /not the first .* at offset 1\b/ })
  t.match(await run(`${skip} 1x`), { code: exitCode.usage })
  t.match(await run(`${skip} 1`), { code: 0, stdout: /a dead letter in invoices.invoices.dlq/ })
  t.hasStrict(await json(`${skip} 2 --no-dead-letter`), { offset: 2, deadLetterTopic: null })
  const body = { topic, partition: 0, offset: 3 }
  t.same(await ok('POST /groups/invoices/skip', body), { ...body, deadLetterTopic: 'invoices.invoices.dlq' })
  t.match((await api('POST /groups/invoices/skip', body)).json, { status: 409, detail: /already finished/ })
  t.equal((await api('POST /groups/invoices/skip', { ...body, partition: 1 })).status, 404)
  t.match((await api('POST /groups/copies/skip', body)).json, { status: 409, detail: /consumer group/ })
  await consumer.close()
  await running
  // A stopped group keeps the alert for its stuck keys.
  await admin.deleteGroup(topic)
})

t.test('a delivery limit skips the message, and the alert resolves', async t => {
  t.match(await run('group alter accounts --set share.delivery.count.limit=2'), { code: 0 })
  await until(async () => (await alerts()).length === 0 && (await json('group describe accounts'))[0].lag === 0)
  t.match((await run('group keys accounts')).stdout, /^no key holds up/)
})

t.test('parked messages are counted', async t => {
  await admin.createTopic({ name: 'flood', partitions: 1 })
  await client.producer().sendBatch(Array.from({ length: 10_100 }, () => ({ topic: 'flood', key, value: 'x' })))
  await using consumer = client.shareConsumer({
    group: 'flooded',
    topics: ['flood'],
    orderBy: 'key',
    onError: () => {}
  })
  const running = consumer.forEach(() => Promise.reject(new Error('the handler fails')))
  await until(async () =>
    /parked in flood\/0: 10,?099 messages of 1 key/.test((await run('group keys flooded')).stdout)
  )
  t.match(await complete('GET /groups/flooded'), {
    blockedKeys: [{ waiting: 10_099, isWindowFull: false }],
    parked: [{ keys: 1, messages: 10_099 }]
  })
  await consumer.close()
  await running
})

t.test('the offsets of a share group change only by a reset or deletion, while it is empty', async t => {
  t.match(await run('group delete accounts --topic transfers'), { stderr: /has 1 member/ })
  t.equal((await api('POST /groups/accounts/reset', { to: 'earliest' })).status, 409)
  await stop()
  await admin.createTopic({ name: 'refunds', partitions: 1 })
  await client.producer().send({ topic: 'refunds', value: 'x' })
  const offsets = async () => (await admin.getGroupInfo('accounts'))!.offsets.filter(({ topic }) => topic === 'refunds')
  t.match(await run('group reset-offsets accounts --topic refunds --to-earliest --execute'), {
    stderr: /even finished/
  })
  t.match(await offsets(), [{ offset: 0 }])
  await ok('POST /groups/accounts/reset', { to: { shift: 1 }, topic: 'refunds' })
  t.match(await offsets(), [{ offset: 1 }])

  const commit = { offsets: [{ topic: 'refunds', partition: 0, offset: 0 }] }
  t.match((await api('PUT /groups/accounts/offsets', commit)).json, { status: 409, detail: /a share group/ })
  t.equal((await api('POST /groups/accounts/read', { topic: 'refunds' })).status, 409)
  t.match(await run('consume refunds --group accounts --follow'), { stderr: /is a share group/ })
  t.match(await run('consume refunds --group accounts'), { stderr: /is a share group/ })
  t.match(await run('group delete accounts --topic transfers:0'), { stderr: /only for a whole topic/ })
  t.match(await run('group delete accounts --topic transfers'), { stdout: /deleted 3/ })
  await ok('DELETE /groups/accounts/offsets/refunds')
  t.same(await offsets(), [])
  t.match(await run('group delete accounts'), { code: 0 })

  await ok('POST /groups/later/reset', { to: 'earliest', topic: 'refunds', share: true })
  t.match(await admin.getGroupInfo('later'), { type: 'share' })
  t.match(await run('group reset-offsets copies --share --all-topics --to-latest'), { stderr: /not a share group/ })
})
