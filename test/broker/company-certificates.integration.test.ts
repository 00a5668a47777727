/** The files of a company's CA, made by `openssl`, from the broker's folder to a client's handshake. */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import tls from 'node:tls'
import t, { type Test } from 'tap'
import { ManualClock } from '../../src/base/clock.ts'
import { avoidedInterfaces } from '../../src/base/private-interfaces.ts'
import { brokerConfig } from '../../src/config/config.ts'
import { listenersOf } from '../../src/config/listeners.ts'
import { loginOutcomes, metrics } from '../../src/runtime/metrics/metrics.ts'
import { openClientTls } from '../../src/broker/security/open-tls.ts'
import { SecurityFilesReloader } from '../../src/broker/credentials/security-files-reloader.ts'
import { SavedFiles } from '../../src/storage/disk/saved-files.ts'
import { dayMs } from '../../src/cli/security/authority.ts'
import { securityOf, type TlsOptions } from '../../src/client/security/security-options.ts'
import { RingMQ } from '../../src/index.ts'
import { ffiProblem } from '../../src/runtime/linux/ffi.ts'
import { openSocket } from '../../src/net/node-sockets.ts'
import { Listener } from '../../src/net/listener.ts'
import { blocksIn } from '../../src/net/tls/key-files.ts'
import { tlsDependencies } from '../net/tls/dependencies.ts'
import { securityFolder } from '../security/kit.ts'
import { Issued } from '../security/openssl.ts'
import { until } from '../support/until.ts'
import { temporaryFolder } from './kit.ts'

const home = await temporaryFolder(t)
const root = new Issued(home, 'root')
const [ours, sister] = [root.issue('ours', 'authority', { key: 'rsa' }), root.issue('sister', 'authority')]
const [anna, ben, cousin] = [
  ours.issue('anna', 'client'),
  ours.issue('ben', 'client'),
  sister.issue('cousin', 'client')
]
const server = sister.issue('broker', 'server')
/** The flags for a list that is older than all others. */
const backdated = '-crldays 100 -crl_lastupdate 20200101000000Z'

type Contents = Record<string, string | Buffer | undefined>

/** Starts the listeners `default` and `web`, which greet every client that they admit. */
async function setUp (t: Test, contents: Contents = {}, dataDir = 'memory') {
  const folder = await securityFolder(t)
  const write = (changes: Contents): void => {
    for (const [name, content] of Object.entries(changes)) {
      const path = join(folder.paths.brokerDir, name)
      if (content === undefined) rmSync(path, { force: true })
      else writeFileSync(path, content, { mode: 0o600 })
    }
  }
  write({ 'cert.pem': server.chain, 'key.pem': server.key, 'ca.pem': ours.cert, ...contents })
  const config = brokerConfig({
    securityMode: 'on',
    securityDir: folder.paths.brokerDir,
    listeners: [{ name: 'default', auth: 'certificate' }, { name: 'web', protocol: 'http', bind: '127.0.0.1:0' }]
  })
  const dependencies = tlsDependencies()
  const clock = new ManualClock()
  clock.advance(dayMs) // certificates that a test issues later are valid too
  const stop = new AbortController()
  t.teardown(() => stop.abort())
  const savedFiles = new SavedFiles(dataDir, dependencies.logger)
  const reloader = await SecurityFilesReloader.start(config, {
    ...dependencies,
    clock,
    savedFiles,
    signal: stop.signal
  })
  savedFiles.open()
  const audited: string[] = []
  const front = openClientTls({
    ...dependencies,
    scheduler: {
      ...dependencies.scheduler,
      clock: { monotonicMs: () => performance.now(), wallMs: () => clock.wallMs() }
    },
    files: reloader.files,
    audit: { login: ({ principal, host }, { failure }) => audited.push(`${principal} ${host} ${failure}`) }
  })
  const ports = new Map<string, number>()
  for (const listener of listenersOf(config)) {
    const accept = front.before(listener, handle => {
      const socket = openSocket(handle, { buffer: () => new Uint8Array(100), callback: () => true })
      socket.on('error', () => {}).resume()
      socket.write(Buffer.from('hello'))
    })
    const open = await Listener.listen({ host: '127.0.0.1', port: 0, reusePort: false, onError: () => {}, accept })
    t.teardown(() => open.close())
    ports.set(listener.name, open.port)
  }
  /** Connects with the SDK's options, and returns the socket unless one side has refused the other. */
  const connect = async (options: TlsOptions = {}, listener = 'default'): Promise<tls.TLSSocket | undefined> => {
    const { tls: checked } = securityOf({ tls: { ca: root.cert, ...options } })
    const socket = tls.connect({ ...checked, host: '127.0.0.1', port: ports.get(listener) })
    t.teardown(() => socket.destroy())
    return await new Promise(resolve => {
      socket.on('data', () => resolve(socket)).on('error', () => {}).on('close', () => resolve(undefined))
    })
  }
  return {
    ...dependencies,
    clock,
    audited,
    savedFiles,
    folder,
    front,
    ports,
    revocations: () => reloader.files.current.tls!.revocations!,
    connect,
    admits: async (...clients: Issued[]) =>
      await Promise.all(clients.map(async c => await connect(c.tls) !== undefined)),
    served: async (listener?: string) => (await connect({}, listener))?.getPeerX509Certificate()!.serialNumber,
    /** Returns what the security status says afterwards, with the kind at the start of each line. */
    async change (changes: Contents = {}): Promise<string> {
      write(changes)
      await reloader.reload()
      const { problems, tlsReview } = reloader.files.current
      return Object.entries({ invalid: problems!, fault: tlsReview!.faults, warning: tlsReview!.warnings })
        .flatMap(([kind, texts]) => texts.map(text => `${kind}: ${text}`)).join('\n')
    }
  }
}

