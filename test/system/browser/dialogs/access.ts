/** The dialogs of ACLs, users, quotas and alerts. */
import { RingMQ } from '../../../../src/index.ts'
import { openBroker } from '../../../broker/kit.ts'
import { Receiver } from '../../../broker/monitor/receiver.ts'
import { Tab } from '../kit.ts'
import type { Case } from './case.ts'

const password = 'a password'
const reading = (principal: string, resourceName: string) =>
  ({ principal, operation: 'Read', resourceType: 'Topic', resourceName }) as const
const limitsOf = async (client: RingMQ, ip: string) =>
  (await client.admin().listQuotas()).find(({ entity }) => entity.ip === ip)?.values
const limitsOfNames = async (client: RingMQ, name: string) =>
  (await client.admin().listPrefixQuotas()).find(quota => quota.name === name)?.limits

export const cases: readonly Case[] = [{
  dialog: 'access/users AddUser',
  title: 'does not replace a user that was added meanwhile',
  async run (t, { tab, client }) {
    await tab.open('/ui/access/users', 'Add user')
    await tab.fill({ Name: 'twin', Password: 'another' })
    await client.admin().setUser('twin', { password })
    await t.rejects(tab.confirm('Add'), /exists already/)
  }
}, {
  dialog: 'access/users ChangePassword',
  title: 'does not bring a deleted user back',
  async run (t, { tab, client }) {
    await client.admin().setUser('leaver', { password })
    await tab.open('/ui/access/users', 'Password of leaver')
    await tab.fill({ 'New password': 'another' })
    await tab.action.getByLabel('Open connections').selectOption('keep')
    await client.admin().deleteUser('leaver')
    await t.rejects(tab.confirm('Change password'), /no user leaver/)
  }
}, {
  dialog: 'access/users DeleteUser',
  title: 'asks again before it removes a grant or suspends a schedule that it did not show',
  async run (t, { tab, client, address, folder }) {
    await client.admin().setUser('planner', { password })
    await tab.open('/ui/access/users', 'Delete planner')
    await client.admin().createAcls([{ ...reading('planner', ':tube:plans'), operation: 'Write' }])
    t.match(await tab.confirmChanged('Delete user'), 'Tube plans')
    await using planner = new RingMQ({ brokers: address, timeout: '90s', ...folder.login('planner', password) })
    await planner.jobs().setSchedule('nightly', { topic: 'plans', body: 'x' }, { every: '1d' })
    t.match(await tab.confirmChanged('Delete user'), 'nightly (tube plans)')
    await tab.confirm('Delete user')
    t.same(await client.admin().listAcls({ principal: 'planner' }), [])
  }
}, {
  dialog: 'access/acls AddAcl',
  title: 'does not deny a user that was deleted meanwhile',
  async run (t, { tab, client }) {
    await client.admin().setUser('denied', { password })
    await tab.open('/ui/access/users', 'Grant rights to denied')
    await tab.action.getByLabel('Permission').selectOption('deny')
    await tab.fill({ 'Resource name': 'shop-*' })
    await client.admin().deleteUser('denied')
    await t.rejects(tab.confirm('Add'), /no user "denied"/)
  }
}, {
  dialog: 'access/acls AddAcl',
  title: 'names the box that forces a denial, and no verdict outlasts its question',
  async run (t, { tab }) {
    await tab.open('/ui/access/acls', 'Add ACL')
    await tab.action.getByLabel('Permission').selectOption('deny')
    await tab.fill({ Principal: 'nobody', 'Resource name': 'news' })
    await t.rejects(tab.confirm('Add'), /or tick “Force it” if/)

    await tab.visit('/ui/access/explain?operation=Read&type=Topic&name=news')
    const verdict = tab.page.getByText('This holds for clients')
    t.match(await verdict.innerText(), /^Allowed/)
    await tab.page.getByLabel('Principal').fill('nobody')
    await verdict.waitFor({ state: 'detached' })
    await tab.control('Check').click()
    t.match(await verdict.innerText(), /^Refused/)
  }
}, {
  dialog: 'access/acls DeleteAcl',
  title: 'says that its ACL has gone, and spares a similar one',
  async run (t, { tab, client }) {
    const acl = reading('CN=reader', 'news')
    await client.admin().createAcls([acl])
    await tab.open('/ui/access/acls', 'Delete ACL: allow User:CN=reader Read Topic news')
    await client.admin().deleteAcls(acl)
    await client.admin().createAcls([{ ...acl, host: '10.0.0.7' }])
    t.match(await tab.confirmChanged('Delete ACL'), 'no longer exists')
    t.match(await client.admin().listAcls(acl), [{ host: '10.0.0.7' }])
  }
}, {
  dialog: 'access/quotas SetQuota',
  title: 'changes only the edited limit, and adds no quota that exists',
  async run (t, { tab, client }) {
    const ip = '10.0.0.1'
    await client.admin().setQuotas({ ip }, { 'ringmq.connections': 100 })
    await tab.open('/ui/access/quotas', `Edit the quota of Address ${ip}`)
    await tab.fill({ 'New connections': '5' })
    await client.admin().setQuotas({ ip }, { 'ringmq.connections': 200 })
    t.match(await tab.confirmChanged('Save'), '“Open connections” has changed from 100 to 200')
    await tab.submit('Save')
    t.same(await limitsOf(client, ip), { 'ringmq.connections': 200, connection_creation_rate: 5 })
    await tab.open('/ui/access/quotas', 'Add quota')
    await tab.action.getByLabel('Applies to').selectOption('ip')
    await tab.fill({ Name: ip, 'Open connections': '1' })
    await t.rejects(tab.confirm('Save'), /exists already/)
  }
}, {
  dialog: 'access/quotas DeleteQuota',
  title: 'asks again before it removes a limit that it did not show',
  async run (t, { tab, client }) {
    const ip = '10.0.0.2'
    await client.admin().setQuotas({ ip }, { connection_creation_rate: 5 })
    await tab.open('/ui/access/quotas', `Delete the quota of Address ${ip}`)
    await client.admin().setQuotas({ ip }, { 'ringmq.connections': 100 })
    t.match(await tab.confirmChanged('Delete quota'), 'Open connections: 100')
    await tab.confirm('Delete quota')
    t.equal(await limitsOf(client, ip), undefined)
  }
}, {
  dialog: 'access/prefix-quotas SetQuota',
  title: 'changes only the edited limit',
  async run (t, { tab, client }) {
    await client.admin().setPrefixQuota('red-*', { jobs: 10 })
    await tab.open('/ui/access/prefix-quotas', 'Edit the quota of red-*')
    await tab.fill({ Tubes: '3' })
    await client.admin().setPrefixQuota('red-*', { jobs: 20 })
    t.match(await tab.confirmChanged('Save'), '20')
    await tab.confirm('Save')
    t.same(await limitsOfNames(client, 'red-*'), { jobs: 20, tubes: 3 })
  }
}, {
  dialog: 'access/prefix-quotas DeleteQuota',
  title: 'asks again before it removes a limit that it did not show',
  async run (t, { tab, client }) {
    await client.admin().setPrefixQuota('blue-*', { jobs: 10 })
    await tab.open('/ui/access/prefix-quotas', 'Delete the quota of blue-*')
    await client.admin().setPrefixQuota('blue-*', { tubes: 3 })
    t.match(await tab.confirmChanged('Delete quota'), /Tubes: \S+ of 3/)
    await tab.confirm('Delete quota')
    t.equal(await limitsOfNames(client, 'blue-*'), undefined)
  }
}, {
  dialog: 'alerts CreateSilence',
  title: "keeps a colleague's silence, and says that it matches no alert",
  async run (t, { tab, client }) {
    await tab.open('/ui/alerts/silences', 'Create silence')
    await tab.fill({ Subject: 'quiet' })
    await client.admin().createSilence({ subject: 'quiet', durationMs: 3_600_000 })
    await tab.confirm('Silence')
    await tab.page.getByText('It matches no firing alert').waitFor()
    t.equal((await client.admin().listAlerts()).silences.filter(({ subject }) => subject === 'quiet').length, 2)
  }
}, {
  dialog: 'alerts Silences',
  title: 'does not end the silence that has replaced its own',
  async run (t, { tab, client }) {
    const silence = { subject: 'replaced', durationMs: 3_600_000 }
    const { id } = await client.admin().createSilence(silence)
    await tab.open('/ui/alerts/silences', `End silence ${id}`)
    await client.admin().deleteSilence(id)
    const next = await client.admin().createSilence(silence)
    await t.rejects(tab.confirm('End silence'), /no silence has this id/i)
    t.ok((await client.admin().listAlerts()).silences.some(({ id }) => id === next.id))
  }
}, {
  dialog: 'alerts Webhooks',
  title: 'reports a receiver that has begun to fail',
  async run (t, { browser }) {
    // Only a broker's configuration can add a webhook.
    const receiver = await Receiver.open(t)
    const alertsWebhooks = [{ name: 'ops', url: receiver.url }]
    const broker = await openBroker(t, { threads: 1, httpConsole: 'on', monitorIntervalMs: 5000, alertsWebhooks })
    const tab = await Tab.open(t, browser, `http://${broker.address}`)
    await tab.open('/ui/alerts/webhooks', 'Test ops')
    receiver.status = 500
    await t.rejects(tab.confirm('Send test alert'), /500/)
  }
}]
