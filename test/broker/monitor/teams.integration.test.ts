/** What `top` shows a team that has rights only on its own names. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { commandsOf } from '../../security/commands.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { sharedPassword } from '../../security/raw-users.ts'
import { eventually } from '../../support/until.ts'

t.test("a team's top has all places for its own tubes, and leaves no denial in the audit log", async t => {
  const folder = await securityFolder(t)
  const logDir = join(folder.dir, 'logs')
  const { address } = await openSecuredBroker(t, folder, { monitorIntervalMs: 100, metricsTubes: 3, logDir })
  const sdk = new RingMQ({ brokers: address, timeout: '1m', ...folder.login() })
  t.teardown(async () => await sdk.close())
  await sdk.admin().setUser('shop', { password: sharedPassword })
  await sdk.admin().createAcls([
    {
      principal: 'User:shop',
      operation: 'Read',
      resourceType: 'Topic',
      resourceName: ':tube:shop-',
      patternType: 'prefixed'
    }
  ])
  const tubes = ['shop-a', 'shop-b', 'shop-c']
  await sdk.jobs().putBatch([...tubes, 'bank-a', 'bank-b', 'bank-c'].map(topic => ({ topic, body: 'x' })))

  const run = await commandsOf(t, address, folder)
  const screen = JSON.parse((await run(t, 'shop', 'top --json')).stdout)
  t.match(screen, { tubes: { length: 3 }, omitted: 0, alerts: [], traffic: null })
  t.same(screen.tubes.map(({ name }: any) => name).sort(), tubes)

  // This denial shows that the log has caught up.
  await run(t, 'shop', 'jobs put bank-a x')
  const denials = async (): Promise<string[]> =>
    (await readFile(join(logDir, 'audit.log'), 'utf8')).split('\n').filter(line => line.includes('"event":"access"'))
  await eventually(t, async () => (await denials()).join(), 'bank-a')
  t.same((await denials()).filter(line => !line.includes('bank-a')), [])
})