t.test('an intermediate alone admits its own clients, except the revoked ones, whose attempts are audited', async t => {
  const { admits, connect, change, audited, metrics: counters } = await setUp(t, { 'crl.pem': ours.list([ben]) })
  t.same(await admits(anna, ben), [true, false])
  t.match(audited, [`User:CN=ben 127.0.0.1 the client's certificate is invalid (CERT_REVOKED): serial ${ben.serial}`])
  t.equal(counters.at(metrics.logins, loginOutcomes.indexOf('rejected')), 1)
  t.same(await admits(cousin, anna.issue('admin', 'client'), ours.issue('host', 'server')), [false, false, false])
  t.notOk(await connect({ ...cousin.tls, cert: cousin.chain + root.cert + ours.cert }))
  t.ok(await connect({ cert: anna.cert, key: anna.key }), 'the client need not send the intermediate')
  t.ok(await connect({ ca: sister.cert }), 'the SDK trusts an intermediate alone too')
  t.notOk(await connect({ ca: ours.cert }))
  t.equal(await change(), '')
})

t.test("an intermediate alone admits only its own clients without Node's TLS contexts too", async t => {
  avoidedInterfaces.set('tls-contexts', 'the test avoids it')
  t.teardown(() => avoidedInterfaces.clear())
  const { admits, lines } = await setUp(t, { 'crl.pem': ours.list([ben]) })
  const others = [ben, cousin, anna.issue('admin', 'client'), ours.issue('host', 'server')]
  t.same(await admits(anna, ...others), [true, false, false, false, false])
  t.match(lines[0], /long certificate chain can stall this thread, because the test avoids it/)
})

t.test('a CA without a list, or with an expired one, locks nobody out and is reported', async t => {
  const { admits, change, clock } = await setUp(t, { 'ca.pem': ours.cert + sister.cert, 'crl.pem': ours.list([ben]) })
  t.match(await change(), /^warning: .*CN=sister has no revocation list[^\n]*$/)
  clock.advance(101 * dayMs)
  t.match(await change(), /^fault: .*list of "ours" has expired/m)
  t.same(await admits(anna, ben, cousin), [true, false, true])
  clock.advance(400 * dayMs)
  t.match(await change(), /^fault: every CA in ca.pem has expired/m)
})

