/**
 * A route or command often sends several requests with the caller's rights. These tests give each route exactly the
 * rights that it documents, beside a team whose resources the caller may describe but not read, and a hidden one.
 */
import t from 'tap'
import { literal, patternOf } from '../../src/cli/acl/roles.ts'
import { GroupAdmin } from '../../src/client/admin/group-admin.ts'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { retryNames } from '../../src/client/retries/retry-names.ts'
import { apis } from '../../src/protocol/apis.ts'
import { apiOf, okOf } from '../console/api/kit.ts'
import { until } from '../support/until.ts'
import { commandsOf } from './commands.ts'
import { createUsers, sharedPassword } from './raw-users.ts'
import { type Right, rightsOf } from './teams/documented-rights.ts'
import { allRoutes, prepareRequest } from './teams/route-probes.ts'
import { blue, openTeams, red, stateOfBlue } from './teams/teams.ts'

const teams = await openTeams(t)
const { broker, folder, scene, stage } = teams
const hidden = 'team-hidden'
const asAdmin = okOf(apiOf(broker.address, { ca: folder.ca, auth: `admin:${folder.adminPassword}` }))
const loginOf = (user: string) => ({ brokers: broker.address, ...folder.login(user, sharedPassword) })
const run = await commandsOf(t, broker.address, folder)

for (const name of [red, hidden]) {
  await scene.topic(name)
  const { deadLetters } = retryNames(name, name)
  await asAdmin('POST /topics', { name: deadLetters, settings: { 'ringmq.retry.of': `${name}/${name}` } })
  for (const path of [name, deadLetters]) await asAdmin(`POST /topics/${path}/messages?partition=0`, 'foreign')
  await asAdmin(`POST /topics/${name}/messages?delay=1h`, 'foreign')
  await asAdmin(`POST /tubes/${name}/jobs`, 'foreign')
  for (const kind of ['topics', 'tubes']) await asAdmin(`PUT /${kind}/${name}/schedules/foreign`, { every: '3650d' })
  await asAdmin(`PUT /groups/${name}/offsets`, { offsets: [{ topic: name, partition: 0, offset: 0 }] })
}

await asAdmin(`POST /tubes/${blue}/jobs?delay=1h`, 'own')
await asAdmin(`PUT /topics/${blue}/schedules/own`, { every: '3650d' })

const onTopic = (operation: Right['operation'], name = `${blue}*`): Right => ({
  operation,
  ...patternOf('Topic', name)
})
const onGroup = (operation: Right['operation']): Right => ({ operation, ...patternOf('Group', `${blue}*`) })
const onRed: Right[] = [
  onTopic('Describe', `${red}*`),
  onTopic('DescribeConfigs', `${red}*`),
  onTopic('Describe', `:tube:${red}`),
  { operation: 'Describe', ...literal('Group', red) }
]

const users = new Map<string, string>()
async function userWith (...rights: Right[]): Promise<string> {
  const key = JSON.stringify(rights)
  if (!users.has(key)) {
    const user = `user-${users.size}`
    users.set(key, user)
    await createUsers(scene.admin, [user])
    await stage.admin.createAcls([...rights, ...onRed].map(right => ({ principal: `User:${user}`, ...right })))
  }
  return users.get(key)!
}

t.test('each route works with its documented rights, and a denial changes nothing', async t => {
  for (const route of allRoutes()) {
    const { method, path, body } = route
    const rights = rightsOf(route)
    const isOfCluster = rights.some(({ resourceType }) => resourceType === 'Cluster')
    const problems: string[] = []
    let { request, send } = await prepareRequest(teams, route)
    const succeeds = async (more?: object): Promise<string> => {
      const { status, response } = await send(await userWith(...rights), more)
      // A single broker cannot be drained or removed, so these routes name one that does not exist, like the webhook.
      const namesNothing = isOfCluster && /\b99\b|^\/moves\/|^\/alerts\/test|^\/cluster\/rebalance ""/.test(request) &&
        (status === 404 || status === 409)
      if (status >= 300 && !namesNothing) problems.push(`fails: ${response}`)
      return response
    }
    if (typeof body === 'object' && 'dryRun' in ((body as { entries?: object }).entries ?? {})) {
      await succeeds({ dryRun: true })
    }
    let isDone = false
    for (const lacking of method === 'GET' ? [] : rights) {
      // Describe takes the right's place, so that the route gets past its lookups.
      const left = rights.flatMap(one =>
        one !== lacking ? one : one.operation === 'Describe' ? [] : { ...one, operation: 'Describe' as const }
      )
      const user = await userWith(...left)
      const before = await stateOfBlue(scene)
      const { status, response } = await send(user)
      isDone ||= status < 300
      if (status < 300) ({ request, send } = await prepareRequest(teams, route))
      else if (String(await stateOfBlue(scene)) !== String(before)) problems.push(`changes, and says ${response}`)
    }
    if (isDone && rights.length === 1) problems.push('needs less than it says')
    const response = await succeeds()
    if (!isOfCluster && (response.includes(hidden) || response.includes('foreign'))) problems.push(`shows ${response}`)
    const isListing = method === 'GET' && !path.includes(':') && !isOfCluster && rights.length > 0
    if (isListing && path !== '/history') {
      const { items, total = items.length } = JSON.parse(response.slice(4))
      if (!response.includes(blue) || total !== items.length) problems.push(`lists ${response}`)
    }
    t.same(problems, [], `${method} ${path}`)
  }
})

