/** The commands that change a folder with several CAs, judged by what a broker makes of its files. */
import { X509Certificate } from 'node:crypto'
import { appendFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { readFiles } from '../../../src/broker/credentials/read-security-files.ts'
import { parseTrust } from '../../../src/broker/credentials/tls-trust.ts'
import { readKafkaProperties } from '../../../src/cli/profiles/kafka-properties.ts'
import { credentialsOf } from '../../../src/cli/profiles/profile.ts'
import { hostsIn, readCertificate } from '../../../src/cli/security/certificate-hosts.ts'
import { securityFolder } from '../../security/kit.ts'
import { Issued } from '../../security/openssl.ts'
import { runHere } from '../in-process.ts'

const read = (path: string): string => readFileSync(path, 'utf8')

async function setUp (t: Test) {
  const folder = await securityFolder(t, ['mq.test'])
  const { dir, paths } = folder
  const run = async (command: string, ...args: string[]) => await runHere(t, ['security', command, dir, ...args])
  return {
    ...folder,
    run,
    company: new Issued(dir, 'company'),
    async issue (name: string): Promise<string> {
      await run('issue', name)
      return join(paths.clients, name, 'cert.pem')
    },
    async verdicts (...files: string[]): Promise<string[]> {
      const { clients } = await parseTrust(await readFiles(paths.brokerDir, ['ca.pem', 'crl.pem']), true)
      return files.map(file => clients.check([readCertificate(file)], Date.now()))
        .map(result => typeof result === 'number' ? 'valid' : result)
    }
  }
}

t.test("revoke keeps earlier revocations and other CAs' lists", async t => {
  const { paths, run, issue, company, verdicts } = await setUp(t)
  const [leaked, retired, gone] = [await issue('leaked'), await issue('retired'), company.issue('gone', 'client')]
  await run('revoke', leaked)
  appendFileSync(paths.brokerCa, company.cert)
  writeFileSync(paths.crl, company.list([gone]) + read(paths.crl))
  t.match(await run('revoke', retired), { code: 0 })
  t.same(await verdicts(leaked, retired, join(gone.dir, 'cert.pem')), Array(3).fill('CERT_REVOKED'))
  const cut = read(paths.crl).slice(0, -50)
  writeFileSync(paths.crl, cut)
  t.match(await run('revoke', retired), { code: 1, stderr: /crl.pem: it must be PEM/ })
  t.equal(read(paths.crl), cut)
})

t.test('revoke extends a list with more than a thousand entries', async t => {
  const { paths, run, issue, company, verdicts } = await setUp(t)
  for (const path of [paths.ca, paths.brokerCa]) writeFileSync(path, company.cert)
  writeFileSync(paths.caKey, company.key)
  const [first, last] = [company.issue('first', 'client'), await issue('last')]
  const many = Array.from({ length: 1500 }, (_, index) => ({ serial: String(1000 + index) }))
  writeFileSync(paths.crl, company.list([first, ...many]))
  t.match(await run('revoke', last), { code: 0 })
  t.same(await verdicts(join(first.dir, 'cert.pem'), last), ['CERT_REVOKED', 'CERT_REVOKED'])
})

t.test('rotate-ca takes its steps in order, repeats them harmlessly, and keeps other CAs', async t => {
  const { dir, paths, ca, authority, run, issue, company, verdicts } = await setUp(t)
  const [before, leaked] = [await issue('before'), await issue('leaked')]
  appendFileSync(paths.brokerCa, company.cert)
  t.match(await run('rotate-ca', 'swap'), { stderr: /the next step is add/ })
  await run('rotate-ca', 'add')
  t.match(await run('rotate-ca', 'add'), { code: 0, stdout: /3 CAs[^]*rotate-ca .* swap/ })
  const next = read(paths.nextCa)
  const [after, lost] = [await issue('after'), await issue('lost')]
  for (const file of [leaked, lost]) await run('revoke', file)
  t.same(await verdicts(before, after, leaked, lost), ['valid', 'valid', 'CERT_REVOKED', 'CERT_REVOKED'])
  t.equal(read(join(after, '..', 'ca.pem')), ca + next)
  t.match(await run('renew'), { code: 0 })
  t.ok(authority.hasIssued(read(paths.brokerCert)), 'a renewal does not swap before the clients are ready')
  t.match(await run('rotate-ca', 'remove'), { stderr: /the next step is swap/ })
  t.same(await run('rotate-ca', 'swap'), await run('rotate-ca', 'swap'))
  t.ok(readCertificate(paths.brokerCert).verify(new X509Certificate(next).publicKey))
  t.equal(hostsIn(readCertificate(paths.brokerCert))[0], 'mq.test')
  t.match(await run('rotate-ca', 'remove'), { code: 0 })
  t.same(await verdicts(before, after, lost, await issue('later')), [
    'CERT_UNTRUSTED',
    'valid',
    'CERT_REVOKED',
    'valid'
  ])
  t.same([read(paths.ca), read(paths.brokerCa)], [next, company.cert + next])
  t.equal((await credentialsOf(readKafkaProperties(paths.clientProperties))).tls!.ca, next)
  t.equal(readdirSync(join(dir, 'retired')).length, 2)
})

t.test("rotate-ca moves to a company's CA once the brokers' certificate is from it", async t => {
  const { paths, run, issue, company } = await setUp(t)
  await run('revoke', await issue('leaked'))
  const server = company.issue('servers', 'authority').issue('broker', 'server')
  t.match(await run('rotate-ca', 'add', '--ca', join(server.dir, 'cert.pem')), { stderr: /CN=broker is no CA/ })
  t.match(await run('rotate-ca', 'add', '--ca', join(company.dir, 'cert.pem')), { code: 0 })
  writeFileSync(paths.brokerKey, server.key)
  writeFileSync(paths.brokerCert, server.cert)
  t.match(await run('rotate-ca', 'swap'), { stderr: /include its intermediates/ })
  writeFileSync(paths.brokerCert, server.chain)
  t.match(await run('rotate-ca', 'swap'), { code: 0, stdout: server.serial })
  t.match(await run('rotate-ca', 'remove'), { code: 0, stdout: /delete crl.pem on every broker/ })
  t.same([read(paths.brokerCa), existsSync(paths.caKey)], [company.cert, false])
})

t.test("rotate-ca lets only the issuing CA's clients in, and removes the old root's intermediates", async t => {
  const { dir, paths, run, company } = await setUp(t)
  const moveTo = async (root: Issued, name: string): Promise<void> => {
    const [people, server] = [root.issue(name, 'authority'), root.issue('servers', 'authority').issue('mq', 'server')]
    const before = read(paths.brokerCa)
    writeFileSync(join(dir, 'new.pem'), root.cert + people.cert)
    t.match(await run('rotate-ca', 'add', '--ca', join(dir, 'new.pem')), { code: 0, stdout: `\n  CN=${name}\n` })
    t.equal(read(paths.brokerCa), before + people.cert)
    const list = people.list()
    appendFileSync(paths.crl, list)
    writeFileSync(paths.brokerCert, server.chain)
    writeFileSync(paths.brokerKey, server.key)
    for (const step of ['swap', 'remove']) t.match(await run('rotate-ca', step), { code: 0 })
    t.same([paths.ca, paths.brokerCa, paths.crl].map(read), [root.cert + people.cert, people.cert, list])
  }
  await moveTo(company, 'first')
  await moveTo(company, 'second')
  writeFileSync(paths.ca, company.cert)
  await moveTo(new Issued(dir, 'successor'), 'third')
})
