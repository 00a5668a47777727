/** Every interface stores the same rule for a spelling, or refuses it. The console's turn is in system/browser. */
import t from 'tap'
import { parseLimit } from '../../src/client/admin/quotas.ts'
import { type Acl, RingMQ, RingMQError } from '../../src/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import { Operation } from '../../src/protocol/domain/acl.ts'
import { useVariables } from '../cli/environment.ts'
import { runHere } from '../cli/in-process.ts'
import { send } from '../console/http-kit.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
import { allowing, connectAs, createAcls } from './raw-users.ts'
import { checkSpellings, type Right } from './spellings.ts'

const port = await freePort()
const folder = await securityFolder(t, [`127.0.0.1:${port}`])
const { address } = await openSecuredBroker(t, folder, {
  port,
  threads: 1,
  httpConsole: 'on',
  monitorIntervalMs: 5000,
  logDir: folder.dir
})
useVariables(t, { XDG_CONFIG_HOME: folder.dir, RINGMQ_PROFILE: folder.paths.profile })
const client = new RingMQ({ brokers: address, ...folder.login() })
t.teardown(async () => await client.close())
const admin = client.admin()
await admin.setUser('alice', { password: 'a password' })

const run = async (...words: string[]) => await runHere(t, words)
const api = async (method: string, path: string, body?: object) =>
  await send(address, `/api/v1${path}`, { ca: folder.ca, auth: `admin:${folder.adminPassword}`, method, body })
await until(async () => (await api('GET', '/me')).status === 200)

const aclOf = ({ user, type, name, ...rest }: Right): Acl => ({
  principal: user,
  resourceType: type === 'Tube' ? 'Topic' : type,
  resourceName: type === 'Tube' ? `:tube:${name}` : name,
  ...rest
})

t.test('the SDK', async t => {
  const accepts = async (call: () => Promise<void>): Promise<boolean> =>
    await call().then(() => true, (error: unknown) => error instanceof RingMQError ? false : Promise.reject(error))
  await checkSpellings(t, admin, {
    grant: right => accepts(() => admin.createAcls([aclOf(right)])),
    // The SDK takes amounts only as numbers.
    limit: ({ of, name, limit, amount }) =>
      accepts(async () => await admin.setQuotas({ [of]: name }, { [limit]: parseLimit(limit, amount) })),
    limitNames: name => accepts(() => admin.setPrefixQuota(name, { jobs: 5 }))
  })
})

t.test('the command line', async t => {
  const accepts = async (...words: string[]): Promise<boolean> => (await run(...words)).code === 0
  const flags = {
    ...{ Topic: '--topic', Group: '--group', Tube: '--tube', TransactionalId: '--transactional-id' },
    ...{ user: '--user', clientId: '--client-id', ip: '--ip' },
    producer_byte_rate: '--produce-rate',
    request_percentage: '--request-percentage',
    'ringmq.connections': '--connections'
  }
  await checkSpellings(t, admin, {
    grant: ({ user, type, name, operation, permission, host }) => {
      const more = [...permission === 'deny' ? ['--deny'] : [], ...host ? ['--host', host] : []]
      return accepts('acl', 'grant', '--user', user, '--operation', operation, flags[type], name, ...more)
    },
    limit: ({ of, name, limit, amount }) => accepts('quota', 'set', flags[of], name, flags[limit], amount),
    limitNames: name => accepts('quota', 'set', '--name', name, '--max-jobs', '5')
  })
})

t.test('HTTP', async t => {
  const accepts = async (method: string, path: string, body: object): Promise<boolean> => {
    const { status, text } = await api(method, path, body)
    if (![204, 400, 404].includes(status)) throw new Error(text)
    return status === 204
  }
  await checkSpellings(t, admin, {
    grant: right => accepts('POST', '/acls', { acls: [aclOf(right)] }),
    limit: ({ of, name, limit, amount }) =>
      accepts('PATCH', '/quotas', { entity: { [of]: name }, values: { [limit]: amount } }),
    limitNames: name => accepts('PATCH', '/prefix-quotas', { name, limits: { jobs: 5 } })
  })
  t.notOk(await accepts('POST', '/acls', { acls: [] }), 'no ACL')
  t.notOk(await accepts('PATCH', '/quotas', { entity: { user: 'alice' }, values: {} }), 'no limit')
  t.notOk(await accepts('PATCH', '/quotas', { entity: { user: 'alice' }, values: { produce: null } }), 'a wrong limit')
})

