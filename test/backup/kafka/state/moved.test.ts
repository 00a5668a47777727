/** What Kafka's state becomes, and what the user is told about it. */
import t, { type Test } from 'tap'
import { GroupTable } from '../../../../src/actors/coordinator/groups/group-table.ts'
import { type MovedState, movedState } from '../../../../src/backup/kafka/state/moved-state.ts'
import type { KafkaState } from '../../../../src/backup/kafka/state/state.ts'
import { snapshotsOf } from '../../../../src/backup/import/snapshots.ts'
import { metadataEntries, replicaState } from '../../../../src/backup/salvage/stored-states.ts'
import { Operation, PatternType, ResourceType } from '../../../../src/protocol/domain/acl.ts'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import { LogEntries } from '../../../../src/replication/replica/log-entries.ts'
import { Authorizer } from '../../../../src/security/authorizer.ts'
import { allow, deny, group, settings, stateWith, topic } from './kit.ts'

const unlimited = '9223372036854775807'
const move = (fields: Partial<KafkaState>): MovedState => movedState(stateWith(fields))
const brokersWith = (...all: Array<Record<string, string>>) => ({
  brokerSettings: all.map(one => settings('broker', one))
})
const mayRead = ({ acls }: MovedState, principal: string, host = '10.0.0.1', name = 'orders'): boolean =>
  new Authorizer(acls).allows({ principal, host }, Operation.Read, ResourceType.Topic, name)

function warns (t: Test, { warnings }: MovedState, ...expected: RegExp[]): void {
  t.match(warnings, expected)
  t.equal(warnings.length, expected.length)
}

