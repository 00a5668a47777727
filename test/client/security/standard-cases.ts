/** The cases that use only Kafka's APIs, and so must pass with a secured RingMQ and a secured Kafka alike. */
import type { Test } from 'tap'
import type { Acl, Admin, Credential } from '../../../src/index.ts'
import { securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { denial, passwordOf, type Stage, watchConnections } from './stage.ts'

/** The session lifetime that the broker must be started with. */
export const sessionMs = 2000

export function loginCases (t: Test, stage: Stage): void {
  const { tls, sasl } = stage.folder.login()

  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN'] as const) {
    t.test(`${mechanism} logs in, and a wrong password is not retried`, async t => {
      await t.resolves(stage.connect(t, { tls, sasl: { ...sasl, mechanism } }).admin().listTopics())
      for (const [username, password] of [['admin', 'not-the-password'], ['nobody', sasl.password]] as const) {
        const closed = watchConnections(t, 'close')
        const client = stage.connect(t, { tls, sasl: { mechanism, username, password } })
        const error = await client.producer().send({ topic: 'any', value: '' }).catch(error => error)
        t.match(error, {
          code: 'SASL_AUTHENTICATION_FAILED',
          canRetry: false,
          message: `the login of user "${username}" with ${mechanism} failed`
        })
        t.notMatch(error.stack, password)
        t.equal(closed.length, 1)
      }
    })
  }

  t.test('a certificate that cannot be trusted, and a missing option, are named', async t => {
    const failure = async (options: object): Promise<unknown> =>
      await stage.connect(t, options).admin().listTopics().catch(error => error)
    const foreign = await securityFolder(t)
    for (const untrusted of [true, { ca: foreign.ca }]) {
      t.match(await failure({ tls: untrusted, sasl }), {
        code: 'TLS_FAILED',
        canRetry: false,
        message: /certificate is not accepted \(.+\); set tls\.ca/
      })
    }
    t.match(await failure({ tls: { ...tls, servername: 'other.example' }, sasl }), {
      code: 'TLS_FAILED',
      message: /other\.example.*connect by a name that the certificate lists/
    })
    t.match(await failure({ sasl }), { code: 'TLS_REQUIRED', canRetry: false })
    t.match(await stage.firstFailure(t, { tls }), { message: /requires a login \(option sasl\)/ })
  })

  t.test('connections log in again before their sessions end, and keep the order of messages', async t => {
    await stage.addTopic('renewed')
    let logins = 0
    const password = (): string => {
      logins++
      return sasl.password
    }
    const producer = stage.connect(t, { tls, sasl: { ...sasl, password } }).producer()
    const sent: Array<Promise<{ offset: number }>> = []
    const send = (): number => sent.push(producer.send({ topic: 'renewed', value: String(sent.length) }))
    send()
    await sent[0]
    const [opened, loginsBefore] = [watchConnections(t, 'open'), logins]
    await until(() => send() > 0 && logins >= loginsBefore + 2)
    t.same((await Promise.all(sent)).map(({ offset }) => offset), [...sent.keys()])
    t.same(opened, [], 'on the same connections')
  })
}

/** @param issue  returns a token of a principal without rights, which expires at this second since 1970 */
export function tokenCases (t: Test, stage: Stage, issue: (exp: number) => Promise<string>): void {
  const connect = (t: Test, token: Credential): Admin =>
    stage.connect(t, { tls: stage.folder.login().tls, sasl: { mechanism: 'OAUTHBEARER', token } }).admin()
  const inSeconds = (seconds: number): number => Math.floor(Date.now() / 1000) + seconds

  t.test('a token is renewed on the open connection, also after a failure of its issuer', async t => {
    let calls = 0
    const admin = connect(t, async () => {
      if (++calls === 1) throw new Error('the issuer is down')
      return await issue(inSeconds(600))
    })
    t.same(await admin.listTopics(), [])
    const opened = watchConnections(t, 'open')
    await until(async () => (await admin.listTopics()).length === 0 && calls >= 3)
    t.same(opened, [])
  })

  t.test('an expired or forged token is named, but not shown', async t => {
    const expired = await issue(inSeconds(-600))
    for (const [token, message] of [[expired, /the token expired at 20/], ['a.b.c', /issuer, audience/]] as const) {
      const error = await connect(t, token).listTopics().catch(error => error)
      t.match(error, { code: 'SASL_AUTHENTICATION_FAILED', canRetry: false, message })
      t.notMatch(error.stack, token)
    }
  })
}

