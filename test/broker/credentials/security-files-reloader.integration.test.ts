/** Reading and reloading the files in `security.dir`. */
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ManualClock } from '../../../src/base/clock.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { metrics } from '../../../src/runtime/metrics/metrics.ts'
import { SecurityFilesReloader } from '../../../src/broker/credentials/security-files-reloader.ts'
import { dayMs } from '../../../src/cli/security/authority.ts'
import { tlsDependencies } from '../../net/tls/dependencies.ts'
import { selfSigned } from '../../net/tls/self-signed.ts'
import { securityFolder } from '../../security/kit.ts'

const folder = await securityFolder(t)
const names = ['cert.pem', 'key.pem', 'ca.pem', 'cluster.secret', 'admin.scram']
const valid = Object.fromEntries(names.map(name => [name, readFileSync(join(folder.paths.brokerDir, name), 'utf8')]))
const secretLine = (fill: number): string => `${Buffer.alloc(32, fill).toString('base64')}\n`

type Texts = Record<string, string | undefined>

/** Lays the files out as Kubernetes does: each is a link into a folder that is swapped as a whole. */
function mount (t: Test, texts: Texts, settings: Parameters<typeof brokerConfig>[0] = {}) {
  const dir = t.testdir()
  let [version, current] = [0, valid as Texts]
  const write = (changes: Texts): void => {
    current = { ...current, ...changes }
    mkdirSync(join(dir, `${++version}`))
    for (const [name, text] of Object.entries(current)) {
      if (text !== undefined) writeFileSync(join(dir, `${version}`, name), text, { mode: 0o600 })
    }
    symlinkSync(`${version}`, join(dir, 'next'))
    renameSync(join(dir, 'next'), join(dir, 'data'))
    rmSync(join(dir, `${version - 1}`), { recursive: true, force: true })
  }
  write(texts)
  for (const name of [...names, 'crl.pem']) symlinkSync(join('data', name), join(dir, name))
  const stop = new AbortController()
  t.teardown(() => stop.abort())
  const dependencies = { ...tlsDependencies(), clock: new ManualClock(), signal: stop.signal }
  const config = brokerConfig({ securityMode: 'on', securityDir: dir, ...settings })
  return { ...dependencies, dir, write, start: async () => await SecurityFilesReloader.start(config, dependencies) }
}

t.test('files from a Windows editor are read, and bundles are split', async t => {
  const other = await selfSigned([{ O: ['Other'] }, { CN: ['CA'] }])
  const crl = await folder.authority.revocationList([])
  const texts = { ...valid, 'ca.pem': `${folder.ca}# other\n${other.cert}`, 'crl.pem': crl + crl }
  const { start } = mount(
    t,
    Object.fromEntries(
      Object.entries({ ...texts, 'cluster.secret': `${secretLine(1)}${secretLine(2)}\n` })
        .map(([name, text]) => [name, `\ufeff${text.replaceAll('\n', '\r\n')}`])
    )
  )
  const { tls, clusterSecrets, adminVerifiers } = (await start()).files.current
  t.same([tls!.cert, tls!.ca.length, tls!.crl.length], [valid['cert.pem'], 2, 2])
  const authorities = [{ file: 'ca.pem' }, { file: 'ca.pem', subject: 'CN=CA,O=Other' }]
  const list = { file: 'crl.pem', expiresAtMs: folder.authority.expiresMs }
  t.match(tls!.certificates, [{ file: 'cert.pem' }, ...authorities, list, list])
  t.same(clusterSecrets, [1, 2].map(fill => new Uint8Array(32).fill(fill)))
  t.same(adminVerifiers, valid['admin.scram']!.trim().split('\n'))
})

t.test('a start with an invalid file fails, and names the file without quoting it', async t => {
  const other = await folder.serverCertificate()
  const cases: Array<[Texts, RegExp]> = [
    [{ 'cert.pem': undefined }, /cert.pem is missing; copy it/],
    [{ ...Object.fromEntries(names.map(name => [name, undefined])), 'ca.pem': folder.ca }, /has none .* DIR\/broker/],
    [{ 'cert.pem': valid['cert.pem']! + other.cert.slice(0, 200) }, /cert.pem must be PEM text with complete blocks/],
    [{ 'key.pem': other.key }, /key.pem is not the key/],
    [{ 'key.pem': 'planted' }, /key.pem must be a PEM private key/],
    [{ 'ca.pem': '-----BEGIN CERTIFICATE-----\nplanted\n-----END CERTIFICATE-----' }, /ca.pem has a damaged/],
    [{ 'crl.pem': '' }, /crl.pem must be PEM/],
    [{ 'crl.pem': '-----BEGIN X509 CRL-----\nplanted\n-----END X509 CRL-----' }, /crl.pem has a damaged/],
    [{ 'cluster.secret': '' }, /cluster.secret must have/],
    [{ 'cluster.secret': 'planted' }, /cluster.secret must have/],
    [{ 'cluster.secret': 'planted words are long enough, but they are not in base64 at all' }, /cluster.secret must/],
    [{ 'cluster.secret': secretLine(1).repeat(3) }, /cluster.secret must have/],
    [{ 'admin.scram': 'planted' }, /admin.scram must have/],
    [{ 'admin.scram': valid['admin.scram']!.repeat(2) }, /admin.scram must have/]
  ]
  const { write, start } = mount(t, {})
  await t.test('no folder', async t => {
    await t.rejects(mount(t, {}, { securityDir: join(folder.dir, 'nope') }).start(), /nope: the folder does not exist/)
  })
  for (const [texts, expected] of cases) {
    write({ ...valid, 'crl.pem': undefined, ...texts })
    const message = await start().then(() => 'started', (error: Error) => error.message)
    t.match(message, expected)
    t.notMatch(message, /planted/)
  }
})

