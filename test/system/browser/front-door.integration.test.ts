/**
 * Two brokers behind nginx under /mq/, with sign-in through a provider. The console is on localhost and the provider on
 * 127.0.0.1, because a browser takes two ports of one host for the same site, and would withhold no cookie.
 */
import { text } from 'node:stream/consumers'
import { generateKeyPair } from 'jose'
import type { Page } from 'playwright-core'
import t, { type Test } from 'tap'
import { Brokers } from '../../support/brokers.ts'
import { freePort } from '../../support/ports.ts'
import { securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { send, type Sending } from '../../console/http-kit.ts'
import { needsChromium, openBrowser, Tab } from './kit.ts'
import { needsNginx, startNginx } from './nginx.ts'
import { startProvider } from './provider.ts'

t.test('the console behind a proxy', { skip: needsChromium.skip || needsNginx.skip, timeout: 600_000 }, async t => {
  const folder = await securityFolder(t)
  const { ca, adminPassword } = folder
  const [port, strippingPort] = [await freePort(), await freePort()]
  const base = `https://localhost:${port}/mq`
  const { issuer, settings, faults, sign } = await startProvider(t, folder, base)
  const brokers = await Brokers.stopped(t, {
    ...folder.brokerOptions(),
    ...settings,
    jobsPort: 0,
    httpConsole: 'auto',
    monitorIntervalMs: 5000,
    logDir: folder.dir,
    securitySuperUsers: 'User:anna.smith',
    listeners: [
      {
        name: 'web',
        protocol: 'http',
        bind: '127.0.0.1:0',
        tls: 'off',
        auth: ['plain', 'oauthbearer'],
        token_name: 'preferred_username'
      }
    ]
  }, folder.getJson.bind(folder))
  await Promise.all(
    [0, 1, 2].map(async index => await brokers.start(index, undefined, { threads: index === 0 ? 2 : 1 }))
  )
  await brokers.live()
  const brokerPorts = [0, 1].map(index =>
    brokers.running.get(index)!.listeners.find(({ name }) => name === 'web')!.port
  )
  const { address } = brokers.running.get(0)!
  await startNginx(t, folder, { port, brokerPorts })
  await startNginx(t, folder, { port: strippingPort, brokerPorts, stripsPrefix: true })
  const browser = await openBrowser(t)

  const auth = `admin:${adminPassword}`
  const get = async (path: string, sending?: Sending) =>
    await send(`127.0.0.1:${port}`, `/mq${path}`, { ca, ...sending })
  const api = async (path: string, body?: object | string) =>
    await get(`/api/v1${path}`, { auth, body, method: body ? 'POST' : 'GET' })
  const onBoth = async (holds: (address: string) => Promise<boolean>) =>
    await Promise.all(brokerPorts.map(async one => await until(async () => await holds(`127.0.0.1:${one}`))))
  const leadsToProvider = async (at: string) => (await send(at, '/ui/sign-in')).headers.location!.startsWith(issuer)
  const token = await sign({
    iss: issuer,
    aud: 'ringmq',
    exp: 2 ** 32,
    preferred_username: 'anna.smith',
    groups: 'g'.repeat(20_000)
  })
  const bearer = { headers: { authorization: `Bearer ${token}` } }
  await onBoth(async at => (await send(at, '/api/v1/me', bearer)).status === 200 && await leadsToProvider(at))
  await api('/topics', { name: 'orders', partitions: 1 })
  await api('/topics/orders/messages', 'first')
  await onBoth(async at => (await send(at, '/api/v1/topics/orders/messages', { auth })).json.items?.length === 1)

  async function openTab (t: Test, root = base): Promise<Tab> {
    const tab = await Tab.open(t, browser, root)
    tab.expectError(new RegExp(`^a request to ${issuer}/`))
    return tab
  }
  async function begin (page: Page, path = '/ui'): Promise<void> {
    await page.goto(base + path)
    await page.getByRole('link', { name: 'Use single sign-on' }).click()
  }
  async function finish (page: Page, button = 'Continue'): Promise<void> {
    await page.getByLabel('Account').fill('anna')
    await page.getByRole('button', { name: button }).click()
  }

  await t.test('two tabs sign in at once, and each returns to its screen', async t => {
    const tab = await openTab(t)
    const context = tab.page.context()
    const screens = new Map([[tab.page, '/ui/topics/orders?order=oldest'], [await context.newPage(), '/ui/groups']])
    for (const [page, path] of screens) {
      await begin(page, path)
      await page.getByLabel('Account').waitFor()
    }
    for (const [page, path] of screens) {
      await finish(page)
      t.equal(await page.locator('.who').getAttribute('title'), (await get('/api/v1/me', bearer)).json.principal)
      t.equal(page.url(), base + path)
    }
    const cookies = await context.cookies(base)
    t.match(cookies, { length: 1, 0: { name: /^__Host-/, path: '/', sameSite: 'Strict', httpOnly: true } })
    const { name, value, expires } = cookies[0]!
    t.equal(Math.round((expires - Date.now() / 1000) / 3600), 8, 'the login outlasts the ID token')
    const statusWith = async (name: string) =>
      (await get('/api/v1/me', { headers: { cookie: `${name}=${value}` } })).status
    t.same([await statusWith(name), await statusWith(name.replace('__Host-', ''))], [200, 401])
    // A poll may be in flight when the login ends.
    tab.expectError(/status of 401/)
    await tab.control('Log out').click()
    await tab.control('Use single sign-on').waitFor()
    await tab.audit()

    // The provider still knows the user, so these requests run through all redirects.
    for (const next of [`${issuer}/ui`, issuer.slice('https:'.length), '/ui/../../other', '/ui/sign-in']) {
      t.equal((await context.request.get(`${base}/ui/sign-in`, { params: { next } })).url(), `${base}/ui`, next)
    }
  })

  await t.test('a wrong state, nonce, audience, issuer or signature is refused and audited', async t => {
    const { page } = await openTab(t)
    const isRefused = async (shown: RegExp, audited: string): Promise<void> => {
      t.match(await page.getByRole('alert').innerText(), shown, audited)
      t.equal((await page.request.get(`${base}/api/v1/me`)).status(), 401)
      await until(async () => (await api('/audit?event=login')).text.replaceAll('\\"', '').includes(audited), audited)
    }
    const changing = async (name: string): Promise<string> => {
      const url = new URL((await page.request.get(`${base}/ui/sign-in`, { maxRedirects: 0 })).headers().location!)
      url.searchParams.set(name, 'x'.repeat(43))
      return url.href
    }
    await begin(page)
    await finish(page, 'Cancel')
    await isRefused(/cancelled/, 'access_denied')
    await page.goto(await changing('state'))
    await finish(page)
    await isRefused(/did not begin in this browser/, 'the state belongs')
    for (const [name, audited] of [['nonce', 'nonce claim'], ['code_challenge', 'invalid_grant']] as const) {
      await page.goto(await changing(name))
      await isRefused(/not accepted/, audited)
    }
    for (
      const [fault, audited] of [
        [{ claims: { aud: 'ringmq' } }, '(audience)'],
        [{ claims: { iss: `${issuer}/other` } }, '(issuer)'],
        [{ claims: { preferred_username: 'admin' } }, 'reserved'],
        [{ claims: {}, key: (await generateKeyPair('ES256')).privateKey }, 'signature']
      ] as const
    ) {
      Object.assign(faults, fault)
      await page.goto(`${base}/ui/sign-in`)
      await isRefused(/not accepted/, audited)
    }
  })

  await t.test('the login page says that the provider is down', async t => {
    faults.isDown = true
    await onBoth(async at => !await leadsToProvider(at))
    const { page } = await openTab(t)
    await begin(page)
    t.match(await page.getByRole('alert').innerText(), /provider is down/)
  })

  for (const [way, root] of [['keeps', base], ['removes', `https://localhost:${strippingPort}/mq`]] as const) {
    await t.test(`a password user works meanwhile, through a proxy that ${way} the prefix`, async t => {
      const tab = await openTab(t, root)
      const { page } = tab
      await tab.logIn('admin', adminPassword, `${root}/`)
      await tab.go('Topics', 'orders')
      await page.reload()
      t.equal(page.url(), `${root}/ui/topics/orders`)
      await Promise.all([page.waitForResponse(/messages\/tail/), tab.control('Live tail').click()])
      await api('/topics/orders/messages', `the proxy ${way}`)
      await page.getByText(`the proxy ${way}`).waitFor()
      await tab.control('Export').click()
      const [download] = await Promise.all([page.waitForEvent('download'), tab.control('Download').click()])
      t.match(await text(await download.createReadStream()), 'first')
      t.equal(await page.locator('a[href^="/"]:not([href^="/mq/"])').count(), 0)
    })
  }

  await t.test('the API names its prefix, takes large bodies and any name, and refuses other origins', async t => {
    t.same((await api('/openapi.json')).json.servers, [{ url: '/mq/api/v1' }])
    t.match((await api('/groups/a%2Fb')).json.detail, 'a/b')
    t.equal((await api('/topics/orders/messages', 'x'.repeat(2 ** 21))).json.code, 'MESSAGE_TOO_LARGE')
    t.equal((await get('/api/v1/me', { auth, headers: { origin: issuer } })).status, 403)
    for (const reason of ['another origin', 'the cookie']) {
      await until(async () => (await api('/audit?event=login')).text.includes(reason), reason)
    }
    t.equal((await send(address, '/api/v1/me', { ca, auth })).status, 200, 'a broker still serves without the prefix')
  })
})
