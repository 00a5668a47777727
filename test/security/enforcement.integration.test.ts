/** What the rules do besides allowing and denying: sessions, revocation, the mode `migrate` and the audit log. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { topicSettings } from '../../src/config/topic-config.ts'
import { type Acl, clusterResource, Operation, ResourceType } from '../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { timingOf } from '../../src/client/schedule-timing.ts'
import type { BrokerOptions } from '../../src/index.ts'
import { deniedElementsMax } from '../../src/net/kafka/rights/denials.ts'
import { rules } from '../../src/net/kafka/rights/rules.ts'
import { apis } from '../../src/protocol/apis.ts'
import { openClient, temporaryFolder } from '../broker/kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import {
  append,
  batchOf,
  createTopic,
  fetchFrom,
  type FetchResponse,
  messagesOf,
  offsetAt,
  readAll
} from '../broker/requests.ts'
import fc from '../support/properties.ts'
import { anyMessage, everyMessage } from '../protocol/values.ts'
import { until } from '../support/until.ts'
import { jobLeader, putSecret } from './job-kit.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
import { allowing, connectAs, createAcls, createUsers, deleteAcls } from './raw-users.ts'

const { NONE, TOPIC_AUTHORIZATION_FAILED: denied, FETCH_SESSION_ID_NOT_FOUND } = ErrorCode
const { Read, Write, Create, Describe, AlterConfigs } = Operation
const forever = { maxWaitMs: 300_000, minBytes: 1 }
const folder = await securityFolder(t)

/** With one thread, a change of the ACLs is in effect once the administrator has its response. */
async function open (t: Test, options: BrokerOptions = {}) {
  const logDir = await temporaryFolder(t)
  const broker = await openSecuredBroker(t, folder, { threads: 1, logDir, ...options })
  const admin = await connectAs('admin', broker.address, folder)
  t.teardown(() => admin.close())
  const userWith = async (t: Test, user: string, acls: readonly Acl[]): Promise<RawClient> => {
    await createUsers(admin, [user])
    await createAcls(admin, acls)
    const client = await connectAs(user, broker.address, folder)
    t.teardown(() => client.close())
    return client
  }
  /** Waits for a line of the audit log that has all of these words. */
  const audited = async (...words: string[]): Promise<string> => {
    const find = (): string | undefined =>
      readFileSync(join(logDir, 'audit.log'), 'utf8').split('\n').find(line => words.every(word => line.includes(word)))
    await until(() => find() !== undefined, `the audit log has ${words.join(' ')}`)
    return find()!
  }
  return { broker, admin, userWith, audited }
}

const errorsOf = ({ topics }: FetchResponse): number[] => topics.map(({ partitions }) => partitions[0]!.errorCode)

const { admin, userWith, audited } = await open(t, { securitySuperUsers: ['User:root'] })
await createTopic(admin, 'open')
const secretId = await createTopic(admin, 'secret')
await append(admin, 'secret', 0, batchOf(['hidden']))

t.test('a denied batch is not stored, and an allowed one in the same request is', async t => {
  await createTopic(admin, 'written')
  const client = await userWith(t, 'writer', [allowing('writer', Write, 'written')])
  const topics = ['secret', 'written'].map(name => ({ name, partitions: [{ index: 0, records: batchOf(['new']) }] }))
  const response = await client.call(apis.produce, 9, { acks: -1, timeoutMs: 30_000, topics })
  t.same(response.topics.map(({ name, partitions }) => [name, partitions[0]!.errorCode]), [
    ['secret', denied],
    ['written', NONE]
  ])
  t.match(response.topics[0]!.partitions[0]!.errorMessage, /Write on this Topic/)
  await audited('User:writer', 'produce', 'Write', 'Topic:secret')

  client.send(apis.produce, 9, { acks: 0, timeoutMs: 30_000, topics })
  await client.closed
  await until(async () => (await readAll(admin, 'written')).length === 2, 'the batch with acks=0 is stored too')
  t.same((await readAll(admin, 'secret')).map(({ value }) => value), ['hidden'])
})

