import { rm, writeFile } from 'node:fs/promises'
import t from 'tap'
import { SignInWatchdog } from '../../../src/broker/credentials/sign-in-watchdog.ts'
import { IdentityProvider, newChallenge } from '../../../src/net/http/console/identity-provider.ts'
import { SecurityFiles } from '../../../src/security/security-files.ts'
import { runHere } from '../../cli/in-process.ts'
import { clientSecret, startProvider } from '../../system/browser/provider.ts'
import { send } from '../../console/http-kit.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'

const folder = await securityFolder(t)
const { issuer, settings, faults } = await startProvider(t, folder, 'https://console.test/mq')
const logger = { info: () => {}, error: () => {} }

async function signIn (provider: IdentityProvider, user: string, nameClaim?: string): Promise<object> {
  const challenge = newChallenge()
  let url = new URL(await provider.authorizationUrl(challenge))
  const cookies: string[] = []
  for (const form of ['', `?user=${user}`, '']) {
    const sending = { ca: folder.ca, headers: { cookie: cookies.join('; ') } }
    const { headers } = await send(url.host, url.pathname + url.search + form, sending)
    cookies.push(...(headers['set-cookie'] ?? []).map(line => line.split(';')[0]!))
    url = new URL(headers.location!, url)
  }
  return await provider.redeem(url.searchParams, challenge, nameClaim)
}

t.test('each wrong setting is named', async t => {
  for (
    const [change, problem] of [
      [{ oauthIssuer: `${issuer}/other` }, /status 404.*security.oauth.issuer/],
      [{ oauthIssuer: 'a name' }, /Invalid URL.*security.oauth.issuer/],
      [{ oauthCaFile: '' }, /certificate.*ca_file/],
      [{ oauthClientId: 'other' }, /rejects the client other/],
      [{ oauthClientSecretFile: '' }, /without a secret/],
      [{ httpPublicUrl: 'https://console.test' }, /rejects the redirect URI https:..console.test.ui.sign-in.callback/]
    ] as const
  ) {
    t.match(await new SignInWatchdog({ ...settings, ...change }, new SecurityFiles(), logger).check(), problem)
  }
})

for (const proof of ['none', 'client_secret_basic'] as const) {
  t.test(`a user signs in where the provider takes only the client authentication ${proof}`, async t => {
    const { settings } = await startProvider(t, folder, 'https://console.test', proof)
    if (proof === 'none') settings.oauthClientSecretFile = ''
    const files = new SecurityFiles()
    t.equal(await new SignInWatchdog(settings, files, logger).check(), undefined)
    const provider = await IdentityProvider.discover(settings, files.current.providerAccess!)
    t.has(await signIn(provider, 'anna'), { sub: 'anna' })
  })
}

t.test('UserInfo says whether an address is verified, unless the ID token has both', async t => {
  const provider = await IdentityProvider.discover(settings, { ca: folder.ca, secret: clientSecret, usesBasic: false })
  const email = 'anna@example.com'
  t.teardown(() => delete faults.claims)
  for (const claims of [{}, { email }, { email_verified: true }]) {
    faults.claims = claims
    t.has(await signIn(provider, 'anna', 'email'), { email, email_verified: true })
    t.has(await signIn(provider, 'other', 'email'), { email, email_verified: false })
  }
})

t.test('the last good secret outlasts a bad file and an outage', async t => {
  const files = new SecurityFiles()
  const watchdog = new SignInWatchdog(settings, files, logger)
  const file = settings.oauthClientSecretFile
  t.equal(await watchdog.check(), undefined)
  faults.isDown = true
  t.match(await watchdog.check(), /openid-configuration failed/)
  faults.isDown = false
  await writeFile(file, 'wrong')
  t.match(await watchdog.check(), /with the secret in .*client.secret.*stays in use/)
  await rm(file)
  t.match(await watchdog.check(), /client.secret cannot be read \(ENOENT\).*stays in use/)
  t.equal(files.current.providerAccess?.secret, clientSecret)
  await writeFile(file, clientSecret)
  t.equal(await watchdog.check(), undefined)
})

t.test('security status fails until the secret is repaired, without a restart', async t => {
  await writeFile(settings.oauthClientSecretFile, 'wrong')
  const { address } = await openSecuredBroker(t, folder, {
    ...settings,
    threads: 2,
    httpConsole: 'auto',
    logDir: folder.dir
  })
  const status = async () =>
    await runHere(t, ['security', 'status', '--profile', folder.paths.profile, '--broker', address])
  await until(async () => {
    const { code, stdout } = await status()
    return code === 1 && stdout.includes('rejects the client console')
  })
  await writeFile(settings.oauthClientSecretFile, clientSecret)
  await t.resolves(until(async () => (await status()).code === 0))
})
