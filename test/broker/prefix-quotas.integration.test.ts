/** Quotas for names on real brokers, through each interface. */
import { connect } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { type Broker, RingMQ } from '../../src/index.ts'
import { Task } from '../../src/jobs/index.ts'
import { initProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { offsetCommit } from '../../src/protocol/apis/offset-commit.ts'
import { retrySourceKey } from '../../src/protocol/domain/dead-letters.ts'
import { groupsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { runHere } from '../cli/in-process.ts'
import { apiOf } from '../console/api/kit.ts'
import { LineClient } from '../net/beanstalk/line-client.ts'
import { openSecuredBroker, securityFolder } from '../security/kit.ts'
import { Brokers } from '../support/brokers.ts'
import { freePort } from '../support/ports.ts'
import { eventually, until } from '../support/until.ts'
import { metricsText, openBroker, openClient, temporaryFolder } from './kit.ts'

const cli = async (t: Test, { address }: Broker, line: string) =>
  await runHere(t, [...line.split(' '), '--broker', address])
const refusal = (what: string) => ({ message: new RegExp(`the quota "shop-\\*" limits ${what}`), canRetry: true })

t.test('a full quota refuses jobs through all three protocols, and no put to another tube', async t => {
  const jobsPort = await freePort()
  const broker = await openBroker(t, { threads: 1, jobsPort, httpConsole: 'on' })
  await using sdk = new RingMQ({ brokers: broker.address })
  const jobs = sdk.jobs()
  t.match(await cli(t, broker, 'quota set --name shop-* --max-jobs 3'), { code: 0, stdout: 'max-jobs 3' })
  const puts = Array.from({ length: 40 }, async (_, index) => await jobs.put(index % 2 ? 'bank' : 'shop-mail', 'x'))
  const stored = (await Promise.allSettled(puts)).map(({ status }) => status === 'fulfilled')
  t.same(stored, stored.map((_, index) => index % 2 === 1 || index < 6))
  await t.rejects(jobs.put('shop-sms', 'x'), { code: 'QUEUE_FULL', ...refusal('unfinished jobs to 3') })
  const api = apiOf(broker.address)
  t.match(await api('POST /tubes/shop-mail/jobs', 'x'), { status: 503, json: { canRetry: true, detail: /the quota/ } })
  const beanstalk = new LineClient(connect(jobsPort, '127.0.0.1'))
  t.teardown(() => beanstalk.socket.destroy())
  await beanstalk.ask('use shop-mail')
  t.equal(await beanstalk.ask('put 0 0 60 1\r\nx'), 'OUT_OF_MEMORY')

  t.match((await cli(t, broker, 'quota use')).stdout, /shop-\* +│ unfinished jobs +│ 3 +│ 3 +│ full/)
  t.same(await sdk.admin().listQuotas(), [], 'the list of client quotas omits it')
  await api('PATCH /prefix-quotas', { name: 'shop-*', limits: { jobs: null, tubes: 2 } })
  t.same((await api('GET /prefix-quotas')).json.items, [{ name: 'shop-*', limits: { tubes: 2 }, used: { tubes: 1 } }])
  await jobs.put('shop-sms', 'x')
  t.match(await cli(t, broker, 'quota remove --name shop-*'), { code: 0 })
  t.same(await sdk.admin().listPrefixQuotas(), [])
  for (const flags of ['--user a --max-jobs 1', '--name a', '--name a --max-jobs 1k', '--name a*b --max-jobs 1']) {
    t.not((await cli(t, broker, `quota set ${flags}`)).code, 0, flags)
  }
})

t.test('a team at its quota, whose jobs retry and put follow-ups, drains and is accepted again', async t => {
  const broker = await openBroker(t, { threads: 1 })
  await using sdk = new RingMQ({ brokers: broker.address })
  const jobs = sdk.jobs()
  await sdk.admin().setPrefixQuota('shop-*', { jobs: 50, tubes: 1, jobKeys: 0 })
  await jobs.putBatch(Array.from({ length: 50 }, (_, order) => ({ topic: 'shop-orders', body: String(order) })))
  await t.rejects(jobs.put('shop-orders', 'x'), { code: 'QUEUE_FULL' })
  let mails = 0
  const tried = new Set<unknown>()
  const handler = async (order: unknown): Promise<void> => {
    if (tried.size < tried.add(order).size) throw new Error('the first attempt fails')
    for (const key of ['anna', 'ben', 'carl']) await jobs.put('shop-mail', '1', { key })
  }
  new Task(jobs, { topic: 'shop-orders', concurrency: 5, backOff: '10ms', handler, onError: () => {} }).start()
  await eventually(t, async () => await sdk.admin().listPrefixQuotas(), [{ used: { jobs: 150, tubes: 1, jobKeys: 3 } }])
  new Task(jobs, { topic: 'shop-mail', concurrency: 5, handler: () => mails++ }).start()
  await eventually(t, async () => await sdk.admin().listPrefixQuotas(), [{ used: { jobs: 0, tubes: 0, jobKeys: 0 } }])
  t.equal(mails, 150)
  await t.resolves(jobs.put('shop-orders', 'x'))
})

t.test('a consumer gets its topics for retries and dead letters, even if the quota is far below the use', async t => {
  const broker = await openBroker(t, { threads: 1 })
  await using sdk = new RingMQ({ brokers: broker.address })
  const admin = sdk.admin()
  await admin.createTopic({ name: 'shop-orders', partitions: 60 })
  await admin.setPrefixQuota('shop-*', { partitions: 5 })
  const create = async (name: string): Promise<unknown> =>
    await admin.createTopic({ name, partitions: 60, config: { [retrySourceKey]: 'shop-orders' } })
  for (const name of ['shop-retries', 'shop-dead-letters']) await t.resolves(create(name))
  await t.rejects(create('shop-more'), refusal('partitions to 5'))
  await t.rejects(sdk.producer().send({ topic: 'shop-new', value: 'x' }), { message: /ringmq quota use/ })
})

t.test("a team's new groups are refused at each coordinator, but not its existing ones or another team's", async t => {
  const broker = await openBroker(t, { threads: 1 })
  await using sdk = new RingMQ({ brokers: broker.address })
  await sdk.admin().createTopic({ name: 'orders', partitions: 1 })
  await sdk.admin().setPrefixQuota('shop-*', { groups: 1 })
  await cli(t, broker, 'group reset-offsets --group bank --topic orders --to-earliest --execute')
  const client = await openClient(t, broker)
  const topics = [{ name: 'orders', partitions: [{ index: 0, committedOffset: 0, committedMetadata: null }] }]
  const commits = async (groupId: string): Promise<boolean> =>
    (await client.call(offsetCommit, 8, { groupId, memberId: '', topics })).topics[0]!.partitions[0]!.errorCode === 0
  const accepted = async (prefix: string): Promise<number> => {
    let count = 0
    for (let index = 0; index < 100; index++) count += Number(await commits(prefix + index))
    return count
  }
  await eventually(t, () => accepted('bank-'), 100)
  t.same([await accepted('shop-'), await accepted('shop-')], [groupsTopic.partitions, groupsTopic.partitions])
  t.match(await sdk.admin().listPrefixQuotas(), [{ used: { groups: 1 } }])
})

t.test('a flood of producers or transactional ids stops at its quota, and the earlier ones go on', async t => {
  const broker = await openBroker(t, { threads: 1 })
  await using sdk = new RingMQ({ brokers: broker.address })
  for (const name of ['shop-a', 'bank']) await sdk.admin().createTopic({ name, partitions: 1 })
  await cli(t, broker, 'quota set --name shop-* --max-producers 1 --max-transactional-ids 1')
  await sdk.producer().send({ topic: 'shop-a', value: 'x' })
  await using second = new RingMQ({ brokers: broker.address, timeout: 3000 })
  await t.rejects(second.producer().send({ topic: 'shop-a', value: 'x' }), {
    message: /the quota "shop-\*" limits idempotent producers of a partition to 1/
  })
  await sdk.producer().send({ topic: 'shop-a', value: 'x' })
  await sdk.producer().transaction(async tx => await tx.send({ topic: 'bank', value: 'x' }))
  const client = await openClient(t, broker)
  const accepted = async (prefix: string): Promise<number> => {
    let count = 0
    for (let index = 0; index < 100; index++) {
      const request = { transactionalId: prefix + index, transactionTimeoutMs: 1000 }
      count += Number((await client.call(initProducerId, 1, request)).errorCode === 0)
    }
    return count
  }
  await eventually(t, () => accepted('bank-'), 100)
  t.same([await accepted('shop-'), await accepted('shop-')], [16, 16])
  t.match(await sdk.admin().listPrefixQuotas(), [{ used: { producers: 1, transactionalIds: 1 } }])
})

t.test('partitions, schedules and waiting messages are capped through a failover, and an alert says whose', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os', monitorIntervalMs: 200, alertsForMs: 0 })
  await using sdk = new RingMQ({ brokers: brokers.running.values().map(({ address }) => address).toArray() })
  const [admin, jobs, producer] = [sdk.admin(), sdk.jobs(), sdk.producer()]
  const limits = { partitions: 2, schedules: 1, waitingMessages: 2, jobs: 1 }
  await admin.setPrefixQuota('shop-*', limits)
  for (const name of ['shop-a', 'shop-b', 'bank']) {
    await admin.createTopic({ name, partitions: 1, replicas: 3, config: { 'ringmq.delay': 'true' } })
  }
  const delay = async (topic: string) => await producer.send({ topic, value: 'x', delay: '1d' })
  const schedule = async (name: string, topic: string) =>
    await jobs.setSchedule(name, { topic, body: 'x' }, { every: '1d' })
  for (const topic of ['shop-a', 'shop-a', 'shop-b']) await delay(topic)
  await schedule('first', 'shop-reports')
  await jobs.put('shop-reports', 'x')
  const check = async (round: number): Promise<void> => {
    await t.rejects(admin.createTopic({ name: 'shop-c', partitions: 1, replicas: 1 }), refusal('partitions to 2'))
    await t.rejects(delay('shop-a'), refusal('waiting messages in a partition to 2'))
    await t.rejects(schedule('second', 'shop-other'), refusal('schedules to 1'))
    await t.rejects(jobs.triggerSchedule('first'), refusal('unfinished jobs to 1'))
    await producer.send({ topic: 'shop-a', value: 'at once' })
    await Promise.all([schedule('first', 'shop-reports'), schedule(`own ${round}`, 'bank'), delay('bank')])
    await eventually(t, async () => await admin.listPrefixQuotas(), [{ name: 'shop-*', limits, used: limits }])
    const summary = '100 % of the limit on schedules of the quota "shop-*" is in use'
    await until(async () => (await admin.listAlerts()).firing.some(alert => alert.summary === summary), 'the alert')
  }
  await check(1)
  const pages = async () => (await Promise.all(brokers.running.values().map(metricsText))).join('')
  await eventually(t, pages, 'ringmq_quota_used_ratio{quota="shop-*",limit="jobs"} 1\n')
  const { brokers: listed } = await brokers.status(0)
  const { leader } = (await admin.getTopicInfo('__jobs')).partitions[0]!
  await brokers.stop(Number(listed.find(({ nodeId }) => nodeId === leader)!.name.slice(1)))
  await check(2)
})

t.test('a team sees its own quotas, and cannot change them', async t => {
  const folder = await securityFolder(t)
  const { address } = await openSecuredBroker(t, folder)
  await using operator = new RingMQ({ brokers: address, ...folder.login() })
  const admin = operator.admin()
  for (const name of ['*', 'shop-*', 'shop-mail', 'sh*', 'bank-*']) await admin.setPrefixQuota(name, { jobs: 5 })
  await admin.setUser('shop', { password: 'a-password-for-tests' })
  const right = { principal: 'User:shop', operation: 'Write', resourceType: 'Topic', patternType: 'prefixed' } as const
  await admin.createAcls([{ ...right, resourceName: ':tube:shop-' }])
  await using shop = new RingMQ({ brokers: address, ...folder.login('shop', 'a-password-for-tests') })
  t.same((await shop.admin().listPrefixQuotas()).map(({ name }) => name), ['shop-*', 'shop-mail'])
  await t.rejects(shop.admin().setPrefixQuota('shop-*', { jobs: 6 }), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
})

t.test('quotas outlast a restart, and are in backups', async t => {
  const folder = await temporaryFolder(t)
  const [dataDir, restoreFrom] = [join(folder, 'data'), join(folder, 'store')]
  const first = await openBroker(t, { dataDir })
  await cli(t, first, 'quota set --name shop-* --max-partitions 0')
  const restoreBackup = JSON.parse((await cli(t, first, `backup create --store ${restoreFrom} --json`)).stdout).id
  await first.close()
  for (const options of [{ dataDir }, { dataDir: join(folder, 'restored'), restoreFrom, restoreBackup }]) {
    const broker = await openBroker(t, options)
    t.match(await cli(t, broker, 'topic create shop-a'), { code: 7, stderr: 'limits partitions to 0' })
    await broker.close()
  }
})
