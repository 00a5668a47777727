/** The console's forms store the same rule for a spelling as the other interfaces, or refuse it. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { send } from '../../console/http-kit.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { checkSpellings } from '../../security/spellings.ts'
import { until } from '../../support/until.ts'
import { needsChromium, openBrowser, Tab } from './kit.ts'

const labels = {
  producer_byte_rate: 'Produce',
  request_percentage: 'Request time',
  'ringmq.connections': 'Open connections'
}

t.test('the console', { ...needsChromium, timeout: 900_000 }, async t => {
  const folder = await securityFolder(t)
  const { address } = await openSecuredBroker(t, folder, {
    threads: 1,
    httpConsole: 'on',
    monitorIntervalMs: 5000,
    logDir: folder.dir
  })
  await using client = new RingMQ({ brokers: address, ...folder.login() })
  await client.admin().setUser('alice', { password: 'a password' })
  const login = { ca: folder.ca, auth: `admin:${folder.adminPassword}` }
  await until(async () => (await send(address, '/api/v1/me', login)).status === 200)
  const tab = await Tab.open(t, await openBrowser(t), `https://${address}`)
  tab.expectError(/status of 40[04] /)
  await tab.logIn('admin', folder.adminPassword, '/ui/access')
  const field = (label: string) => tab.action.getByLabel(label, { exact: true })

  async function accepts (section: string, opener: string, button: string, fill: () => Promise<void>) {
    await tab.control(section).click()
    await tab.control(opener).click()
    await fill()
    const isValid = await tab.action.locator('input:invalid').count() === 0
    const isAccepted = isValid && await tab.confirm(button).then(() => true, (error: Error) => {
      if (!error.message.startsWith('Failed.')) throw error
      return false
    })
    if (!isAccepted) await tab.control('Back').click()
    return isAccepted
  }

  await checkSpellings(t, client.admin(), {
    grant: ({ user, type, name, operation, permission, host = '' }) =>
      accepts('ACLs', 'Add ACL', 'Add', async () => {
        await field('Resource type').selectOption(type)
        await field('Permission').selectOption(permission)
        await tab.fill({ Principal: user, 'Resource name': name, 'From host': host })
        await field('Read').uncheck()
        await field(operation).check()
      }),
    limit: ({ of, name, limit, amount }) =>
      accepts('Quotas', 'Add quota', 'Save', async () => {
        await field('Applies to').selectOption(of)
        await tab.fill({ Name: name, [labels[limit]]: amount })
      }),
    limitNames: name => accepts('Team quotas', 'Add quota', 'Save', () => tab.fill({ Names: name, Jobs: '5' }))
  })
})
