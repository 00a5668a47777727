import { rm, writeFile } from 'node:fs/promises'
import t from 'tap'
import { SignInWatch } from '../../src/broker/sign-in-watch.ts'
import { SecurityFiles } from '../../src/security/security-files.ts'
import { clientSecret, startProvider } from '../console/browser/provider.ts'
import { securityFolder } from '../security/kit.ts'

const folder = await securityFolder(t)
const { issuer, settings, faults } = await startProvider(t, folder, 'https://console.test/mq')
const logger = { info: () => {}, error: () => {} }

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
    t.match(await new SignInWatch({ ...settings, ...change }, new SecurityFiles(), logger).check(), problem)
  }
})

t.test('the last good secret outlasts a bad file and an outage', async t => {
  const files = new SecurityFiles()
  const watch = new SignInWatch(settings, files, logger)
  const file = settings.oauthClientSecretFile
  t.equal(await watch.check(), undefined)
  faults.isDown = true
  t.match(await watch.check(), /openid-configuration failed/)
  faults.isDown = false
  await writeFile(file, 'wrong')
  t.match(await watch.check(), /with the secret in .*client.secret.*stays in use/)
  await rm(file)
  t.match(await watch.check(), /client.secret is missing or empty.*stays in use/)
  t.equal(files.current.providerAccess?.secret, clientSecret)
  await writeFile(file, clientSecret)
  t.equal(await watch.check(), undefined)
})