t.test('with acks=0, a client whose only batch is denied is disconnected without a response', async t => {
  const client = await userWith(t, 'silent', [])
  client.socket.on('data', () => t.fail('there is a response'))
  const topics = [{ name: 'secret', partitions: [{ index: 0, records: batchOf(['new']) }] }]
  client.send(apis.produce, 9, { acks: 0, timeoutMs: 30_000, topics })
  await client.closed
})

t.test('a fetch session never holds a denied partition', async t => {
  const client = await userWith(t, 'reader', [allowing('reader', Read, 'open')])
  const mixed = await fetchFrom(client, [{ topic: 'open' }, { topic: 'secret' }], { sessionEpoch: 0 })
  t.same([mixed.sessionId, errorsOf(mixed)], [0, [NONE, denied]])

  for (const added of [[{ topic: 'secret' }], [{ topic: 'open' }, { topic: 'secret' }]]) {
    const { sessionId } = await fetchFrom(client, [{ topic: 'open' }], { sessionEpoch: 0 })
    t.ok(sessionId > 0)
    const response = await fetchFrom(client, added, { sessionId, sessionEpoch: 1 })
    t.same([response.sessionId, errorsOf(response)], [0, [denied]])
    for (const sessionEpoch of [1, 2]) {
      t.equal((await fetchFrom(client, [], { sessionId, sessionEpoch })).errorCode, FETCH_SESSION_ID_NOT_FOUND)
    }
  }
  const unknown = await fetchFrom(client, [{ topicId: 'f'.repeat(32) }], { version: 13, sessionEpoch: 0 })
  t.same([unknown.sessionId, errorsOf(unknown)], [0, [ErrorCode.UNKNOWN_TOPIC_ID]], 'nor an id that may become one')
})

t.test('a revocation ends the session and the waiting fetch of an open connection', async t => {
  const acl = allowing('revoked', Read, 'secret')
  const client = await userWith(t, 'revoked', [acl])
  const from = [{ topicId: secretId, offset: 1 }]
  const { sessionId } = await fetchFrom(client, from, { version: 13, sessionEpoch: 0 })
  const waiting = fetchFrom(client, [], { version: 13, sessionId, sessionEpoch: 1, ...forever })
  await offsetAt(admin, 'secret', -1)
  await deleteAcls(admin, [acl])
  await append(admin, 'secret', 0, batchOf(['later']))
  t.same((await waiting).topics, [])
  const next = await fetchFrom(client, [], { version: 13, sessionId, sessionEpoch: 2 })
  t.equal(next.errorCode, FETCH_SESSION_ID_NOT_FOUND)
  t.same(errorsOf(await fetchFrom(client, from, { version: 13, sessionEpoch: 0 })), [denied])
})

t.test('a long poll that a revocation ends has the error for the revoked topic alone', async t => {
  await createTopic(admin, 'polled')
  const revoked = [allowing('poller', Read, 'polled'), allowing('poller', Write, 'polled')]
  const kept = [allowing('poller', Read, 'open'), allowing('poller', Write, 'shop', ResourceType.TransactionalId)]
  const client = await userWith(t, 'poller', [...revoked, ...kept])
  const fetched = fetchFrom(client, [{ topic: 'open' }, { topic: 'polled' }], forever)
  const topics = [{ name: 'polled', partitions: [{ index: 0 }] }]
  const checked = client.call(apis.halfCheck, 0, { groupId: 'shop', ...forever, topics })
  await offsetAt(admin, 'polled', -1)
  await deleteAcls(admin, revoked)
  t.same(errorsOf(await fetched), [NONE, denied])
  t.equal((await checked).topics[0]!.partitions[0]!.errorCode, denied)
})