t.test('a revoked intermediate admits nobody, whether the broker or the client has its certificate', async t => {
  const deep = sister.issue('team', 'authority')
  const member = deep.issue('member', 'client')
  const { admits, connect, change } = await setUp(t, { 'ca.pem': root.cert })
  t.ok(await connect({ key: member.key, cert: member.cert + root.cert + sister.cert + deep.cert }), 'in any order')
  t.ok(await connect({ ...member.tls, maxVersion: 'TLSv1.2' }))
  t.match(await change({ 'crl.pem': root.list([sister]) + ours.list([ben]) }), /"ours" applies, but its signature/)
  t.same(await admits(anna, ben, cousin, member), [true, false, false, false])
  t.match(await change({ 'ca.pem': deep.cert + root.cert + sister.cert }), /CN=sister is revoked/)
  for (const { cert, key } of [cousin, member]) t.notOk(await connect({ cert, key }))
})

t.test('a path that OpenSSL has not verified does not save a revoked CA', async t => {
  const limited = root.issue('limited', 'issuing')
  writeFileSync(join(limited.dir, 'sister.key'), sister.key)
  const forbidden = limited.openssl(
    'req -x509 -config openssl.cnf -extensions authority -key sister.key -subj /CN=sister -CA cert.pem -CAkey key.pem'
  )
  const { connect } = await setUp(t, { 'ca.pem': root.cert + sister.cert, 'crl.pem': root.list([sister]) })
  t.equal(await connect({ key: cousin.key, cert: `${cousin.cert}${forbidden}${limited.cert}` }) === undefined, true)
})

t.test('a delta list adds to the full one, and does not stand in for it', async t => {
  const { admits, change, clock } = await setUp(t, { 'ours+.crl': ours.list([anna], '-crldays 3 -crlexts delta') })
  t.match(await change(), /^warning: .*CN=ours has no revocation list/)
  t.equal(await change({ 'ours.crl': ours.list([ben], backdated) }), '')
  clock.advance(3 * dayMs)
  t.match(await change(), /^fault: ours\+.crl: .* has expired/)
  t.match(await change({ 'ours.crl': undefined }), /^fault: ours.crl: .* has vanished/m)
  t.same(await admits(anna, ben), [false, false])
})

t.test('a weekly list counts as expiring only when its successor is overdue', async t => {
  const { change, clock, metrics: counters } = await setUp(t, { 'crl.pem': ours.list([], '-crldays 7') })
  const daysLeft = async (changes?: Contents): Promise<number> => {
    await change(changes)
    return Math.round((counters.at(metrics.certificateExpiry) * 1000 - clock.wallMs()) / dayMs)
  }
  t.equal(await daysLeft(), 399)
  clock.advance(5.9 * dayMs)
  t.equal(await daysLeft(), 0)
  t.equal(await daysLeft({ 'next.crl': ours.list([], '-crldays 14') }), 393)
})

t.test("the SDK checks a broker's whole chain against the option crl", async t => {
  const { connect } = await setUp(t)
  const accepts = async (...crl: string[]) => await connect({ ca: root.cert + sister.cert, crl }) !== undefined
  t.same([await accepts(root.list(), sister.list()), await accepts(root.list([sister]), sister.list())], [true, false])
})

t.test('lists may be DER, large, in several files, and signed in other ways', async t => {
  const edwards = new Issued(home, 'edwards', { key: 'ed25519' })
  const many = Array.from({ length: 30_000 }, (_, index) => ({ serial: (0x10000000 + index).toString(16) }))
  ours.list([...many, ben], '-crldays 20000 -md sha384 -sigopt rsa_padding_mode:pss')
  const { admits, change } = await setUp(t, {
    'ca.pem': ours.cert + sister.cert + edwards.cert,
    'ours.crl': ours.openssl('crl -in crl.pem -outform der'),
    'crl.pem': edwards.list() + sister.list([cousin, anna], '-crldays 100 -md sha512')
  })
  t.same(await admits(anna, ben, cousin), [true, false, false], "a serial counts only in its own CA's list")
  t.equal(await change(), '')
})

