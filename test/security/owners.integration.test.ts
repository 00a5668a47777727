/** Schedules and claims on dead letters follow their owners, on a broker that goes from security off to on. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { aclsOfRole } from '../../src/cli/acl/roles.ts'
import { RingMQ } from '../../src/client/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { runHere } from '../cli/in-process.ts'
import { Stage } from '../client/security/stage.ts'
import { until } from '../support/until.ts'
import { connectRoot, fixedListener, portOf, rootListener, securitySuperUsers } from './job-kit.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'

const folder = await securityFolder(t)
const stored = {
  dataDir: await temporaryFolder(t),
  logDir: await temporaryFolder(t),
  threads: 1,
  logFlush: 'os'
} as const
const [often, rarely] = [{ every: '1s' }, { every: '3650d' }] as const
const claim = (value: string) => ({ 'ringmq.retry.of': value })

for (const securityMode of ['off', 'migrate'] as const) {
  const early = await openSecuredBroker(t, folder, { ...stored, securityMode })
  const anonymous = new RingMQ({ brokers: early.address })
  await anonymous.delayedProducer().setSchedule(securityMode, { topic: 'early', value: '' }, often)
  await anonymous.admin().createTopic({ name: `letters-${securityMode}`, config: claim(`early/${securityMode}`) })
  await anonymous.close()
  await early.close()
}

const listeners = [rootListener, fixedListener('stats', 'kafka', 'stats')]
const broker = await openSecuredBroker(t, folder, {
  ...stored,
  securitySuperUsers,
  listeners,
  httpConsole: 'on',
  monitorIntervalMs: 200
})
const addressOf = (listener: string): string => `127.0.0.1:${portOf(broker, listener)}`
function connect (options: ConstructorParameters<typeof RingMQ>[0]): RingMQ {
  const client = new RingMQ(options)
  t.teardown(async () => await client.close())
  return client
}
const [root, stats] = [connect({ brokers: addressOf('root') }), connect({ brokers: addressOf('stats') })]
const admin = root.admin()
const cli = async (line: string): Promise<string> =>
  (await runHere(t, [...line.split(' '), '--broker', addressOf('root')])).stdout
const auditLog = (): string =>
  readdirSync(stored.logDir).filter(name => name.startsWith('audit'))
    .map(name => readFileSync(join(stored.logDir, name), 'utf8')).join('')
const suspendedAre = async (count: number): Promise<void> =>
  await until(async () =>
    new RegExp(`^ringmq_schedules_suspended\\S* ${count}$`, 'm').test(await folder.getText(broker, '/metrics'))
  )
const boxesOf = async (group: string): Promise<string[]> =>
  JSON.parse(await cli('dlq list --json')).filter((box: any) => box.group === group).map((box: any) => box.deadLetters)

t.test('what was stored without an owner keeps working, and the status lists it until it has one', async t => {
  const start = new Date()
  await until(async () =>
    (await root.delayedProducer().listSchedules({ topic: 'early' })).every(({ lastRun }) =>
      lastRun !== null && lastRun.at > start
    )
  )
  const status = await cli('security status')
  for (const mode of ['off', 'migrate']) {
    t.match(status, `the schedule ${mode} of topic early has no owner`)
    t.match(status, `topic letters-${mode} on the failed messages of early/${mode} has no owner`)
    t.same(await boxesOf(mode), [`letters-${mode}`])
    await root.delayedProducer().setSchedule(mode, { topic: 'early', value: '' }, rarely)
    await admin.alterTopic(`letters-${mode}`, claim(`early/${mode}`))
  }
  t.notMatch(await cli('security status'), 'no owner')
  await admin.createTopic({ name: 'early.off.dlq', config: claim('early/off') })
  t.same(await boxesOf('off'), ['early.off.dlq'], "the group's own topic displaces a foreign one")
})

t.test("a user's quota holds for its runs, and its deletion suspends them", async t => {
  await admin.createTopic({ name: 'orders' })
  await admin.setUser('shop', { password: 'a long password' })
  await admin.createAcls(aclsOfRole('producer', { principal: 'User:shop', topic: ['orders'] }))
  const shop = connect({ brokers: broker.address, ...folder.login('shop', 'a long password') })
  const [schedule, operator] = [{ topic: 'orders', name: 'report' }, root.delayedProducer()]
  const message = { topic: 'orders', value: Buffer.alloc(100_000) }
  t.has(await shop.delayedProducer().setSchedule('report', message, rarely), { owner: 'User:shop' })
  await cli('quota set --user shop --produce-rate 100')
  await operator.triggerSchedule(schedule)
  const raw = await connectRoot(t, broker)
  t.match(await raw.call(apis.scheduleControl, 0, { ...schedule, action: 'trigger' }), { errorMessage: /shop is over/ })
  await admin.deleteUser('shop')
  const suspension = 'its owner User:shop was deleted'
  t.has(await operator.getSchedule(schedule), { suspension })
  t.has(await folder.getJson(broker, '/api/v1/topics/orders/schedules/report'), { owner: 'User:shop', suspension })
  for (const line of ['schedule list', 'schedule show report --topic orders', 'security status']) {
    t.match(await cli(line), `suspended, because ${suspension}`)
  }
  await t.rejects(operator.triggerSchedule(schedule), { code: 'POLICY_VIOLATION' })
  t.equal((await operator.setSchedule('report', message, rarely)).suspension, undefined, 'a new owner ends it')
})

t.test('an owner without a user record follows the ACLs of its host, and deletes with Write', async t => {
  const acls = aclsOfRole('worker', { principal: 'User:stats', tube: ['sums'] }).map(acl => ({
    ...acl,
    host: '127.0.0.1'
  }))
  await admin.createAcls(acls)
  const [queue, operator, job] = [stats.jobs(), root.jobs(), { topic: 'sums', body: '' }]
  await queue.setSchedule('sum', job, { ...often, overlap: 'allow' })
  await admin.deleteAcls({ principal: 'User:stats' })
  await until(() => auditLog().includes('scheduleRun'))
  const suspended = await operator.getSchedule('sum')
  t.match(suspended, { owner: 'User:stats', suspension: /lacks Write on the tube/ })
  await until(async () => (await admin.listAlerts()).firing.some(({ rule }) => rule === 'SchedulesSuspended'))
  await operator.pauseSchedule('sum')
  await suspendedAre(0)
  await operator.resumeSchedule('sum')
  await suspendedAre(1)
  await admin.createAcls(acls)
  await suspendedAre(0)
  await until(async () => (await operator.getSchedule('sum'))!.lastRun?.jobId !== suspended!.lastRun?.jobId)

  await operator.setSchedule('audit', job, rarely)
  await operator.setSchedule('secret', { ...job, topic: 'foreign' }, rarely)
  await t.rejects(queue.deleteSchedule('audit', { topic: 'sums' }), /Delete/)
  t.equal(await queue.deleteSchedule('secret'), false, "another team's name looks unused")
  t.equal(await queue.deleteSchedule('sum'), true)
  await until(() => /:tube:sums.*delete the schedule sum/.test(auditLog()))
})

t.test('a claim counts with the rights of a member, and one under a foreign name lapses with them', async t => {
  const principal = 'User:stats'
  await admin.createAcls([
    ...aclsOfRole('retrying-consumer', { principal, topic: ['clicks'], group: ['stats'] }),
    { principal, operation: 'Create', resourceType: 'Topic', resourceName: '*' },
    { principal, operation: 'Write', resourceType: 'Topic', resourceName: 'payments.billing.dlq' }
  ])
  await stats.admin().createTopic({ name: 'clicks.stats.dlq', config: claim('clicks/stats') })
  for (const foreign of ['payments/billing', 'clicks/billing', 'payments/stats']) {
    await stats.admin().alterTopic('clicks.stats.dlq', claim(foreign))
    t.same(await boxesOf(foreign.split('/')[1]!), [], foreign)
  }
  await stats.admin().alterTopic('clicks.stats.dlq', claim('clicks/stats'))
  await stats.admin().createTopic({ name: 'payments.billing.dlq', config: claim('payments/billing') })
  t.same(await boxesOf('billing'), [], "the group's name is no way to feed it")

  await admin.createAcls(aclsOfRole('consumer', { principal, topic: ['clicks'], group: ['guest'] }))
  const forged = { 'ringmq.retry.owner': JSON.stringify({ principal: 'User:root', host: '127.0.0.1' }) }
  await stats.admin().createTopic({ name: 'clicks.stats.retry', config: { ...claim('clicks/guest'), ...forged } })
  t.same(await boxesOf('guest'), ['clicks.stats.retry'])
  await admin.deleteAcls({ principal, resourceType: 'Group' })
  await stats.admin().alterTopic('clicks.stats.retry', { ...claim('clicks/guest'), ...forged })
  t.same([await boxesOf('guest'), await boxesOf('stats')], [[], ['clicks.stats.dlq']])
  t.match(await cli('security status'), 'clicks/guest does not count, because its owner User:stats lacks Read')
})

t.test("a tool that reads nothing sets up a group's topics, and its copy of a claim is ignored", async t => {
  const stage = new Stage(t, broker.address, folder)
  const tool = connect(await stage.addUser('tool')).admin()
  await stage.allow([{ principal: 'User:tool', operation: 'Create', resourceType: 'Topic', resourceName: '*' }])
  await stage.grant('tool', 'monitor', {})
  await stage.addTopic('mails', ['one'])
  const config = claim('mails/sender')
  await tool.createTopic({ name: 'east.mails.sender.dlq', config })
  t.same(await boxesOf('sender'), [])
  await tool.createTopic({ name: 'mails.sender.dlq', config })
  await tool.createTopic({ name: 'mails.sender.retry', config: { ...config, 'ringmq.delay': 'true' } })
  await admin.deleteUser('tool')
  const app = await stage.as(t, 'sender', 'retrying-consumer', { topic: ['mails'], group: ['sender'] })
  const running = app.retryingConsumer({ group: 'sender', topics: ['mails'], retry: { maxRetries: 0 }, onError () {} })
    .forEach(() => {
      throw new Error('no mailbox')
    })
  t.same(await stage.read('mails.sender.dlq', 1), ['one'])
  await app.close()
  await running
})

t.test('a letter cannot name another topic, and is not redriven into a topic with another purpose', async t => {
  await admin.createTopic({ name: 'views.web.dlq', config: claim('views/web') })
  await admin.createTopic({ name: 'views.web.retry' })
  await root.producer().send({ topic: 'views.web.dlq', value: '', headers: { 'ringmq-dlq-topic': 'payments' } })
  const letters = root.deadLetters({ topic: 'views', group: 'web' })
  t.has(await Array.fromAsync(letters.list()), [{ topic: 'views' }])
  await t.rejects(letters.redrive({ all: true }), { code: 'INVALID_CONFIG' })
})
