/** The APIs for ACLs, users and quotas, and how their changes reach every thread and broker. */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { metadataGroupKey } from '../../src/actors/controller/options.ts'
import {
  type Acl,
  type AclFilter,
  Operation,
  PatternType,
  Permission,
  ResourceType
} from '../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import type { Broker, BrokerOptions } from '../../src/index.ts'
import type { RequestToWrite } from '../../src/protocol/api.ts'
import { apis } from '../../src/protocol/apis.ts'
import { securityLimits } from '../../src/security/tables.ts'
import { Brokers } from '../support/brokers.ts'
import { openBroker, openClient, temporaryFolder } from '../broker/kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { until } from '../support/until.ts'
import { aclOf } from './acls.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'

const { NONE, INVALID_REQUEST, UNACCEPTABLE_CREDENTIAL, DUPLICATE_RESOURCE, RESOURCE_NOT_FOUND } = ErrorCode
const everything: AclFilter = {
  resourceType: ResourceType.Any,
  resourceName: null,
  patternType: PatternType.Any,
  principal: null,
  host: null,
  operation: Operation.Any,
  permissionType: Permission.Any
}
const listeners = ['root', 'alice'].map(name => ({
  name,
  bind: '127.0.0.1:0',
  tls: 'off' as const,
  principal: `User:${name}`
}))
const options: BrokerOptions = { securitySuperUsers: ['User:root'], listeners }
const folder = await securityFolder(t)
const dataDir = await temporaryFolder(t)
const broker = await openSecuredBroker(t, folder, {
  ...options,
  dataDir,
  threads: 2,
  threadAddresses: true,
  listeners: listeners.map(listener => ({ ...listener, thread_port: 0 }))
})

async function clientOf (t: Test, { listeners }: Broker, name: string, thread?: number): Promise<RawClient> {
  const { port, threadPorts } = listeners.find(listener => listener.name === name)!
  const client = await RawClient.connect(`127.0.0.1:${thread === undefined ? port : threadPorts![thread]}`)
  t.teardown(() => client.close())
  return client
}

const codesOf = (results: ReadonlyArray<{ errorCode: number }>): number[] => results.map(({ errorCode }) => errorCode)
const create = async (client: RawClient, creations: readonly Acl[]): Promise<number[]> =>
  codesOf((await client.call(apis.createAcls, 3, { creations })).results)
const mayDescribe = async (client: RawClient, name = 'orders'): Promise<boolean> =>
  (await client.call(apis.metadata, 12, { topics: [{ name }], allowAutoTopicCreation: false })).topics[0]!.errorCode !==
  ErrorCode.TOPIC_AUTHORIZATION_FAILED

/** Changes go through one thread, and are read on the other. */
const [writer, reader] = [await clientOf(t, broker, 'root', 1), await clientOf(t, broker, 'root', 0)]

t.test('ACLs are validated, listed by resource, enforced and deleted', async t => {
  const write = aclOf({ operation: Operation.Write })
  const invalid = [
    { resourceName: '' },
    { resourceName: 'x'.repeat(2000) },
    { resourceType: ResourceType.Cluster },
    { resourceType: 99 },
    { patternType: PatternType.Match },
    { operation: Operation.Any },
    { permissionType: 0 },
    { principal: 'alice' }
  ].map(aclOf)
  t.same(await create(writer, [aclOf(), ...invalid, write]), [NONE, ...invalid.map(() => INVALID_REQUEST), NONE])
  const { resources } = await reader.call(apis.describeAcls, 3, everything)
  t.match(resources, [{
    resourceName: 'orders',
    acls: [{ operation: Operation.Read }, { operation: Operation.Write }]
  }])
  const alice = await clientOf(t, broker, 'alice', 0)
  t.equal(await mayDescribe(alice), true)
  t.match(await reader.call(apis.describeAcls, 1, { ...everything, operation: 0 }), { errorCode: INVALID_REQUEST })
  const filters = [write, { ...everything, patternType: 0 }, everything]
  const { results } = await writer.call(apis.deleteAcls, 3, { filters })
  t.same(codesOf(results), [NONE, INVALID_REQUEST, NONE])
  t.same(results.map(({ matchingAcls }) => matchingAcls.length), [1, 0, 2])
  t.same((await reader.call(apis.describeAcls, 3, everything)).resources, [])
  t.equal(await mayDescribe(alice), false)
})