t.test('the spelling that has made an ACL also finds, explains and deletes it', async t => {
  const acl = { principal: 'oauth:bo', operation: 'Read', resourceType: 'Topic', resourceName: 'shop-*' } as const
  await admin.createAcls([acl])
  t.equal((await admin.listAcls({ principal: 'oauth:bo' })).length, 1)
  const question = '/acls/explain?principal=oauth:bo&operation=Read&resourceType=Topic&resourceName=shop-a'
  t.match((await api('GET', question)).json, { principal: 'User:oauth:bo', isAllowed: true })
  t.equal((await admin.deleteAcls(acl)).length, 1)
})

t.test("what Kafka's API stores although it matches nothing is marked, and can be deleted alone", async t => {
  const raw = await connectAs('admin', address, folder)
  t.teardown(() => raw.close())
  const working = allowing('oauth:alice', Operation.Read, 'a')
  const changes = [{ principal: 'oauth:alice' }, { resourceName: 'shop-*' }, { host: '10.0.0.0/8' }]
  await createAcls(raw, [working, ...changes.map(change => ({ ...working, ...change }))])
  t.equal((await run('acl', 'list')).stdout.match(/matches nothing/g)?.length, changes.length)
  const { items } = (await api('GET', '/acls')).json
  const { ineffective, ...listed } = items.find(({ principal }: Acl) => principal === 'oauth:alice')
  t.match(ineffective, 'User:')
  const remove = async () => (await api('DELETE', `/acls?${new URLSearchParams(listed)}`)).json
  t.same((await remove()).acls, [listed])
  t.match(await remove(), { status: 400, detail: 'User:oauth:alice' }, 'a repeated deletion names the working twin')
  await run('acl', 'revoke', '--ineffective')
  t.match(await admin.deleteAcls({ operation: 'Read' }), [{ principal: 'User:oauth:alice', resourceName: 'a' }])

  const ops = [{ key: 'producer_byte_rate', value: 1e9, remove: false }]
  const entries = ['*', null].map(entityName => ({ entity: [{ entityType: 'user', entityName }], ops }))
  await raw.call(apis.alterClientQuotas, 1, { entries, validateOnly: false })
  t.match((await run('quota', 'list')).stdout, 'user * (matches nothing')
  await run('quota', 'remove', '--user', '*')
  t.match(await admin.listQuotas(), [{ entity: { user: null } }])
})

t.test("a grant of another user's transactional ids is refused before it changes anything", async t => {
  await run('acl', 'grant', '--user', 'alice', '--role', 'producer', '--topic', 'a')
  const grant = ['acl', 'grant', '--user', 'CN=b', '--role', 'consumer', '--topic', 'a', '--group', 'alice']
  t.match(await run(...grant), { code: 7, stderr: /alice\/\*, which overlap/ })
  t.same(await admin.listAcls({ principal: 'CN=b' }), [])
  t.match(await run(...grant, '--force'), { code: 0 })
})

t.test("a silence refuses a broker's id and a prefix, and says that it matches no alert", async t => {
  for (const subject of ['3', 'shop-*']) {
    await t.rejects(admin.createSilence({ subject, durationMs: 1000 }), { code: 'INVALID_ARGUMENT' }, subject)
    t.equal((await api('POST', '/alerts/silences', { subject, duration: '1h' })).status, 400, subject)
  }
  t.same((await admin.listAlerts()).silences, [])
  t.match((await run('alerts', 'silence', '--subject', 'mail', '--for', '1h')).stdout, 'matches no firing alert')
  t.match((await api('GET', '/alerts')).json.silences, [{ subject: 'mail', firing: 0 }])
})