t.test('a topic stores all values but the fixed defaults, and the rejected ones are listed', async t => {
  const all = {
    ...settings('default', { 'retention.ms': '604800000', 'segment.ms': '604800000', 'message.format.version': '3.0' }),
    ...settings('broker', { 'min.insync.replicas': '2', 'unclean.leader.election.enable': 'true' }),
    ...settings('own', { 'vendor.secret': null, 'leader.replication.throttled.replicas': '0:1' })
  }
  const moved = move({ topics: [topic('a', all), topic('b', all)] })
  t.strictSame(moved.topics[0]!.config, { 'retention.ms': '604800000', 'min.insync.replicas': '2' })
  warns(t, moved, /unclean.* is true.*: a, b$/, /withholds vendor.secret/, /throttled.replicas names Kafka's brokers/)
})

t.test('a default that RingMQ replaces with another value is listed once for all topics', async t => {
  const all = settings('default', { 'message.downconversion.enable': 'true' })
  warns(t, move({ topics: [topic('a', all), topic('b', all)] }), /do not move: message.downconversion.enable=true$/)
})

t.test('a topic of Kafka 3 accepts the same timestamps as before', async t => {
  const [both, before, after] = [
    'message.timestamp.difference.max.ms',
    'message.timestamp.before.max.ms',
    'message.timestamp.after.max.ms'
  ] as const
  const configOf = (values: Record<string, string>) =>
    move({ topics: [topic('a', settings('own', values))] }).topics[0]!.config
  t.strictSame(configOf({ [both]: unlimited }), { [after]: unlimited })
  t.strictSame(configOf({ [both]: '5', [before]: unlimited, [after]: '7' }), { [before]: '5', [after]: '7' })
})

t.test("the brokers' settings are printed, with their differences", async t => {
  warns(t, move(brokersWith({ 'offsets.retention.minutes': '10080', 'num.io.threads': '4' })))
  warns(
    t,
    move(brokersWith({ 'num.partitions': '6', 'log.retention.hours': '1' }, { 'offsets.retention.minutes': '86400' })),
    /: num.partitions=6, log.retention.hours=1$/,
    /brokers differ.*: log.retention.hours$/
  )
})

t.test('a default moves only if the brokers agree on its value, in whichever unit', async t => {
  const { defaults } = move(brokersWith(
    { 'log.retention.hours': '1', 'message.max.bytes': '5', 'log.roll.hours': '168' },
    { 'log.retention.minutes': '60', 'log.retention.hours': '9', 'message.max.bytes': '6', 'log.roll.hours': '168' }
  ))
  t.strictSame(defaults, { 'log.retention.ms': '3600000' })
  t.strictSame(move(brokersWith({ 'log.retention.hours': '-1' })).defaults, { 'log.retention.ms': '-1' })
})

t.test('topics keep their ids and replica counts, except that two become three', async t => {
  const orders = topic('orders', {}, [1, 2, 3, 5])
  const moved = move({ topics: [orders], brokers: [{ nodeId: 0, rack: 'east' }] })
  const stored = metadataEntries(snapshotsOf(moved, 1).metadata.state).machine.state.topicByName('orders')!
  t.strictSame([stored.id, stored.partitions.map(({ replicas }) => replicas.length)], [orders.topicId, [1, 3, 3, 5]])
  warns(t, moved, /two replicas get three.*: orders$/, /reassigning/, /racks do not move/)
})

t.test('reserved names are refused unless excluded', async t => {
  for (const name of ['__jobs', '__transactions']) {
    t.throws(() => move({ topics: [topic(name)] }), { problem: 'rejected', message: `--exclude ${name}` })
    t.match(move({ topics: [topic('_schemas')], excludedTopics: [topic(name)] }).topics, { length: 1 })
  }
})

t.test('offsets keep their metadata, have no epoch, and date from the import', async t => {
  const groups = [
    group('old', [4]),
    group('new', [4], 'consumer'),
    group('app', [4], 'streams'),
    group('work', [4, -1], 'share')
  ]
  const moved = move({ groups: [...groups, group('none', [-1])], transactions: [{ id: 'pay\n', isOpen: false }] })
  const { partitions } = snapshotsOf(moved, 1234)
  const types = []
  for (const { id } of moved.groups) {
    const table = new GroupTable()
    replicaState(new LogEntries(table), await partitions[groupPartition(id, partitions.length)]!.state())
    const { type, at, offsets, changed } = table.groups.get(id)!
    t.strictSame([at, offsets.save()], [1234, [[topic('orders').topicId, 1234, [0, 4, -1], [[0, 'note']]]]])
    types.push([type, changed?.protocolType].join())
  }
  t.strictSame(types, ['classic,consumer', 'consumer,', 'classic,consumer', 'share,'])
  warns(
    t,
    moved,
    /classic: app$/,
    /again: work$/,
    /no start offset.* work.*: orders-1$/,
    /ids do not move.*: pay\\u\{a\}$/
  )
})

t.test('an offset beyond the end is listed', async t => {
  const state = stateWith({ groups: [group('done', [5]), group('ahead', [6])] })
  warns(
    t,
    movedState(state, [{ topic: 'orders', partition: 0, end: 5, highWatermark: 5, logEnd: 5 }]),
    /beyond the end.*: ahead$/
  )
})

t.test('groups keep their own settings, and what their type has inherited', async t => {
  const inherited = settings('default', {
    'share.delivery.count.limit': '7',
    'share.session.timeout.ms': '45000',
    'share.new': '1'
  })
  const own = { 'share.isolation.level': 'read_committed' }
  const moved = move({
    groups: [group('work', [], 'share'), group('new', [], 'consumer')],
    groupSettings: new Map([
      ['work', { ...inherited, ...settings('own', { 'share.auto.offset.reset': 'by_duration:PT1H' }) }],
      ['new', inherited],
      ['later', settings('own', { ...own, 'share.heartbeat.interval.ms': '50000' })]
    ])
  })
  t.strictSame([...moved.groupSettings], [['work', { 'share.delivery.count.limit': '7' }], ['later', own]])
  warns(t, moved, /share groups/, /by_duration:PT1H.*: work$/, /must be greater.*: later$/)
})

t.test('security is on if Kafka has an authorizer or logins', async t => {
  const outside = (protocol: string, more = {}) =>
    brokersWith({
      listeners: 'IN://:1, out://:2',
      'listener.security.protocol.map': `IN:PLAINTEXT,OUT:${protocol},X:SASL_SSL`,
      ...more
    })
  const mutual = outside('SSL', { 'listener.name.out.ssl.client.auth': 'required' })
  const cases = [{}, outside('SSL'), { hasAuthorizer: true }, { hasLoggedIn: true }, outside('SASL_SSL'), mutual]
  t.strictSame(cases.map(one => move(one).securityMode), ['off', 'off', 'on', 'on', 'on', 'on'])
  warns(t, move({ hasLoggedIn: true }), /every user but admin needs ACLs/)
})

t.test('logins that do not move are listed', async t => {
  const logins = brokersWith({
    'sasl.enabled.mechanisms': 'GSSAPI,PLAIN,OAUTHBEARER',
    'ssl.principal.mapping.rules': 'RULE:a/b/'
  })
  warns(
    t,
    move({ ...logins, hasAuthorizer: true, users: ['admin', 'ann', 'bob', 'a=b'], quotas: undefined }),
    /no request.*: quotas$/,
    /SCRAM.*: ann, bob$/,
    /new names.*: a=b$/,
    /super\.users/,
    /allow\.everyone/,
    /admin has its own password/,
    /Kerberos/,
    /PLAIN/,
    /token_name/,
    /principal_mapping_rules.*RULE:a\/b\/$/
  )
})

t.test('ordinary ACLs move unchanged', async t => {
  const acls = [
    allow('User:*', { operation: Operation.All, patternType: PatternType.Prefixed }),
    allow('User:ann', { host: '0:0:0:0:0:0:0:1', resourceName: '*' }),
    deny('User:CN=bob,O=shop', { host: '10.0.0.1' }),
    deny('Group:unused')
  ]
  t.strictSame(move({ acls }).acls, acls)
  warns(t, move({ acls }))
})

t.test('an ACL that allowed nothing in Kafka allows nothing in RingMQ', async t => {
  const hosts = ['::1', '0:0:0:0:0:ffff:a00:1', 'fe80:0:0:0:0:0:0:1%eth0', 'FE80:0:0:0:0:0:0:1']
  const odd = [...hosts.map(host => ({ host })), { resourceName: ':tube:mail' }, { operation: 35 }]
  const moved = move({ acls: odd.map(fields => allow('User:ann', fields)) })
  t.strictSame(moved.acls, [])
  warns(t, moved, /more than in Kafka.*::1.*:tube:mail$/, /operation is unknown/)
})

t.test('no user escapes a denial', async t => {
  const plugins = brokersWith({ 'authorizer.class.name': 'com.example.Ldap', 'sasl.enabled.mechanisms': 'OAUTHBEARER' })
  const except = (...denied: Parameters<typeof deny>) =>
    move({ ...plugins, hasAuthorizer: true, acls: [allow('User:*'), deny(...denied)] })
  t.ok(mayRead(except('User:ann'), 'User:bob'))
  t.notOk(mayRead(except('User:ann'), 'User:oauth:ann'))
  t.notOk(mayRead(except('User:1.2.840.113549.1.9.1=#1603614062,CN=ann'), 'User:emailAddress=a@b,CN=ann'))
  t.notOk(mayRead(except('User:ann', { host: '0:0:0:0:0:0:0:1' }), 'User:ann', '::1'))
  t.notOk(mayRead(except('User:ann', { host: '10.0.0.0/8' }), 'User:ann'))
  t.notOk(mayRead(except('Group:interns'), 'User:ann'))
  t.match(except('Group:interns').warnings.join(), /com.example.Ldap.*deny all.*Group:interns/)
  t.throws(() => except(`User:${'x'.repeat(1024)}`), { problem: 'rejected', message: /cannot move/ })
})

t.test('quotas move unless RingMQ cannot apply them', async t => {
  const [entity, values] = [{ user: 'ann', 'client-id': null }, { connection_creation_rate: 9 }]
  const moved = move({
    quotas: [
      { entity, values: { producer_byte_rate: 0, request_percentage: 50 } },
      ...['0:0:0:0:0:0:0:1', null, 'localhost'].map(ip => ({ entity: { ip }, values }))
    ]
  })
  t.strictSame(moved.quotas, [
    { entity, values: { request_percentage: 50 } },
    ...['::1', null].map(ip => ({ entity: { ip }, values }))
  ])
  warns(t, moved, /producer_byte_rate.*user=ann/, /localhost/)
})

t.test('a state that RingMQ cannot hold is refused', async t => {
  const refuses = (fields: Partial<MovedState>, message: RegExp) =>
    t.throws(() => snapshotsOf({ ...move({}), ...fields }, 1), { problem: 'rejected', message })
  refuses({ acls: Array(50_001).fill(allow('User:ann')) }, /50001 ACLs/)
  refuses({ topics: [{ ...topic('wide'), config: {}, replicaCounts: Array(50_000).fill(1) }] }, /50016 partitions/)
  const [large, metadata] = [group('large', Array(5000).fill(1)), 'x'.repeat(4000)]
  refuses({ groups: [{ ...large, offsets: large.offsets.map(one => ({ ...one, metadata })) }] }, /bytes of groups/)
})

t.test('replicas that a reassignment may have added get a warning', async t => {
  const topics = [topic('all', {}, [6, 6]), topic('calm', {}, [3, 3]), topic('one', {}, [1, 3])]
  t.match(movedState(stateWith({ topics })).warnings, [/reassigning.*: all, one$/])
})