export function adminCases (t: Test, stage: Stage): void {
  const { admin } = stage

  t.test('users', async t => {
    const login = await stage.addUser('anna')
    const logsIn = async (mechanism: 'SCRAM-SHA-256' | 'SCRAM-SHA-512', password: string): Promise<boolean> => {
      await using client = stage.connect(t, { ...login, sasl: { mechanism, username: 'anna', password } })
      return await client.admin().listTopics().then(() => true, ({ code }) => code !== 'SASL_AUTHENTICATION_FAILED')
    }
    const anna = async (): Promise<unknown[] | undefined> =>
      (await admin.listUsers()).find(({ name }) => name === 'anna')?.credentials.slice()
    t.equal(await logsIn('SCRAM-SHA-256', passwordOf('anna')), true)

    await t.rejects(admin.setUser('anna', { password: 'new' }), { code: 'INVALID_ARGUMENT', message: /disconnect/ })
    await admin.setUser('anna', { password: 'new', mechanisms: ['SCRAM-SHA-512'], iterations: 5000, disconnect: true })
    await until(async () => (await anna())!.length === 1)
    t.same(await anna(), [{ mechanism: 'SCRAM-SHA-512', iterations: 5000 }])
    t.equal(await logsIn('SCRAM-SHA-512', 'new'), true)
    t.equal(await logsIn('SCRAM-SHA-256', passwordOf('anna')), false, 'the old password is gone for all mechanisms')

    await stage.grant('anna', 'worker', { tube: ['mail'] })
    await admin.deleteUser('anna')
    await until(async () => await anna() === undefined)
    t.same(await admin.listAcls({ principal: 'User:anna' }), [])
    await t.rejects(admin.deleteUser('anna'), { code: 'RESOURCE_NOT_FOUND', message: 'there is no user "anna"' })
  })

  t.test('ACLs', async t => {
    const write: Acl = { principal: 'User:bert', operation: 'Write', resourceType: 'Topic', resourceName: 'b-1' }
    const deny: Acl = { ...write, resourceName: 'b-', patternType: 'prefixed', permission: 'deny', host: '10.0.0.1' }
    await t.rejects(admin.createAcls([write, deny]), { code: 'RESOURCE_NOT_FOUND', message: /no user "bert"/ })
    await t.rejects(admin.createAcls([{ ...deny, principal: 'Group:bert' }]), { code: 'INVALID_ARGUMENT' })
    t.same(await admin.listAcls({ principal: 'User:bert' }), [])
    await stage.addUser('bert')
    await stage.allow([write, deny, { ...write, resourceName: 'c' }])
    const whole = { ...write, patternType: 'literal', permission: 'allow', host: '*' }
    t.same(await admin.listAcls({ resourceName: 'b-1' }), [whole])
    const matching = await admin.listAcls({ principal: 'User:bert', resourceName: 'b-1', patternType: 'match' })
    t.same(matching.sort((a, b) => a.resourceName.length - b.resourceName.length), [deny, whole])
    t.same(await stage.revoke('bert', { permission: 'deny' }), [deny])
    t.equal((await stage.revoke('bert')).length, 2)
  })

  t.test('quotas', async t => {
    const entity = { user: 'cleo', clientId: null }
    const values = async (): Promise<object | undefined> =>
      (await admin.listQuotas()).find(({ entity }) => entity.user === 'cleo')?.values
    await t.rejects(admin.setQuotas(entity, { producer_byte_rate: 1 }), { code: 'RESOURCE_NOT_FOUND' })
    await stage.addUser('cleo')
    await admin.setQuotas(entity, { producer_byte_rate: 1000, consumer_byte_rate: 2000 })
    await admin.setQuotas(entity, { producer_byte_rate: null, request_percentage: 12.5 })
    await until(async () => 'request_percentage' in (await values() ?? {}))
    t.same(await admin.listQuotas(), [{ entity, values: { consumer_byte_rate: 2000, request_percentage: 12.5 } }])
    await admin.setQuotas(entity, { consumer_byte_rate: null, request_percentage: null })
    await until(async () => await values() === undefined)
    await t.rejects(admin.setQuotas(entity, { no_such_rate: 1 }), { code: 'INVALID_REQUEST' })
  })

  t.test('a user without rights learns which one each call needs', async t => {
    await stage.addTopic('guarded')
    const other = stage.connect(t, await stage.addUser('dora')).admin()
    const cluster = (right: string) => ({
      code: 'CLUSTER_AUTHORIZATION_FAILED',
      message: `the client needs ${right} on the cluster`
    })
    t.same(await other.listTopics(), [])
    await t.rejects(other.listUsers(), cluster('Describe'))
    await t.rejects(other.setUser('dora', { password: 'x' }), cluster('Alter'))
    await t.rejects(other.deleteUser('dora'), cluster('Alter'))
    await t.rejects(other.listAcls(), cluster('Describe'))
    await t.rejects(other.deleteAcls({ principal: 'User:x' }), cluster('Alter'))
    await t.rejects(other.listQuotas(), cluster('DescribeConfigs'))
    await t.rejects(other.setQuotas({ user: 'dora' }, { producer_byte_rate: 1 }), cluster('AlterConfigs'))
    await t.rejects(other.createTopic({ name: 'new' }), denial('Create', 'topic', 'new'))
    await t.rejects(other.deleteTopic('guarded'), denial('Delete', 'topic', 'guarded'))
    await t.rejects(other.addPartitions('guarded', 2), denial('Alter', 'topic', 'guarded'))
    await t.rejects(other.alterTopic('guarded', { 'retention.ms': '1d' }), denial('AlterConfigs', 'topic', 'guarded'))
    await t.rejects(other.getGroupInfo('g'), denial('Describe', 'group', 'g'))
    await t.rejects(other.deleteGroup('g'), denial('Delete', 'group', 'g'))
  })
}

