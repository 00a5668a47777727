/** The schedules and claims of a released program get owners after the upgrade, and keep them under a new leader. */
import t from 'tap'
import { aclsOfRole } from '../../../src/cli/acl/roles.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { securityFolder } from '../../security/kit.ts'
import { connectAs } from '../../security/raw-users.ts'
import { until } from '../../support/until.ts'
import { importBridge, importPackage, install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('owners on three secured brokers', { skip: withoutRelease, timeout: 600_000 }, async t => {
  const [{ root }, folder] = [openRelease(), await securityFolder(t)]
  const brokers = await install(t, 3, folder)
  const { cluster } = brokers
  const env = { RINGMQ_RAFT_ELECTION_RTT: '30' }
  await brokers.start({ env, roots: [root, root, root] })
  await using clients = await brokers.connect(await importBridge())
  const admin = clients.sdk.admin()
  const [principal, password] = ['User:shop', 'a long password']
  await admin.setUser('shop', { password })
  const acls = [
    ...aclsOfRole('producer', { principal, topic: ['orders'], tube: ['mail'] }),
    ...aclsOfRole('retrying-consumer', { principal, topic: ['orders'], group: ['shop'] })
  ]
  await admin.createAcls(acls)
  await admin.createTopic({ name: 'orders', partitions: 1, replicas: 3 })
  const { client, library } = await importPackage(root)
  const config = { 'ringmq.retry.of': 'orders/shop' }
  await admin.createTopic({ name: 'orders.shop.dlq', partitions: 1, config })
  // A broker that knows this topic also has the user and the ACLs from before it.
  await until(async () => (await cluster.views(['orders.shop.dlq'])).every(({ topics }) => topics[0]!.errorCode === 0))

  const deploy = async (): Promise<void> => {
    const options = { ...clients.options, ...folder.login('shop', password) }
    await using shop = new client.RingMQ(options)
    await using queue = new library.JobQueue({ storage: new library.BrokerStorage(options) })
    await queue.start()
    await Promise.all([
      shop.delayedProducer().setSchedule('report', { topic: 'orders', value: '' }, { every: '1s' }),
      queue.setSchedule('digest', { topic: 'mail', body: '' }, { every: '1s', overlap: 'allow' }),
      shop.admin().alterTopic('orders.shop.dlq', config)
    ])
  }
  const warnings = async (text: string): Promise<number> => {
    const lists = await Promise.all(cluster.running.map(async ({ index }) => {
      const raw = await connectAs('admin', cluster.addresses[index]!, folder)
      return (await raw.call(apis.securityStatus, 0, {}).finally(() => raw.close())).warnings
    }))
    return new Set(lists.flat().filter(warning => warning.includes(text))).size
  }
  const [messages, jobs] = [clients.sdk.delayedProducer(), clients.sdk.jobs()]
  const nextTicks = async (): Promise<number[]> => [
    (await messages.listSchedules({ topic: 'orders' }))[0]!.nextRuns[0]!.at.getTime(),
    (await jobs.listSchedules())[0]!.nextTickMs
  ]
  const bothRun = async (): Promise<void> => {
    const before = await nextTicks()
    await until(async () => (await nextTicks()).every((tickMs, i) => tickMs > before[i]!), 'both schedules run')
  }

  await deploy()
  await brokers.stop()
  await brokers.start({ env })
  await bothRun()
  await until(async () => await warnings('has no owner') === 3, 'the status lists both schedules and the claim')
  await until(async () => {
    await deploy()
    const schedules = [...await messages.listSchedules({ topic: 'orders' }), ...await jobs.listSchedules()]
    return schedules.every(one => one.owner === principal) && await warnings('has no owner') === 0
  }, 'a deployment gives them an owner')

  await admin.deleteUser('shop')
  await until(async () => await warnings('User:shop was deleted') === 2, 'both schedules are suspended')
  await cluster.kill(await cluster.leaderOf('orders', 0) ?? 0)
  await until(async () => await warnings('User:shop was deleted') === 2, 'the next leader suspends them too')
  const suspended = await nextTicks()
  await until(() => Date.now() > Math.max(...suspended) + 1500)
  t.same(await nextTicks(), suspended, 'their due ticks do not run')
  await admin.setUser('shop', { password })
  await admin.createAcls(acls)
  await bothRun()
})
