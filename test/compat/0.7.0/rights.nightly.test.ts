/** The release's topic `*` included the tubes. Nobody gains or loses a right while its brokers are upgraded. */
import t from 'tap'
import { Operation, ResourceType, tubeResource } from '../../../src/protocol/domain/acl.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { securityFolder } from '../../security/kit.ts'
import { connectAs } from '../../security/raw-users.ts'
import { eventually, until } from '../../support/until.ts'
import { install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('wildcards through a rolling upgrade', { skip: withoutRelease, timeout: 600_000 }, async t => {
  const [{ root }, folder] = [openRelease(), await securityFolder(t)]
  const brokers = await install(t, 3, folder)
  const { cluster } = brokers
  const [env, roots] = [{ RINGMQ_RAFT_ELECTION_RTT: '30' }, [root, root, root]]
  await brokers.start({ env, roots })
  await using clients = await brokers.connect()
  const admin = clients.sdk.admin()
  const reads = { operation: 'Read', resourceType: 'Topic', resourceName: '*' } as const
  await admin.createAcls([
    { ...reads, principal: 'User:early' },
    { ...reads, principal: 'User:denied', resourceName: tubeResource('mail') },
    { ...reads, principal: 'User:denied', permission: 'deny' }
  ], { force: true })

  /** Returns the users that each broker lets read the resource. */
  const readers = async (resourceName: string): Promise<string> =>
    String(await Promise.all(cluster.addresses.map(async address => {
      const raw = await connectAs('admin', address, folder)
      const allowed: string[] = []
      for (const user of ['early', 'denied', 'late']) {
        const question = { principal: `User:${user}`, resourceType: ResourceType.Topic, resourceName }
        const { isAllowed } = await raw.call(apis.explainAccess, 0, { ...question, host: null, operation: Operation.Read })
        if (isAllowed) allowed.push(user)
      }
      raw.close()
      return allowed.join(' ')
    })))

  await until(async () => await readers('orders') === 'early,early,early')
  for (const index of roots.keys()) {
    await cluster.stop(index)
    roots[index] = ''
    await brokers.start({ env, roots })
    t.equal(await readers(tubeResource('mail')), 'early,early,early', `with ${index + 1} new brokers`)
  }
  await until(async () => (await admin.listAcls()).length === 5, 'the level has risen')
  await admin.createAcls([{ ...reads, principal: 'User:late' }])
  await eventually(t, async () => await readers('orders'), 'early late,early late,early late')
  t.equal(await readers(tubeResource('mail')), 'early,early,early')
})
