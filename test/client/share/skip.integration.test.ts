/** An operator skips messages: dead letters, hung handlers, stopped groups, changes of leader, and rights. */
import { once } from 'node:events'
import t, { type Test } from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { blockGroup } from '../../broker/monitor/blocked-group.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { failing, hourMs, Stage } from './kit.ts'

const alerting = { monitorIntervalMs: 200, alertsKeyBlockedMs: 500 }
const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os', logInternalFlush: 'os', ...alerting })

async function openStage (t: Test, ...values: string[]) {
  const stage = new Stage(t, Array.from(brokers.running.values(), ({ address }) => address))
  const admin = stage.client.admin()
  await admin.createTopic({ name: stage.name, partitions: 1, replicas: 3 })
  await stage.send(values)
  const skip = async (offset: number, topic = stage.name) =>
    await admin.skipMessage(stage.name, { topic, partition: 0, offset })
  return { stage, admin, skip }
}

t.test('concurrent skips make one dead letter, and a redriven letter can be skipped again', async t => {
  const { stage, admin, skip } = await openStage(t, 'a1', 'a2')
  stage.start({ backOff: 100 }, failing('a1'))
  await stage.saw('a1/2')
  await t.rejects(skip(1), { code: 'INVALID_RECORD_STATE', message: /not the first .* at offset 0$/ })
  const results = await Promise.allSettled([skip(0), skip(0), skip(0)])
  t.same(results.map(({ status }) => status).sort(), ['fulfilled', 'rejected', 'rejected'])
  await stage.saw('a2/1')
  const letters = { length: 1, 0: { topic: stage.name, offset: 0, value: Buffer.from('a1'), error: /operator.*no a1/ } }
  t.match(await stage.deadLetters(), letters)

  await stage.client.deadLetters({ group: stage.name, topic: stage.name }).redrive({ error: 'operator' })
  await until(async () => (await admin.listBlockedKeys(stage.name))[0]?.lastError === 'Error: no a1')
  const [blocked] = await admin.listBlockedKeys(stage.name)
  t.match(await admin.skipMessage(stage.name, blocked!), { topic: /\.retry$/, deadLetterTopic: /\d\.dlq$/ })
  t.match(await stage.deadLetters(), letters)
})

t.test('a stopped group skips, and keeps the letter of an interrupted attempt', async t => {
  const { stage, admin, skip } = await openStage(t, 'a1', 'a2')
  await t.rejects(skip(0), { code: 'GROUP_ID_NOT_FOUND' })
  const letters = stage.client.deadLetters({ group: stage.name, topic: stage.name, retry: { maxRetries: 0 } })
  const consumer = stage.start({}, async message => {
    await letters.handleFailedMessage(message, new Error('earlier'))
    consumer.close()
  })
  await consumer.ended
  // The reset makes the leader open the state again, now without members.
  await admin.resetOffsets(stage.name, { to: 'earliest' })
  await skip(0)
  t.match(await stage.deadLetters(), { length: 1, 0: { error: 'earlier' } })
  stage.start()
  await stage.saw('a2/1')
  t.same(stage.seen, ['a1/1', 'a2/1'])
})

t.test('a hung handler is told to stop', async t => {
  const { stage, skip } = await openStage(t, 'a1', 'a2')
  await stage.lockFor(3000)
  stage.start({}, async ({ offset }, { cutoff }) => offset === 0 && await once(cutoff, 'abort'))
  await stage.saw('a1/1')
  await skip(0)
  await stage.saw('a2/1')
  t.match(stage.errors, [{ message: /unless an operator has skipped it/ }])
})

t.test('a silent hung handler raises the alert at a new leader, and its late failure adds no letter', async t => {
  const { stage, admin, skip } = await openStage(t, 'a1')
  await stage.lockFor(hourMs)
  const hang = Promise.withResolvers<void>()
  stage.start({ retries: 0 }, async ({ offset }) => offset === 0 && await hang.promise)
  await stage.saw('a1/1')
  const { leader } = (await admin.getTopicInfo(stage.name)).partitions[0]!
  const { name } = (await brokers.status(0)).brokers.find(({ nodeId }) => nodeId === leader)!
  await brokers.stop(Number(name.at(-1)))
  await stage.send(['a2'])
  const isRaised = async (): Promise<boolean> =>
    (await admin.listAlerts()).firing.some(({ rule, subject }) => rule === 'KeyBlocked' && subject === stage.name)
  await until(isRaised)
  await skip(0)
  hang.reject(new Error('late'))
  await stage.saw('a2/1')
  await until(async () => !await isRaised())
  t.match(await stage.deadLetters(), { length: 1, 0: { error: 'skipped by an operator' } })
})

t.test('errors need Read on the topic, and a dead letter needs Write on its topic', async t => {
  const folder = await securityFolder(t)
  const { address } = await openSecuredBroker(t, folder)
  await using client = new RingMQ({ brokers: address, ...folder.login() })
  const stop = await blockGroup(t, client, 'anna', 2)
  await client.admin().setUser('olga', { password: 'a long password' })
  await using operator = new RingMQ({ brokers: address, ...folder.login('olga', 'a long password') })
  const allow = async (
    operation: 'Describe' | 'Read' | 'Write',
    resourceType: 'Group' | 'Topic',
    resourceName: string
  ) => await client.admin().createAcls([{ principal: 'User:olga', operation, resourceType, resourceName }])
  const errors = async () => (await operator.admin().listBlockedKeys('accounts')).map(({ lastError }) => lastError)
  const skip = async (partition: number, deadLetter = true) =>
    await operator.admin().skipMessage('accounts', { topic: 'transfers', partition, offset: 1 }, { deadLetter })
  await allow('Describe', 'Topic', 'transfers')
  await t.rejects(skip(0), { code: 'GROUP_AUTHORIZATION_FAILED' })
  await allow('Read', 'Group', 'accounts')
  await t.rejects(skip(0), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  t.strictSame(await errors(), [null, null])
  await allow('Read', 'Topic', 'transfers')
  await t.rejects(skip(0), { code: 'TOPIC_AUTHORIZATION_FAILED', message: /not skipped.*transfers.accounts.dlq/ })
  t.match(await errors(), [/anna/, /anna/])
  t.hasStrict(await skip(1, false), { deadLetterTopic: null })
  await allow('Write', 'Topic', 'transfers.accounts.dlq')
  t.hasStrict(await skip(0), { deadLetterTopic: 'transfers.accounts.dlq' })
  await stop()
})