t.test('credentials are validated and described, and the salted password is stored nowhere', async t => {
  const saltedPassword = Buffer.from('a salted password of 32 bytes ..')
  const valid = { name: 'bob', mechanism: 1, iterations: 8192, salt: Buffer.from('the salt of bob'), saltedPassword }
  const alter = async (request: Partial<RequestToWrite<typeof apis.alterUserScramCredentials>>): Promise<number[]> =>
    codesOf(
      (await writer.call(apis.alterUserScramCredentials, 0, { deletions: [], upsertions: [], ...request })).results
    )
  const describe = async (...names: string[]) =>
    (await reader.call(apis.describeUserScramCredentials, 0, { users: names.map(name => ({ name })) })).results
  for (const wrong of [
    ...['', 'admin', 'oauth:bob', 'CN=bob'].map(name => ({ name })),
    { iterations: 4095 },
    { iterations: 16_385 },
    { salt: new Uint8Array(0) },
    { mechanism: 2 }
  ]) t.same(await alter({ upsertions: [{ ...valid, ...wrong }] }), [UNACCEPTABLE_CREDENTIAL], JSON.stringify(wrong))
  t.same(await alter({ upsertions: [{ ...valid, mechanism: 0 }] }), [ErrorCode.UNSUPPORTED_SASL_MECHANISM])
  t.same(await alter({ deletions: [valid], upsertions: [valid] }), [DUPLICATE_RESOURCE])
  t.same(await alter({ deletions: [{ ...valid, name: 'eve' }], upsertions: [valid] }), [RESOURCE_NOT_FOUND, NONE])
  t.match(await describe(), [{ user: 'bob', credentialInfos: [{ mechanism: 1, iterations: 8192 }] }])
  t.same(codesOf(await describe('bob', 'eve', 'x', 'x')), [NONE, RESOURCE_NOT_FOUND, DUPLICATE_RESOURCE])
  const logFolder = join(dataDir, 'topics', metadataGroupKey)
  // A checkpoint may rename its temporary file after the folder was listed.
  const names = (await readdir(logFolder)).filter(name => !name.endsWith('.new'))
  const stored = Buffer.concat(await Promise.all(names.map(async name => await readFile(join(logFolder, name)))))
  t.same([valid.salt, 'User:root', saltedPassword].map(bytes => stored.includes(bytes)), [true, true, false])
  t.same(await alter({ deletions: [valid] }), [NONE])
  t.same(await describe(), [])
})

t.test('quotas are validated, merged, filtered and removed', async t => {
  const alter = async (of: object, values: object, validateOnly = false): Promise<number> => {
    const entity = Object.entries(of).map(([entityType, entityName]) => ({ entityType, entityName }))
    const ops = Object.entries(values).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }))
    return (await writer.call(apis.alterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly })).entries[0]!
      .errorCode
  }
  const describe = async (strict: boolean, ...filter: Array<[string, number, string?]>) => {
    const components = filter.map(([entityType, matchType, match]) => ({ entityType, matchType, match }))
    const { errorCode, entries } = await reader.call(apis.describeClientQuotas, 1, { components, strict })
    return entries?.flatMap(({ values }) => values.map(({ value }) => value)) ?? errorCode
  }
  const rate = { producer_byte_rate: 1 }
  for (const entity of [{}, { group: 'a' }, { user: '' }, { user: 'a', ip: '::1' }, { ip: 'a name' }, { ip: '::1' }]) {
    t.equal(await alter(entity, rate), INVALID_REQUEST, JSON.stringify(entity))
  }
  for (const value of [0, -1, 1.5, NaN, Infinity]) {
    t.equal(await alter({ user: 'a' }, { producer_byte_rate: value }), INVALID_REQUEST)
  }
  t.equal(await alter({ user: 'a' }, { ...rate, constructor: 1 }), INVALID_REQUEST)
  t.equal(await alter({ 'client-id': 'c' }, { 'ringmq.connections': 1 }), INVALID_REQUEST)
  t.equal(await alter({ user: 'a' }, rate, true), NONE)
  t.same(await describe(false), [])
  await alter({ user: 'a' }, rate)
  await alter({ user: 'a' }, { request_percentage: 2.5 })
  await alter({ user: null, 'client-id': 'c' }, { consumer_byte_rate: 3 })
  await alter({ ip: '0:0:0:0:0:0:0:2' }, { connection_creation_rate: 4 })
  t.same(await describe(false, ['user', 2]), [1, 2.5, 3])
  t.same(await describe(true, ['user', 2]), [1, 2.5])
  t.same(await describe(false, ['user', 1]), [3])
  t.same(await describe(true, ['ip', 0, '0::2']), [4])
  t.equal(await describe(false, ['user', 0]), INVALID_REQUEST)
  t.equal(await describe(false, ['user', 2], ['ip', 2]), INVALID_REQUEST)
  t.equal(await describe(false, ['group', 2]), ErrorCode.UNSUPPORTED_VERSION)
  await alter({ user: 'a' }, { producer_byte_rate: null, request_percentage: null })
  t.same(await describe(false), [3, 4])
})