t.test('no false, half-copied or vanished list admits a revoked certificate', async t => {
  const list = ours.list([ben])
  const der = ours.openssl('crl -in crl.pem -outform der')
  const { admits, change } = await setUp(t, { 'crl.pem': list })
  const cases: Array<[Contents[string], RegExp]> = [
    [new Issued(home, 'ours').list(), /^invalid: crl.pem .* signature is not from that CA/],
    [Buffer.from(der).fill(0, der.length - 8), /^invalid: crl.pem .* signature/],
    [der.subarray(0, -1), /^invalid: crl.pem is cut off/],
    [list.slice(0, 300), /^invalid: crl.pem must be PEM/],
    [sister.list() + list.slice(0, 8), /^invalid: crl.pem must be PEM/],
    [new X509Certificate(ours.cert).raw, /^invalid: crl.pem has a damaged/],
    [sister.list(), /^fault: .*"ours" has vanished/],
    [undefined, /^fault: .*"ours" has vanished/]
  ]
  for (const [content, expected] of cases) {
    t.match(await change({ 'crl.pem': content }), expected)
    t.same(await admits(anna, ben), [true, false])
  }
  t.equal(await change({ 'crl.pem': ours.list() }), '')
  t.same(await admits(ben), [true], 'the CA itself can take a revocation back')
})

t.test('a connection is closed when its certificate is revoked, loses its CA or expires, and only then', async t => {
  const { connect, change, clock, timers, audited } = await setUp(t, { 'ca.pem': root.cert })
  const brief = ours.issue('brief', 'client', { days: 3 })
  const [revoked, orphan, expiring, ...others] = await Promise.all(
    [ben, cousin, brief, ...Array<Issued>(10).fill(anna)].map(async client => (await connect(client.tls))!)
  )
  await Promise.all([once(revoked!, 'close'), change({ 'crl.pem': ours.list([ben]) })])
  await Promise.all([once(orphan!, 'close'), change({ 'ca.pem': ours.cert })])
  clock.advance(3 * dayMs)
  for (const { fire } of [...timers]) fire()
  await until(() => expiring!.closed)
  t.match(audited, { length: 3, 0: /ben.*REVOKED/, 1: /cousin.*UNTRUSTED/, 2: /brief.*EXPIRED/ })
  t.notOk(others.some(({ closed }) => closed))
  for (const socket of others) socket.destroy()
  await until(() => timers.size === 0)
})

t.test('certificates and keys are read as other tools save them', async t => {
  const rsa = sister.issue('rsa', 'server', { key: 'rsa' })
  const { change, served, admits } = await setUp(t, { 'crl.pem': ours.list(), 'key.password': '\ufeffsésame\r\n' })
  for (const own of [rsa, server]) {
    const store = own.keystore('sésame')
    const bags = own.openssl('pkcs12 -in store.p12 -passin pass:sésame -passout pass:sésame').toString()
    const windows = `\ufeff${bags.replaceAll('\n', '\r\n')}`
    const forms: Contents[] = [
      { 'cert.pem': undefined, 'key.pem': undefined, 'keystore.p12': store },
      { 'keystore.p12': undefined, 'cert.pem': windows, 'key.pem': Buffer.from(windows, 'utf16le') },
      { 'cert.pem': [root, sister, ours, own, sister].map(({ cert }) => cert.trim()).join('') },
      { 'key.pem': own.openssl('pkey -in key.pem -traditional -aes128 -passout pass:sésame') },
      { 'key.pem': own.openssl('pkcs8 -topk8 -in key.pem -outform der -passout pass:sésame') }
    ]
    for (const form of forms) {
      t.same([await change(form), await served(), await admits(cousin)], ['', own.serial, [false]])
    }
  }
})

t.test('a key that cannot be used keeps the previous one, and the message has the remedy', async t => {
  const { change, served } = await setUp(t)
  const other = sister.issue('other', 'server')
  const cases: Array<[Contents, RegExp]> = [
    [{ 'cert.pem': anna.chain, 'key.pem': anna.key }, /cert.pem does not allow server authentication/],
    [{ 'key.pem': other.openssl('pkey -in key.pem -aes128 -passout pass:right') }, /password into key.password/],
    [{ 'key.password': 'planted' }, /key.pem cannot be decrypted/],
    [{ 'cert.pem': undefined, 'keystore.p12': other.keystore('right') }, /p12 cannot be decrypted.*key.password/],
    [{ 'key.password': undefined }, /p12 cannot be decrypted/],
    [{ 'key.password': 'right', 'keystore.p12': other.keystore('right', '-legacy') }, /legacy cipher.*openssl pkcs12/],
    [{ 'keystore.p12': other.keystore('right').subarray(0, 500) }, /p12 is cut off/],
    [{ 'keystore.p12': other.keystore('right', '-nokeys') }, /must have a private key/],
    [{ 'keystore.p12': Buffer.from('feedfeed00000002', 'hex') }, /keytool -importkeystore/]
  ]
  for (const [contents, expected] of cases) {
    const status = await change(contents)
    t.match(status, expected)
    t.notMatch(status, /planted/)
    t.equal(await served(), server.serial)
  }
})

