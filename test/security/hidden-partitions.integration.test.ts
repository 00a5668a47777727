/** Plans and reports on the whole cluster, for operators that may not describe every topic. */
import t from 'tap'
import { clusterPattern, literal } from '../../src/cli/acl/roles.ts'
import { exitCode } from '../../src/cli/failure.ts'
import { temporaryFolder } from '../broker/kit.ts'
import { Stage } from '../client/security/stage.ts'
import { apiOf, okOf } from '../console/api/kit.ts'
import { until } from '../support/until.ts'
import { commandsOf } from './commands.ts'
import { openSecuredCluster, securityFolder } from './kit.ts'
import { sharedPassword } from './raw-users.ts'

const folder = await securityFolder(t)
const logDir = await temporaryFolder(t)
const brokers = await openSecuredCluster(t, folder, { runsHere: true, httpConsole: 'auto', logFlush: 'os', logDir })
const { address } = brokers.running.get(0)!
const stage = new Stage(t, address, folder)
const run = await commandsOf(t, address, folder)
const apiAs = (user: string) => apiOf(address, { ca: folder.ca, auth: `${user}:${sharedPassword}` })

await stage.admin.createTopic({ name: 'hidden', partitions: 2, replicas: 1 })
await stage.admin.createTopic({ name: 'shown', partitions: 1, replicas: 1 })
for (const [user, topic] of [['partial', 'shown'], ['whole', '*']] as const) {
  const principal = `User:${user}`
  await stage.admin.setUser(user, { password: sharedPassword })
  await stage.allow([
    { principal, operation: 'Alter', ...clusterPattern },
    { principal, operation: 'Describe', ...literal('Topic', topic) }
  ])
  await until(async () => (await apiAs(user)('GET /topics/shown')).status === 200)
}
const { partitions } = await okOf(apiAs('whole'))('GET /cluster')
const hiddenPartitions = partitions - 1
const [id] = (await stage.admin.getTopicInfo('shown')).partitions[0]!.replicas
const warning = new RegExp(`leaves out ${hiddenPartitions} of the cluster's partitions`)

t.test('plans and the placement count the partitions that they leave out', async t => {
  for (const request of [`POST /brokers/${id}/drain`, `POST /brokers/${id}/fill`, 'POST /cluster/rebalance']) {
    t.has(await okOf(apiAs('partial'))(request, { dryRun: true }), { hiddenPartitions }, request)
  }
  t.match(await okOf(apiAs('partial'))('GET /cluster/placement'), { incomplete: [{ detail: warning }] })
  t.same((await okOf(apiAs('whole'))('GET /cluster/placement')).incomplete, [])
  const admin = stage.connect(t, folder.login('partial', sharedPassword)).admin()
  t.has(await admin.getPlacement(), { hiddenPartitions, unreplicatedTopics: ['shown'] })
  await t.rejects(admin.rebalance({ execute: true }), { code: 'TOPIC_AUTHORIZATION_FAILED', message: warning })
  t.equal((await stage.admin.rebalance()).hiddenPartitions, undefined)
  t.match(await run(t, 'partial', 'cluster status'), { code: 0, stdout: warning })
  for (const command of ['rebalance', `drain --id ${id} --dry-run`, `add --id ${id} --dry-run`]) {
    t.match(await run(t, 'partial', `cluster ${command}`), { code: 0, stderr: warning }, command)
  }
})

t.test('one partition moves with the documented rights, and a hidden one is not called missing', async t => {
  await okOf(apiAs('partial'))('PUT /moves/shown/0', { to: [id] })
  await okOf(apiAs('partial'))('PUT /topics/shown/partitions/0/leader', { broker: id })
  t.has(await run(t, 'partial', `cluster move hidden 0 --id --to ${id}`), { code: exitCode.denied })
})

t.test('waiting for a plan succeeds only if it has covered all partitions', async t => {
  const rebalance = 'cluster rebalance --replicas 3 --execute --wait'
  for (const command of [`cluster add --id ${id} --wait`, rebalance, rebalance]) {
    t.match(await run(t, 'partial', command), { code: exitCode.denied, stderr: warning }, command)
  }
  t.same((await stage.admin.getPlacement()).unreplicatedTopics, ['hidden'])
  t.has(await run(t, 'whole', rebalance), { code: 0, stderr: '' })
  t.same((await stage.admin.getPlacement()).unreplicatedTopics, [])
})

t.test('the commands for the archive count the partitions that they leave out', async t => {
  await stage.admin.deleteTopic('shown')
  await until(async () => (await apiAs('partial')('GET /topics/shown')).status === 404)
  t.match(await run(t, 'partial', 'archive check'), { code: 0, stdout: /^0 visible tiered/, stderr: warning })
  t.has(JSON.parse((await run(t, 'partial', 'archive check --json')).stdout), { hiddenPartitions })
  t.match(await run(t, 'partial', 'archive replace-store'), { stderr: /replaced for those other partitions too/ })
})

t.test('a replay without AlterConfigs creates no topic', async t => {
  const rights = ['Create', 'Write'] as const
  await stage.allow(rights.map(operation => ({ principal: 'User:partial', operation, ...literal('Topic', 'copy') })))
  await until(async () => (await apiAs('partial')('GET /topics/copy')).status === 404)
  t.match(await run(t, 'partial', `backup replay --topic hidden --as copy --store ${await temporaryFolder(t)}`), {
    code: exitCode.denied,
    stderr: /this user lacks AlterConfigs/
  })
})