t.test('with security off, there are no users, and none can be planted', async t => {
  const client = await openClient(t, await openBroker(t))
  const disabled = [{ errorCode: ErrorCode.SECURITY_DISABLED }]
  const deletions = [{ name: 'a', mechanism: 1 }]
  t.match(await client.call(apis.alterUserScramCredentials, 0, { deletions, upsertions: [] }), { results: disabled })
  t.same((await client.call(apis.describeUserScramCredentials, 0, {})).results, [])
  t.same((await client.call(apis.describeClientQuotas, 0, { components: [], strict: false })).entries, [])
})

t.test('a broker that was away gets megabytes of ACLs by snapshot, and serves no revoked right meanwhile', async t => {
  const brokers = await Brokers.stopped(t, {
    runsHere: true,
    ...folder.brokerOptions(),
    ...options,
    // Without a folder, the audit log would flood stderr.
    logDir: await temporaryFolder(t),
    raftControllerSnapshotFreq: 5,
    raftCompactionOverhead: 0,
    logSegmentBytes: 1024
  })
  const connect = async (index: number, name: string) => await clientOf(t, brokers.running.get(index)!, name)
  const firstSegment = async (index: number): Promise<string> =>
    (await readdir(join(brokers.dataDir(index), 'topics', metadataGroupKey))).filter(name => name.endsWith('.log'))
      .sort()[0]!
  await Promise.all([0, 1, 2].map(async index => await brokers.start(index)))
  const root = await connect(0, 'root')
  const grant = async (acls: readonly Acl[]) =>
    await until(async () => (await create(root, acls)).every(code => code === NONE))
  await grant([aclOf()])
  const early = await connect(2, 'alice')
  await until(async () => await mayDescribe(early))
  await brokers.stop(2)
  const before = await firstSegment(2)

  await until(async () => (await root.call(apis.deleteAcls, 3, { filters: [aclOf()] })).results[0]!.errorCode === NONE)
  const count = securityLimits.requestEntries
  const many = Array.from({ length: count }, (_, i) => aclOf({ resourceName: `${'t'.repeat(240)}${i}` }))
  t.equal((await create(root, [...many, aclOf()]))[0], ErrorCode.POLICY_VIOLATION)
  await grant(many)
  let changes = 0
  await until(async () => {
    const entries = [{
      entity: [{ entityType: 'user', entityName: 'a' }],
      ops: [{ key: 'request_percentage', value: ++changes, remove: false }]
    }]
    if (changes < 50) await root.call(apis.alterClientQuotas, 1, { entries, validateOnly: false })
    return (await Promise.all([0, 1].map(firstSegment))).every(name => parseInt(name) > count)
  }, 'the log has moved on')

  await brokers.start(2)
  const isAllowed = async (name: string) => await mayDescribe(await connect(2, 'alice'), name).catch(() => false)
  t.equal(await isAllowed('orders'), false)
  await until(async () => await isAllowed(many.at(-1)!.resourceName))
  t.ok(await firstSegment(2) > before, 'it has begun anew')

  await Promise.all([0, 1].map(async index => await brokers.stop(index)))
  t.equal(await isAllowed(many[0]!.resourceName), true, 'without a controller, it keeps what it has')
  await brokers.stop(2)
  await brokers.start(2)
  await t.rejects(mayDescribe(await connect(2, 'alice')), /closed/, 'but does not trust it after a start')
  await brokers.start(0)
  await until(async () => await isAllowed(many[0]!.resourceName), 'the controller is back')
})