t.test('a listener can have a certificate of its own', async t => {
  const { change, served } = await setUp(t)
  const web = ours.issue('web', 'server')
  const both = async () => [await served(), await served('web')]
  t.match(await change({ 'web.cert.pem': web.chain }), /^invalid: web.key.pem is missing/)
  t.same(await both(), [server.serial, server.serial])
  await change({ 'web.key.pem': web.key })
  t.same(await both(), [server.serial, web.serial])
  await change({ 'web.cert.pem': undefined, 'web.key.pem': undefined })
  t.same(await both(), [server.serial, server.serial])
})

t.test('a renewed certificate without its intermediate gets a warning and an alert', async t => {
  const { change, served, lines, metrics: counters } = await setUp(t)
  const renewed = sister.issue('renewed', 'server')
  t.match(await change({ 'cert.pem': renewed.cert, 'key.pem': renewed.key }), /^warning: .* lacks its issuer "sister"/m)
  await change()
  t.equal(lines.filter(line => line.includes('lacks its issuer')).length, 1)
  t.equal(counters.at(metrics.incompleteChains), 1)
  t.equal(await served(), renewed.serial, 'the previous chain completes it')
  await change({ 'cert.pem': server.cert, 'key.pem': server.key })
  t.same([await served(), counters.at(metrics.incompleteChains)], [server.serial, 1], 'and the next one too')
  await change({ 'ca.pem': ours.cert + sister.cert })
  t.same([await served(), counters.at(metrics.incompleteChains)], [server.serial, 0], 'ca.pem completes the chain')
})

t.test("the SDK's error names a missing intermediate as a possible cause", async t => {
  const { ports } = await setUp(t, { 'cert.pem': server.cert })
  await using client = new RingMQ({ brokers: `127.0.0.1:${ports.get('default')}`, tls: { ca: root.cert } })
  await t.rejects(client.admin().listTopics(), /add the missing intermediate/)
})

t.test('a renewal that clients would reject does not replace a working certificate', async t => {
  const { change, served } = await setUp(t)
  const [astray, bare] = [sister.issue('astray', 'elsewhere'), root.issue('next', 'authority').issue('bare', 'server')]
  t.match(await change({ 'cert.pem': astray.chain, 'key.pem': astray.key }), /^invalid: cert.pem does not cover/)
  t.match(await change({ 'cert.pem': bare.cert, 'key.pem': bare.key }), /^invalid: .* lacks its issuer "next"/)
  t.match(await change({ 'default.keystore.p12': astray.keystore('') }), /^invalid: default.keystore.p12 does not/m)
  t.equal(await served(), server.serial)
  await change({ 'cert.pem': bare.chain })
  t.equal(await served(), bare.serial)
})

t.test('a list with an earlier date or a lower number takes no revocation back', async t => {
  const newest = ours.list([ben])
  const { admits, change, connect, folder, revocations } = await setUp(t, { 'crl.pem': newest })
  const before = revocations()
  const older = ours.list([], backdated)
  t.match(await change({ 'crl.pem': older }), /^fault: crl.pem: .*"ours" was replaced by an older one/)
  t.same([await admits(anna, ben), revocations()], [[true, false], before])
  t.equal(await change({ 'crl.pem': newest, 'old.crl': older }), '')

  const leaked = await folder.clientCertificate('leaked')
  const first = blocksIn({ name: 'list', bytes: Buffer.from(await folder.authority.revocationList([])) }, 'X509 CRL')
  await change({
    'ca.pem': ours.cert + folder.ca,
    'own.crl': await folder.authority.revocationList([leaked.cert], first)
  })
  t.match(await change({ 'own.crl': await folder.authority.revocationList([]) }), /^fault: own.crl: .* an older one/)
  t.notOk(await connect(leaked))
})