t.test('a change of other rights ends no fetch session and no long poll', async t => {
  await createTopic(admin, 'calm')
  await jobLeader([admin])
  const unused = allowing('calm', Read, 'open')
  const ofGroup = allowing('calm', Write, 'calm', ResourceType.TransactionalId)
  const acls = [unused, ofGroup, allowing('calm', Operation.All, 'calm'), allowing('calm', Read, ':tube:calm')]
  const client = await userWith(t, 'calm', acls)
  await until(async () => errorsOf(await fetchFrom(client, [{ topic: 'calm' }]))[0] === NONE)
  const { sessionId } = await fetchFrom(client, [{ topic: 'calm' }], { sessionEpoch: 0 })
  const fetched = fetchFrom(client, [], { sessionId, sessionEpoch: 1, ...forever })
  const topics = [{ name: 'calm', partitions: [{ index: 0 }] }]
  const checked = client.call(apis.halfCheck, 0, { groupId: 'calm', ...forever, topics })
  const reserved = client.call(apis.jobReserve, 0, { tubes: ['calm'], token: 1, ...forever })
  await until(async () => (await admin.call(apis.jobTubes, 0, { tube: 'calm' })).tubes[0]?.waiting === 1)
  await deleteAcls(admin, [unused])
  await deleteAcls(admin, [ofGroup])
  await append(admin, 'calm', 0, batchOf(['news']))
  await putSecret(admin, 'calm')
  t.same([errorsOf(await fetched), (await reserved).jobs.length], [[NONE], 1])
  t.equal((await checked).topics[0]!.partitions[0]!.errorCode, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  t.equal((await fetchFrom(client, [], { sessionId, sessionEpoch: 2 })).errorCode, NONE)
})

t.test('a delayed message is delivered after its producer has lost the right', async t => {
  await createTopic(admin, 'promised')
  const acl = allowing('promiser', Write, 'promised')
  const client = await userWith(t, 'promiser', [acl])
  const records = batchOf([], { records: [{ value: 'kept', headers: [{ key: 'ringmq-delay-ms', value: '3600000' }] }] })
  const partitions = [{ index: 0, records }]
  const stored = await client.call(apis.delayedProduce, 0, {
    timeoutMs: 30_000,
    topics: [{ name: 'promised', partitions }]
  })
  await deleteAcls(admin, [acl])
  const messages = [{ offset: stored.topics[0]!.partitions[0]!.baseOffset, dueMs: 1 }]
  t.same(await messagesOf(admin, 'promised'), [])
  await admin.call(apis.delayedReschedule, 0, { topics: [{ name: 'promised', partitions: [{ index: 0, messages }] }] })
  await until(async () => (await messagesOf(admin, 'promised')).length === 1)
})

t.test('internal topics stay closed, but anybody may look up the leader of the job queue', async t => {
  const client = await userWith(t, 'worker', [])
  const job = { tube: 'any', priority: 1, ttrMs: 1000, body: new Uint8Array(1) }
  await until(async () => (await admin.call(apis.jobPut, 0, { jobs: [job] })).errorCode === NONE)
  const named = await client.call(apis.metadata, 12, { topics: [{ name: '__jobs' }, { name: '__consumer_offsets' }] })
  t.same(named.topics.map(({ errorCode, partitions }) => [errorCode, partitions.length]), [[NONE, 1], [denied, 0]])
  t.same((await client.call(apis.metadata, 12, { topics: null })).topics, [])
  t.equal((await append(admin, '__jobs', 0, batchOf(['forged']))).errorCode, denied)
})

t.test('a denied request creates no topic', async t => {
  const client = await userWith(t, 'looker', [allowing('looker', Describe, 'wished')])
  t.equal((await client.call(apis.metadata, 12, { topics: [{ name: 'wished' }] })).topics[0]!.errorCode, denied)
  await client.call(apis.findCoordinator, 4, { keyType: 1, coordinatorKeys: ['any'] })
  const names = (await admin.call(apis.metadata, 12, { topics: null })).topics.map(({ name }) => name)
  t.same(names.filter(name => name === 'wished' || name === '__transactions'), [])
})

t.test('random requests reveal nothing of a hidden topic, and do not disturb other clients', async t => {
  const types = [ResourceType.Topic, ResourceType.Group, ResourceType.TransactionalId]
  const client = await userWith(t, 'curious', types.map(type => allowing('curious', Operation.All, 'orders', type)))
  await createTopic(admin, 'orders')
  // These fields keep a request from waiting, from going unanswered and from creating thousands of partitions.
  const harmless = { maxWaitMs: 0, sessionTimeoutMs: -1, acks: -1, validateOnly: true }
  const revealing: string[] = []
  for (const { api, version, side, fields } of everyMessage()) {
    if (side === 'response' || !(api.name in rules)) continue
    for (const request of fc.sample(anyMessage(fields, version), 6)) {
      const response = JSON.stringify(await client.call(api, version, { ...request, ...harmless }))
      if (response.includes('"secret"') || response.includes(secretId)) revealing.push(`${api.name} ${version}`)
    }
  }
  t.same(revealing, [])
  t.equal((await offsetAt(admin, 'secret', -2)).errorCode, NONE)
})

t.test('a request with too many denied elements closes its connection, and one at the limit does not', async t => {
  const client = await userWith(t, 'flooder', [allowing('flooder', Describe, 'group', ResourceType.Group)])
  const indexes = (length: number): number[] => Array.from({ length }, (_, index) => index)
  const names = (count: number) => indexes(count).map(index => ({ name: `t${index}` }))
  const { topics } = await client.call(apis.metadata, 12, { topics: names(deniedElementsMax) })
  t.equal(topics.filter(({ errorCode }) => errorCode === denied).length, deniedElementsMax)
  const secret = { name: 'secret', partitionIndexes: indexes(deniedElementsMax) }
  const floods: Record<string, (client: RawClient) => Promise<unknown>> = {
    names: async client => await client.call(apis.metadata, 12, { topics: names(deniedElementsMax + 1) }),
    partitions: async client => await client.call(apis.offsetFetch, 7, { groupId: 'group', topics: [secret] }),
    'a whole request': async client => await client.call(apis.listPartitionReassignments, 0, { topics: [secret] })
  }
  for (const [name, flood] of Object.entries(floods)) {
    await t.rejects(flood(await userWith(t, 'flooder', [])), /closed/, name)
  }
})

t.test('a request waits until the large denial before it has been sent', async t => {
  await createTopic(admin, 'queued')
  const client = await userWith(t, 'queuer', [allowing('queuer', Read, 'queued'), allowing('queuer', Write, 'queued')])
  const waiting = fetchFrom(client, [{ topic: 'queued' }], forever)
  const topics = Array.from({ length: 1000 }, (_, index) => ({ name: `queue-${index}` }))
  const denial = client.call(apis.metadata, 12, { topics })
  const second = append(client, 'queued', 0, batchOf(['second']))
  await audited('User:queuer', 'Topic:queue-0')
  await append(admin, 'queued', 0, batchOf(['first']))
  await Promise.all([waiting, denial])
  t.equal((await second).baseOffset, 1)
})

t.test('a request that repeats a change gets one line in the audit log', async t => {
  await createTopic(admin, 'trimmed')
  const client = await userWith(t, 'trimmer', [allowing('trimmer', Operation.Delete, 'trimmed')])
  const topics = [0, 1, 2].map(offset => ({ name: 'trimmed', partitions: [{ index: 0, offset }] }))
  await client.call(apis.deleteRecords, 2, { topics, timeoutMs: 30_000 })
  t.match(await audited('User:trimmer', 'deleteRecords'), '0 below 0; 0 below 1; 0 below 2')
})

t.test('the audit log reports the deletion of a schedule only if there was one', async t => {
  await createTopic(admin, 'ticks')
  const client = await userWith(t, 'planner', [allowing('planner', Write, 'ticks')])
  const timing = timingOf({ every: '3650d' }, 'messages')
  const schedule = { topic: 'ticks', name: 'real', timing, value: new Uint8Array(1) }
  // The new partition rejects requests until its leader is established.
  await until(async () => (await client.call(apis.scheduleSet, 0, schedule)).errorCode === NONE)
  for (const name of ['real', 'absent']) await client.call(apis.scheduleDelete, 0, { topic: 'ticks', name })
  t.notMatch(await audited('User:planner', 'delete the schedule real'), /[A-Z]+_[A-Z]+/)
  t.match(await audited('User:planner', 'delete the schedule absent'), 'RESOURCE_NOT_FOUND')
})

t.test("another team's schedule is no obstacle and stays hidden, and a flow needs rights on all its tubes", async t => {
  const client = await userWith(t, 'team', [allowing('team', Operation.All, ':tube:ours')])
  const schedule = {
    name: 'cleanup',
    tube: 'ours',
    timing: timingOf({ every: '3650d' }, 'jobs'),
    value: new Uint8Array(1),
    ttrMs: 1
  }
  await until(async () => (await admin.call(apis.scheduleSet, 0, { ...schedule, tube: 'theirs' })).errorCode === NONE)
  t.has(await client.call(apis.scheduleSet, 0, schedule), { errorCode: NONE, otherTube: '' })
  const flow = {
    ...schedule,
    descendants: [{ tube: 'theirs', priority: 0, ttrMs: 1, body: schedule.value, parent: 1 }]
  }
  t.equal((await client.call(apis.scheduleSet, 1, flow)).errorCode, denied)
  t.equal((await admin.call(apis.scheduleSet, 1, flow)).errorCode, NONE)
  for (const action of ['show', 'trigger']) {
    t.match(await client.call(apis.scheduleControl, 0, { name: 'cleanup', action }), {
      errorCode: denied,
      errorMessage: /each tube/
    })
  }
  t.match(await client.call(apis.scheduleDelete, 0, { name: 'cleanup' }), {
    schedules: [{ tube: 'ours', lastRun: -1 }]
  })
  const shown = await client.call(apis.scheduleControl, 0, { name: 'cleanup', action: 'show' })
  t.same([shown.errorCode, shown.schedules], [NONE, []], "another team's schedule is absent")
})

t.test('a super user needs no ACL', async t => {
  const client = await userWith(t, 'root', [])
  t.same(errorsOf(await fetchFrom(client, [{ topic: 'secret' }])), [NONE])
})

t.test("the audit log has the changes of a share group's settings and offsets", async () => {
  const groupId = 'audited'
  const resources = [{
    resourceType: 32,
    resourceName: groupId,
    configs: [{ name: 'ringmq.share.order', value: 'key' }]
  }]
  const topics = [{ name: 'open', partitions: [{ index: 0, startOffset: 7 }] }]
  await admin.call(apis.alterConfigs, 2, { resources, validateOnly: false })
  await admin.call(apis.alterShareGroupOffsets, 0, { groupId, topics })
  await admin.call(apis.deleteShareGroupOffsets, 0, { groupId, topics })
  await audited('alterConfigs', 'Group:audited', 'ringmq.share.order=key')
  await audited('alterShareGroupOffsets', 'Group:audited', 'set offsets in open: 0 to 7')
  await audited('deleteShareGroupOffsets', 'Group:audited', 'delete offsets in open')
})

t.test('the audit log names the operation of each change', async () => {
  const name = 'altered'
  await createTopic(admin, name)
  const resource = { resourceType: 2, resourceName: name }
  const alter = async (configOperation: number, names: string[], value: string, target = resource) =>
    await admin.call(apis.incrementalAlterConfigs, 1, {
      resources: [{ ...target, configs: names.map(name => ({ name, configOperation, value })) }],
      validateOnly: false
    })
  for (const [code, operation] of ['set', 'delete', 'append', 'subtract', 'operation 4'].entries()) {
    await alter(code, ['cleanup.policy'], 'compact')
    await audited('Topic:altered', `"${operation} cleanup.policy${operation === 'delete' ? '' : '=compact'}"`)
  }
  const all = topicSettings.map(({ name }) => name)
  await alter(1, all, '1')
  await audited('Topic:altered', ...all.map(name => `delete ${name}`))
  await alter(0, ['leader.replication.throttled.rate'], '9000000', { resourceType: 4, resourceName: '' })
  await audited('set leader.replication.throttled.rate=9000000')
  await alter(0, ['log.roll.jitter.ms'], '7', { resourceType: 4, resourceName: '' })
  await audited('set log.roll.jitter.ms=7')
  await alter(0, ['root'], 'FATAL', { resourceType: 8, resourceName: '1' })
  await audited('set root=FATAL')
  for (const configs of [[{ name: 'retention.ms', value: '5000' }], []]) {
    await admin.call(apis.alterConfigs, 2, { resources: [{ ...resource, configs }], validateOnly: false })
  }
  await audited('Topic:altered', 'replace all settings with retention.ms=5000')
  await audited('Topic:altered', 'delete all settings')

  await admin.call(apis.offsetDelete, 0, { groupId: name, topics: [{ name, partitions: [{ index: 0 }] }] })
  await audited('Group:altered', 'delete offsets in altered: 0')
  const topics = [{ name, partitionIndexes: [0] }]
  const markers = [{ producerId: 5, producerEpoch: 0, committed: true, topics, coordinatorEpoch: 0 }]
  await admin.call(apis.writeTxnMarkers, 1, { markers })
  await audited('Topic:altered', 'commit the transaction of producer 5')
})

t.test('the audit log has each change with its outcome, even if the client does not wait for it', async t => {
  const client = await userWith(t, 'operator', [
    allowing('operator', Create, '*'),
    allowing('operator', AlterConfigs, 'open'),
    allowing('operator', AlterConfigs, clusterResource, ResourceType.Cluster)
  ])
  await client.call(apis.alterConfigs, 2, {
    resources: [
      { resourceType: 2, resourceName: 'open', configs: [{ name: 'retention.ms', value: '7777777' }] },
      { resourceType: 4, resourceName: '', configs: [{ name: 'ssl.key.password', value: 'hunter2' }] }
    ],
    validateOnly: false
  })
  await audited('User:operator', 'alterConfigs', 'Topic:open', 'retention.ms=7777777')
  t.notMatch(await audited('User:operator', 'ssl.key.password', 'INVALID_REQUEST'), 'hunter2')

  const topics = ['unseen', 'open'].map(name => ({ name, numPartitions: 1, replicationFactor: 1 }))
  client.send(apis.createTopics, 7, { topics })
  // The broker closes the connection at this malformed frame, before the controller has replied.
  client.socket.write(Buffer.from([0, 0, 0, 1, 0]))
  await client.closed
  await audited('User:operator', 'createTopics', 'Topic:open', 'TOPIC_ALREADY_EXISTS')
  t.notMatch(await audited('User:operator', 'createTopics', 'Topic:unseen'), /[A-Z]+_[A-Z]+/)
})

t.test('migrate serves and records what it would deny, except changes to users, ACLs and quotas', async t => {
  const { broker, admin, audited } = await open(t, { securityMode: 'migrate' })
  await createTopic(admin, 'orders')
  const client = await openClient(t, broker)
  t.equal((await append(client, 'orders', 0, batchOf(['one']))).errorCode, NONE)
  await audited('User:ANONYMOUS', 'Write', 'Topic:orders')
  await createTopic(client, 'more')
  await audited('User:ANONYMOUS', 'Create', 'Topic:more')
  t.equal((await client.call(apis.metadata, 12, { topics: null })).topics.length, 2)

  const refusal = /CLUSTER_AUTHORIZATION_FAILED/
  await t.rejects(createUsers(client, ['planted']), refusal)
  await t.rejects(createAcls(client, [allowing('ANONYMOUS', Operation.All, '*')]), refusal)
  await t.rejects(deleteAcls(client, [allowing('ANONYMOUS', Operation.All, '*')]), refusal)
  const entries = [{ entity: [{ entityType: 'user', entityName: null }], ops: [] }]
  const quotas = await client.call(apis.alterClientQuotas, 1, { entries, validateOnly: false })
  t.equal(quotas.entries[0]!.errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
})
