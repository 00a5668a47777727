/** The console as users with few rights see it. One of them signs in through a real OpenID Connect provider. */
import t from 'tap'
import { aclsOfRole } from '../../../src/cli/acl/roles.ts'
import { RingMQ } from '../../../src/index.ts'
import { send } from '../../console/http-kit.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { needsChromium, openBrowser, phone, Tab } from './kit.ts'
import { startProvider } from './provider.ts'

t.test('users with few rights', { ...needsChromium, timeout: 600_000 }, async t => {
  const folder = await securityFolder(t)
  const port = await freePort()
  const origin = `https://localhost:${port}`
  const { issuer, settings } = await startProvider(t, folder, origin)
  const { address } = await openSecuredBroker(t, folder, {
    ...settings,
    port,
    threads: 1,
    httpConsole: 'on',
    monitorIntervalMs: 1000,
    alertsForMs: 0,
    alertsDiskPercent: 100,
    logDir: folder.dir
  })
  await using client = new RingMQ({ brokers: address, timeout: '90s', ...folder.login() })
  const [admin, password] = [client.admin(), 'a password']
  const get = async (path: string, auth = `admin:${folder.adminPassword}`) =>
    await send(address, `/api/v1${path}`, { ca: folder.ca, auth })
  const denials = async (): Promise<string[]> =>
    (await get('/audit?event=access')).json.items.map((one: Record<string, string>) => `${one.api} ${one.resource}`)

  for (const name of ['shop-orders', 'salaries']) await admin.createTopic({ name, partitions: 1 })
  await client.producer().sendBatch(['a', 'b'].map(value => ({ topic: 'shop-orders', value })))
  await client.delayedProducer().setSchedule('daily', { topic: 'shop-orders', value: 'x' }, { every: '1d' })
  await client.jobs().put('shop-mail', 'hello')
  const group = { group: 'shop-billing', topics: ['shop-orders'] }
  const consumer = client.retryingConsumer({ ...group, retries: 1, backOff: '10ms', onError () {} })
  consumer.forEach(() => Promise.reject(new Error('down'))).catch(() => {})
  await until(async () => (await get('/dead-letters')).json?.items?.[0]?.count === 2)
  await consumer.close()
  await client.producer().send({ topic: 'shop-orders', value: 'unread' })
  await admin.setUser('watcher', { password })
  await admin.createAcls(aclsOfRole('monitor', { principal: 'User:watcher' }))

  const browser = await openBrowser(t)
  const root = await Tab.open(t, browser, origin)
  await root.logIn('admin', folder.adminPassword)

  /** Opens every section, and these screens. Returns the text of each. */
  async function tour (tab: Tab, ...screens: string[]): Promise<Record<string, string>> {
    const texts: Record<string, string> = {}
    const links = await tab.page.getByRole('navigation', { name: 'Main' }).getByRole('link').all()
    for (const path of [...await Promise.all(links.map(link => link.getAttribute('href'))), ...screens]) {
      await tab.visit(path!)
      texts[path!] = await tab.page.getByRole('main').innerText()
    }
    return texts
  }
  const details = ['/ui/topics/shop-orders', '/ui/groups/shop-billing', '/ui/jobs/shop-mail', '/ui/access/audit']

  await t.test('a grant to oauth:anna applies after her single sign-on, and her pages cause no denial', async t => {
    for (const type of ['Topic', 'Group', 'Tube']) {
      await root.open('/ui/access/acls', 'Add ACL')
      await root.action.getByLabel('Resource type').selectOption(type)
      await root.fill({ Principal: 'oauth:anna', 'Resource name': 'shop-*' })
      await root.confirm('Add')
    }
    await until(async () =>
      (await send(address, '/ui/sign-in', { ca: folder.ca })).headers.location?.startsWith(issuer) === true
    )
    const anna = await Tab.open(t, browser, origin)
    anna.expectError(new RegExp(`^a request to ${issuer}/`))
    await anna.page.goto('/ui/topics')
    await anna.control('Use single sign-on').click()
    await anna.page.getByLabel('Account').fill('anna')
    await anna.control('Continue').click()
    await anna.loaded()
    t.equal(await anna.page.locator('.who').innerText(), 'oauth:anna')
    const texts = await tour(anna, ...details)
    t.match(texts['/ui/topics'], 'shop-orders')
    t.notMatch(texts['/ui/topics'], 'salaries')
    t.match(texts['/ui/schedules'], 'daily')
    t.match(texts['/ui/brokers'], 'needs Describe on the cluster')
    t.same(await denials(), [])
  })

  await t.test('the role monitor is told what it may not see, and causes no denial', async t => {
    const watcher = await Tab.open(t, browser, origin)
    await watcher.logIn('watcher', password)
    const texts = await tour(watcher, ...details, '/ui/brokers/1')
    for (const path of ['/ui/schedules', '/ui/transactions', '/ui/dead-letters']) {
      t.match(texts[path], /You may not see this.*lack Read on/s, path)
      t.notMatch(texts[path], /No schedules yet|Nothing to decide|No dead letters/, path)
    }
    t.same(await denials(), [])
  })

  await t.test('a denied view is not requested again', async t => {
    const team = await Tab.open(t, browser, origin)
    team.expectError(/status of 403/)
    let requests = 0
    team.page.on('request', request => {
      if (request.url().includes('/api/v1/dead-letters/')) requests++
    })
    await team.logIn('watcher', password, '/ui/dead-letters/shop-orders/shop-billing')
    await team.page.getByText('You may not see this').first().waitFor()
    const before = requests
    await Promise.all([
      team.page.waitForResponse(/api\/v1\/me$/),
      team.page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    ])
    t.equal(requests, before)
  })

  await t.test('a retry that is not due puts a group behind by nothing, also for a user without Read', async t => {
    await admin.createTopic({ name: 'mails', partitions: 1 })
    await client.producer().send({ topic: 'mails', value: 'a' })
    await using failing = client.retryingConsumer({ group: 'mailer', topics: ['mails'], backOff: '1h', onError () {} })
    failing.forEach(() => Promise.reject(new Error('down'))).catch(() => {})
    const seen = async () => (await get('/groups/mailer?count=true', `watcher:${password}`)).json
    await until(async () => {
      const group = await seen()
      return group.failures?.retries === 1 && group.unread?.count === 0
    })
    const { lagSeconds, isAgeEstimated } = await seen()
    t.same([lagSeconds, isAgeEstimated], [0, undefined])
  })

  await t.test('a consumer is refused before it confirms a redrive, and is told of an ACL that denies', async t => {
    const principal = 'User:billing'
    await admin.setUser('billing', { password })
    await admin.createAcls([
      ...aclsOfRole('retrying-consumer', { principal, topic: group.topics, group: [group.group] }),
      ...aclsOfRole('monitor', { principal }),
      { principal, resourceType: 'Topic', resourceName: 'shop-orders.', patternType: 'prefixed', operation: 'Read' },
      { principal, resourceType: 'Topic', resourceName: 'mails', operation: 'Read', permission: 'deny' }
    ])
    const tab = await Tab.open(t, browser, origin)
    tab.expectError(/status of 403/)
    await tab.logIn('billing', password)
    await tab.open('/ui/dead-letters', /^Redrive all/)
    await t.resolves(tab.action.getByText(/Write on .*transactional/i).waitFor())
    t.ok(await tab.control('Redrive', tab.action).isDisabled())
    await tab.visit('/ui/topics/mails')
    const text = await tab.page.getByRole('main').innerText()
    t.match(text, 'which an ACL denies to User:billing')
    t.notMatch(text, /can grant|found in/)
  })

  await t.test('a tap anywhere in a row of Audit opens its entry', async t => {
    const tab = await Tab.open(t, browser, origin, phone)
    await tab.logIn('admin', folder.adminPassword, '/ui/access/audit')
    await tab.page.getByRole('cell').first().tap()
    await t.resolves(tab.page.getByRole('heading', { name: 'Audit entry' }).waitFor())
  })

  await t.test("Audit says what it covers, and a quota's alert leads to the quota", async t => {
    await root.visit('/ui/access/audit?filter=nothing-like-this')
    t.match(await root.page.getByRole('main').innerText(), /This covers broker 1 since \S*\d/)
    await admin.setPrefixQuota('shop-*', { jobs: 1 })
    await until(async () => (await admin.listAlerts()).firing.some(({ rule }) => rule === 'LimitNear'))
    await root.go('Overview', 'Inspect LimitNear shop-* jobs')
    await t.resolves(root.page.getByText('Jobs: 1 of 1').waitFor())
  })
})