t.test('only the files that the settings need must exist', async t => {
  const pair = { 'ca.pem': undefined, 'cluster.secret': undefined, 'admin.scram': undefined }
  await t.test('TLS alone', async t => {
    const { tls, clusterSecrets } = (await mount(t, pair, { securityMode: 'off' }).start()).files.current
    t.strictSame([tls!.ca, clusterSecrets], [[], undefined])
  })
  await t.test('client certificates', async t => {
    const listeners = [{ name: 'default', auth: 'certificate' }]
    await t.rejects(mount(t, { 'ca.pem': undefined }, { listeners }).start(), /ca.pem is missing/)
  })
})

t.test('a bad pair keeps the old one and raises an alert, while other changes apply', async t => {
  const { write, start, lines, metrics: counters } = mount(t, {})
  const reloader = await start()
  const first = reloader.files.current
  await reloader.reload()
  t.equal(reloader.files.current, first, 'unchanged files cause no update')
  const renewed = await folder.serverCertificate(undefined, 90 * dayMs)
  write({ 'cert.pem': renewed.cert, 'crl.pem': await folder.authority.revocationList([]) })
  await reloader.reload()
  await reloader.reload()
  t.match(reloader.files.current.tls, { cert: valid['cert.pem'], crl: { length: 1 } })
  t.equal(reloader.files.current.clusterSecrets, first.clusterSecrets)
  t.equal(lines.filter(line => /key.pem is not the key.*keeps using the previous/.test(line)).length, 1)
  t.equal(counters.at(metrics.securityFilesInvalid), 1)
  t.match(reloader.files.current.problems, [/key.pem is not the key/])
  write({ 'key.pem': renewed.key, 'cluster.secret': secretLine(7) })
  await reloader.reload()
  t.match(reloader.files.current, { tls: renewed, clusterSecrets: [{ 0: 7 }] })
  t.equal(counters.at(metrics.securityFilesInvalid), 0)
  t.same(reloader.files.current.problems, [])
  write({ 'cluster.secret': undefined })
  await reloader.reload()
  t.match(reloader.files.current.clusterSecrets, [{ 0: 7 }], 'a file that vanishes opens nothing')
  t.equal(counters.at(metrics.securityFilesInvalid), 1)
})

t.test('expiry is announced daily, and a certificate replaces another only while it is valid', async t => {
  const { cert, key } = await folder.serverCertificate(undefined, 31 * dayMs)
  const { write, start, lines, clock, metrics: counters } = mount(t, { 'cert.pem': cert, 'key.pem': key })
  const reloader = await start()
  t.equal(Math.round((counters.at(metrics.certificateExpiry) * 1000 - clock.wallMs()) / dayMs), 31)
  for (const days of [0, 2, 0.5, 30]) {
    clock.advance(days * dayMs)
    await reloader.reload()
  }
  t.same(lines.flatMap(line => /(?<=\) )(expires soon|has expired)/.exec(line)?.[0] ?? []), [
    'expires soon',
    'has expired'
  ])
  await t.resolves(start(), 'the broker still starts, and can replicate')
  const early = await selfSigned([{ CN: ['b'] }], { fromMs: clock.wallMs() + dayMs })
  for (const identity of [await folder.serverCertificate(), early]) {
    write({ 'cert.pem': identity.cert, 'key.pem': identity.key })
    await reloader.reload()
    t.equal(reloader.files.current.tls!.cert, cert)
  }
  clock.advance(2 * dayMs)
  await reloader.reload()
  t.equal(reloader.files.current.tls!.cert, early.cert)
})

t.test('the first expiry of any file counts', async t => {
  const short = await folder.clientCertificate('short', 3 * dayMs)
  const { start, lines, clock, metrics: counters } = mount(t, { 'ca.pem': folder.ca + short.cert })
  await start()
  t.equal(Math.round((counters.at(metrics.certificateExpiry) * 1000 - clock.wallMs()) / dayMs), 3)
  t.match(lines, [/^ca.pem \(CN=short\) expires soon/])
})

t.test('a certificate that clients may reject, and secrets that everybody can read, get one warning', async t => {
  const { dir, write, start, lines } = mount(t, {}, { advertisedAddr: 'mq.test' })
  const reloader = await start()
  const news = (): string[] => lines.splice(0).filter(line => !line.includes('reloaded'))
  t.match(news(), { length: 1, 0: /does not cover .* "ringmq security renew DIR mq.test"/ })
  const replace = async (issuer: typeof folder, host: string): Promise<string[]> => {
    const { cert, key } = await issuer.serverCertificate([host], 90 * dayMs)
    write({ 'cert.pem': cert, 'key.pem': key })
    await reloader.reload()
    return news()
  }
  t.same(await replace(folder, 'mq.test'), [])
  t.match(await replace(folder, 'other.test'), [/does not cover.* keeps using the previous/])
  t.match(await replace(await securityFolder(t), 'mq.test'), [/another issuer/, /lacks its issuer/])
  for (const name of ['key.pem', 'admin.scram', 'cert.pem']) chmodSync(join(dir, name), 0o644)
  await reloader.reload()
  await reloader.reload()
  t.match(news(), { length: 1, 0: /mode of key.pem, admin.scram lets every user read/ })
})