t.test('the last good list outlasts a restart, unless it was removed', async t => {
  const dataDir = await temporaryFolder(t)
  mkdirSync(join(dataDir, 'meta'))
  const [older, newest] = [ours.list([], backdated), ours.list([ben])]
  const damaged = newest.slice(0, 300)
  const restart = async (list: string | undefined, changes?: Contents) => {
    const { admits, change, lines, savedFiles } = await setUp(t, { 'crl.pem': list }, dataDir)
    const [log, status] = [lines.join('\n'), await change(changes)]
    await savedFiles.close()
    return { admitted: await admits(anna, ben), status, log }
  }
  await t.rejects(restart(damaged), /crl.pem must be PEM/, 'without a copy, a damaged list stops the start')
  await restart(older, { 'crl.pem': newest })
  for (let round = 0; round < 2; round++) {
    t.match(await restart(older), { admitted: [true, false], status: /^fault: .* replaced by an older one/ })
    t.match(await restart(damaged), { admitted: [true, false], status: /^invalid: crl.pem/, log: /previous content/ })
  }
  await t.rejects(setUp(t, { 'crl.pem': damaged, 'ca.pem': ours.cert + sister.cert }, dataDir), /crl.pem must be PEM/)
  t.match(await restart(damaged, { 'crl.pem': newest }), { admitted: [true, false], status: /^$/ })
  t.match(await restart(undefined), { admitted: [true, true], log: /"ours" was removed, so its revocations no longer/ })
  t.match(await restart(older), { admitted: [true, true], status: /^(?!.*older one)/ }, 'the removal is final')
})

t.test('an intermediate that only clients know is reported while it lacks a list', async t => {
  const { admits, change, front, lines } = await setUp(t, { 'ca.pem': root.cert })
  t.same([await admits(cousin), front.warnings()], [[true], []], 'no lists are in use')
  await change({ 'crl.pem': ours.list() })
  await admits(anna, cousin, cousin)
  t.match(front.warnings(), { length: 1, 0: /"sister", which has no revocation list/ })
  t.equal(lines.filter(line => line.includes('has logged in through')).length, 1)
  await change({ 'sister.crl': sister.list() })
  t.same(front.warnings(), [])
})

t.test('OpenSSL follows a chain through at most three intermediates', { skip: ffiProblem() ?? false }, async t => {
  const { admits, connect, lines } = await setUp(t)
  const third = ['a', 'b', 'c'].reduce((issuer, name) => issuer.issue(name, 'authority'), ours)
  t.same(await admits(third.issue('near', 'client'), third.issue('d', 'authority').issue('far', 'client')), [
    true,
    false
  ])
  t.notOk(await connect({ key: anna.key, cert: [anna.cert + ours.cert.repeat(80)] }))
  await until(() => lines.some(line => line.includes('EXCESSIVE_MESSAGE_SIZE')))
})

t.test('the SDK opens encrypted keys and PKCS #12, or names the remedy', async t => {
  const { connect, audited } = await setUp(t, { 'crl.pem': ours.list([ben]) })
  const encrypted = { cert: ben.cert, key: ben.openssl('pkey -in key.pem -aes128 -passout pass:right') }
  for (const options of [encrypted, { pfx: ben.keystore('right') }]) {
    await connect({ ...options, passphrase: 'right' })
    t.match(audited.pop(), /^User:CN=ben/)
    for (const passphrase of ['wrong', undefined]) {
      await t.rejects(connect({ ...options, passphrase }), /tls.passphrase/)
    }
  }
  await t.rejects(connect({ pfx: ben.keystore('right', '-legacy'), passphrase: 'right' }), /openssl pkcs12 -legacy/)
  await t.rejects(connect({ pfx: 'client.p12' }), /readFileSync/)
  await t.rejects(connect({ cert: anna.chain, key: ben.key }), /must have the certificate of tls.key/)
  await connect({ cert: ours.cert + ben.cert, key: ben.key })
  t.match(audited.pop(), /^User:CN=ben/, 'the chain may have any order')
})