export function roleCases (t: Test, stage: Stage): void {
  t.test('producer: sends and runs transactions, until its rights are revoked', async t => {
    await stage.addTopic('orders')
    const client = await stage.as(t, 'shop', 'producer', { topic: ['orders', 'missing'] })
    const producer = client.producer()
    const send = async (value: string, topic = 'orders'): Promise<unknown> => await producer.send({ topic, value })
    const transact = async (value: string): Promise<unknown> =>
      await producer.transaction(async tx => await tx.send({ topic: 'orders', value }))
    await send('1')
    await transact('2')
    await t.rejects(send('x', 'foreign'), denial('Write', 'topic', 'foreign" for its user "shop'))
    await t.rejects(send('x', 'missing'), { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: 'there is no topic missing' })
    await t.rejects(stage.read('orders', 1, client), denial('Read', 'topic', 'orders'))

    let revoked = await stage.revoke('shop', { resourceType: 'TransactionalId' })
    await t.rejects(transact('x'), denial('Write', 'transactional id', 'shop/'))
    await t.rejects(transact('x'), denial('Write', 'transactional id', 'shop/'), 'also when it needs a new epoch')
    await stage.allow(revoked)
    revoked = await stage.revoke('shop', { resourceType: 'Topic' })
    await t.rejects(send('x'), denial('Write', 'topic', 'orders'))
    await t.rejects(transact('x'), denial('Write', 'topic', 'orders'))

    await stage.allow(revoked)
    await send('3')
    await transact('4')
    t.equal((await stage.admin.getTopicInfo('orders')).partitions[0]!.end, 6, 'four messages and two markers')
    t.same(await stage.read('orders', 4), ['1', '2', '3', '4'])
  })

  t.test('producer: without DescribeConfigs it sends, and says why it assumes a size limit', async t => {
    await stage.addTopic('large', [], { 'max.message.bytes': '3000000' })
    const producer = (await stage.as(t, 'uploader', 'producer', { topic: ['large'] })).producer()
    await stage.revoke('uploader', { operation: 'DescribeConfigs' })
    await producer.send({ topic: 'large', value: 'small' })
    await t.rejects(producer.send({ topic: 'large', value: Buffer.alloc(2e6) }), {
      code: 'MESSAGE_TOO_LARGE',
      message: 'needs DescribeConfigs on topic large'
    })
  })

  for (const type of ['topic', 'group'] as const) {
    t.test(`consumer: reports a revoked right on its ${type}, stops, and later goes on where it was`, async t => {
      const [topic, group, user] = [`${type}-events`, `${type}-mails`, `${type}-mailer`]
      await stage.addTopic(topic, ['1'])
      const client = await stage.as(t, user, 'consumer', { topic: [topic], group: [group] })
      const [values, errors]: [string[], unknown[]] = [[], []]
      const options = {
        group,
        topics: [topic],
        retries: 1,
        sessionTimeout: 6000,
        onError: (e: unknown) => errors.push(e)
      }
      const run = async (): Promise<void> =>
        await client.consumer(options).run(messages => {
          values.push(...messages.map(({ value }) => String(value)))
        })
      const stopped = run().catch(error => error)
      await until(async () => (await stage.admin.getGroupInfo(group))?.offsets[0]?.offset === 1)

      const revoked = await stage.revoke(user, { resourceType: type === 'topic' ? 'Topic' : 'Group' })
      const expected = { code: `${type.toUpperCase()}_AUTHORIZATION_FAILED`, message: `on ${type} "${type}-` }
      t.match(await stopped, expected)
      t.ok(errors.length > 0)
      for (const error of errors) t.match(error, expected)

      await stage.send(topic, ['2'])
      await stage.allow(revoked)
      const running = run()
      await until(() => values.length > 1)
      await client.close()
      await running
      t.same(values, ['1', '2'])
    })
  }

  t.test('consumer and producer: a transactional consumer needs no id of its own', async t => {
    await stage.addTopic('sales', ['1', '2'])
    await stage.addTopic('invoices')
    const client = await stage.as(t, 'biller', 'consumer', { topic: ['sales'], group: ['billing'] })
    await stage.grant('biller', 'producer', { topic: ['invoices'] })
    const running = client.transactionalConsumer({ group: 'billing', topics: ['sales'] }).run((messages, tx) => {
      for (const { value } of messages) tx.send({ topic: 'invoices', value })
    })
    t.same(await Promise.race([running, stage.read('invoices', 2)]), ['1', '2'])
    await t.rejects(
      client.producer({ transactionalId: 'billing-eu/1' }).transaction(() => {}),
      denial('Write', 'transactional id', 'billing-eu/1'),
      "a group's ids do not include those of a group with a longer name"
    )
  })

  t.test('consumer: a table loads, follows, and fails when its right is revoked', async t => {
    await stage.addTopic('prices', [], { 'cleanup.policy': 'compact' })
    const client = await stage.as(t, 'pricer', 'consumer', { topic: ['prices'], group: ['unused'] })
    await stage.revoke('pricer', { resourceType: 'Group' })
    const errors: unknown[] = []
    const table = client.table({ topic: 'prices', onError: error => errors.push(error) })
    await table.ready()
    await t.rejects(table.set('lamp', '10'), denial('Write', 'topic', 'prices'))
    await stage.grant('pricer', 'producer', { topic: ['prices'] })
    await table.set('lamp', '20')
    t.equal(String(table.get('lamp')), '20')
    await stage.revoke('pricer', { operation: 'Read' })
    await until(() => errors.length > 0)
    t.match(errors, [denial('Read', 'topic', 'prices')])
    t.throws(() => table.get('lamp'), { code: 'TOPIC_AUTHORIZATION_FAILED' }, 'it serves no stale values')
  })

  t.test('monitor: sees topics and groups, but no messages', async t => {
    const client = await stage.as(t, 'watcher', 'monitor', {})
    const admin = client.admin()
    t.match(await admin.getTopicInfo('sales'), { partitions: [{ end: 2 }] })
    t.match(await admin.getGroupInfo('billing'), { offsets: [{ topic: 'sales', offset: 2 }] })
    t.same((await admin.listGroups()).map(({ id }) => id), ['billing', 'group-mails', 'topic-mails'])
    await t.rejects(stage.read('sales', 1, client), denial('Read', 'topic', 'sales'))
  })
}