t.test('a route without a preview refuses a request for one', async t => {
  const [path, body] = [`/topics/${(await scene.topic(`${blue}-kept`)).name}`, '{"dryRun":true}']
  const api = apiOf(broker.address, teams.httpLogin('blue-lead'))
  t.has(await api(`DELETE ${path}`, body, { headers: { 'content-length': body.length } }), { status: 400 })
  t.has(await api(`GET ${path}`), { status: 200 })
})

t.test('Create alone creates a topic', async t => {
  const user = await userWith(onTopic('Create'))
  const admin = stage.connect(t, loginOf(user)).admin()
  await admin.createTopic({ name: `${blue}-sdk` })
  t.equal(await admin.ensureTopic({ name: `${blue}-ensured` }), true)
  t.equal(await admin.ensureTopic({ name: `${blue}-ensured` }), false)
  await t.rejects(admin.ensureTopic({ name: `${hidden}-new` }), { message: /needs Create/ })
  t.has(await run(t, user, `topic create ${blue}-cli`), { code: 0 })
  const created = await okOf(apiOf(broker.address, teams.httpLogin(user)))('POST /topics', {
    name: `${blue}-http`,
    partitions: 2
  })
  const { id } = await stage.admin.getTopicInfo(`${blue}-http`)
  t.same(created, { name: `${blue}-http`, id, partitions: 2, replicas: -1 })
})

t.test('offsets of several topics stay as they are if one topic is denied', async t => {
  const user = await userWith(onTopic('Read'), onGroup('Read'), onGroup('Delete'))
  const api = apiOf(broker.address, teams.httpLogin(user))
  const cluster = new Cluster({ ...folder.login(), brokers: [broker], timeoutMs: 60_000 })
  t.teardown(() => cluster.close())
  const topic = (await scene.topic(`${blue}-offsets`)).name
  await stage.send(topic, ['a', 'b', 'c'])
  const at = (offset: number) => [topic, red].flatMap(topic => [0, 1].map(partition => ({ topic, partition, offset })))
  for (const type of ['classic', 'share']) {
    const [group, admin] = [`${blue}-${type}`, new GroupAdmin(cluster)]
    await admin.commit(group, at(0), type)
    const before = await admin.offsets(group, type)
    if (type === 'classic') t.has(await api(`PUT /groups/${group}/offsets`, { offsets: at(1) }), { status: 403 })
    t.has(await api(`POST /groups/${group}/reset`, { to: 'latest' }), { status: 403 })
    await t.rejects(stage.connect(t, loginOf(user)).admin().resetOffsets(group, { to: 'latest' }), /needs Read/)
    for (
      const command of ['reset-offsets --all-topics --to-latest --execute', `delete --topic ${topic} --topic ${red}`]
    ) {
      t.match(await run(t, user, `group ${command} ${group}`), { stderr: /needs Read/ }, command)
    }
    t.same(await admin.offsets(group, type), before, type)
  }
})

t.test('a command that is denied one of its messages names those that it has changed', async t => {
  const [own, other] = await Promise.all(
    [blue, red].map(name => asAdmin(`POST /topics/${name}/messages?delay=1h`, 'x'))
  )
  t.match(await run(t, await userWith(onTopic('Write')), `delay cancel ${other.id} ${own.id}`), {
    stdout: new RegExp(`${own.id}.*cancelled`),
    stderr: /access denied/
  })
})

t.test('commands do not fail for a part that they can leave out', async t => {
  const { deadLetters } = retryNames(blue, blue)
  const consumer = stage.root.consumer({ group: `${blue}-wide`, topics: [blue, hidden] })
  const running = consumer.run(() => {})
  await until(async () => (await stage.admin.getGroupInfo(`${blue}-wide`))?.members?.[0]?.assignment?.length === 2)
  await stage.send(blue, ['to delete'])
  const transactionalId = `${blue}-wide`
  const producer = await scene.admin.call(apis.initProducerId, 4, { transactionalId, transactionTimeoutMs: 60_000 })
  const topics = [{ name: red, partitions: [0] }]
  await scene.admin.call(apis.addPartitionsToTxn, 3, { ...producer, transactionalId, topics })
  const describesId: Right = { operation: 'Describe', ...literal('TransactionalId', transactionalId) }
  const cases: ReadonlyArray<[command: string, rights: Right[], stdout: RegExp, stderr: RegExp]> = [
    ['half list --all', [onTopic('Read')], /team-inside/, /leaves out 2 topics/],
    ['dlq list', [onTopic('Read'), onTopic('DescribeConfigs', deadLetters)], /team-inside/, /leaves out team-outside/],
    ['schedule list', [onTopic('Read')], /./, /^$/],
    ['delay stats', [onTopic('Read')], /team-inside/, /^$/],
    ['ordered list', [onTopic('Read')], /./, /^$/],
    ['group list', [onGroup('Describe')], /team-inside/, /^$/],
    [
      `group describe ${blue}-wide`,
      [onGroup('Describe'), onTopic('Describe')],
      /team-inside/,
      /leaves out team-hidden/
    ],
    [`transactions describe ${transactionalId}`, [describesId], /team-outside/, /^$/],
    ['topic list', [onTopic('Describe')], /team-inside .*│ +│\n/, /^$/],
    [`topic describe ${blue}`, [onTopic('Describe')], /2 partitions/, /settings are left out/],
    [`topic alter ${blue} --set cleanup.policy=delete`, [onTopic('AlterConfigs')], /changed/, /^$/],
    [
      `topic delete-records ${blue} --before latest --dry-run`,
      [onTopic('Delete')],
      /nothing was/,
      /needs DescribeConfigs/
    ]
  ]
  for (const [command, rights, stdout, stderr] of cases) {
    t.match(await run(t, await userWith(...rights), command), { code: 0, stdout, stderr }, command)
  }
  await consumer.close()
  await running
})
