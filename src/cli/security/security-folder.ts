/**
 * The folder that `ringmq security init` writes. Its subfolder `broker` is the part that brokers get: it has neither
 * the CA's key nor the administrator's password.
 */
import { createPrivateKey, randomBytes } from 'node:crypto'
import { appendFileSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { formatAddress, type HostPort } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { scramMechanisms } from '../../security/sasl/mechanisms.ts'
import { formatVerifier, makeVerifier } from '../../security/sasl/scram-keys.ts'
import { adminUser } from '../../security/caller.ts'
import { CliError } from '../failure.ts'
import { createFiles, type NewFile, readText, replaceFiles } from '../secret-files.ts'
import { Authority, dayMs, type Identity } from './authority.ts'
import { parseHosts, readCertificates } from './certificate-hosts.ts'
import { newClusterSecret } from './secret-rotation.ts'

export const securityPaths = (dir: string) => ({
  ca: join(dir, 'ca.pem'),
  caKey: join(dir, 'ca.key'),
  clientProperties: join(dir, 'client.properties'),
  profile: join(dir, 'profile.yaml'),
  adminPassword: join(dir, 'admin.password'),
  /** The new cluster secret. This file exists only while the secret is being rotated. */
  nextSecret: join(dir, 'next.secret'),
  /** The new CA and its key, which exist only while the CA is being replaced. An external CA has no key here. */
  nextCa: join(dir, 'next-ca.pem'),
  nextCaKey: join(dir, 'next-ca.key'),
  clients: join(dir, 'clients'),
  brokerDir: join(dir, 'broker'),
  brokerCa: join(dir, 'broker', 'ca.pem'),
  brokerCert: join(dir, 'broker', 'cert.pem'),
  brokerKey: join(dir, 'broker', 'key.pem'),
  clusterSecret: join(dir, 'broker', 'cluster.secret'),
  adminScram: join(dir, 'broker', 'admin.scram'),
  crl: join(dir, 'broker', 'crl.pem')
})

/** The secrets are named one by one, and appended, because the folder may hold other files and their rules. */
const ignoredByGit = `
# The secrets of RingMQ
/admin.password
/broker/
/ca.key
/client.properties
/clients/
/next-ca.key
/next.secret
/retired/
`

/** Every broker certificate covers these hosts, because the default advertised address and health probes use them. */
const loopbackHosts = ['localhost', '127.0.0.1', '::1']

/**
 * Writes a CA, the brokers' files and the administrator's credentials.
 *
 * @param hosts  the names by which clients reach the brokers, each as HOST or HOST:PORT
 * @throws CliError  a host is invalid, or one of the files exists; nothing was written
 */
export async function initSecurity (dir: string, hosts: readonly string[]): Promise<void> {
  const addresses = parseHosts(hosts)
  const concrete = addresses.filter(({ host }) => !host.startsWith('*'))
  const brokers = concrete.length > 0 ? concrete : parseHosts(['localhost'])
  const paths = securityPaths(dir)
  const authority = await Authority.create()
  const ca = authority.identity
  const broker = await issueForBrokers(authority, addresses.map(({ host }) => host))
  const password = newPassword()
  createFiles([
    { path: paths.caKey, text: ca.key },
    { path: paths.ca, text: ca.cert, isPublic: true },
    { path: paths.adminPassword, text: `${password}\n` },
    { path: paths.clientProperties, text: clientProperties(brokers, ca.cert, password) },
    { path: paths.profile, text: profile(brokers) },
    { path: paths.brokerCa, text: ca.cert, isPublic: true },
    { path: paths.brokerCert, text: broker.cert, isPublic: true },
    { path: paths.brokerKey, text: broker.key },
    { path: paths.clusterSecret, text: `${newClusterSecret()}\n` },
    { path: paths.adminScram, text: await verifiers(password) }
  ], 'name another folder, or use security renew to change the hosts')
  appendFileSync(join(dir, '.gitignore'), ignoredByGit)
}

/** Issues the certificate that all brokers share. The default validity stays below Apple's limit of 825 days. */
export async function issueForBrokers (
  authority: Authority,
  hosts: readonly string[],
  validMs = 730 * dayMs
): Promise<Identity> {
  const all = [...new Set([...hosts, ...loopbackHosts])]
  return await authority.issue({ commonName: 'RingMQ broker', hosts: all, validMs })
}

/**
 * Opens the folder's CA for signing. During a CA replacement, it opens the new CA if `isWanted` accepts that one.
 * @throws CliError  the folder has no usable CA
 */
export function openAuthority (dir: string, isWanted: (next: Authority) => boolean = () => true): Authority {
  const { ca, caKey, nextCa, nextCaKey } = securityPaths(dir)
  const next = existsSync(nextCa) && existsSync(nextCaKey) ? authorityIn(nextCa, nextCaKey) : undefined
  return next !== undefined && isWanted(next) ? next : authorityIn(ca, caKey)
}

function authorityIn (ca: string, caKey: string): Authority {
  if (!existsSync(caKey)) {
    throw new CliError(`there is no ${caKey}; name the folder that security init wrote, or use your own CA's tools`)
  }
  const [certificates, key] = [readCertificates(ca), readText(caKey, "the CA's key")]
  let authority: Authority
  try {
    const own = certificates.find(certificate => certificate.checkPrivateKey(createPrivateKey(key)))
    authority = new Authority({ cert: String(own ?? certificates[0]), key })
  } catch (error) {
    throw new CliError(`${ca} and ${caKey} are not a CA from security init: ${(error as Error).message}`)
  }
  if (authority.expiresMs > systemClock.wallMs()) return authority
  throw new CliError(`the CA in ${ca} has expired; replace it with security rotate-ca`)
}

/** Gives the administrator a new password in all files that depend on it. */
export async function resetAdminPassword (dir: string): Promise<void> {
  const { adminScram, adminPassword, clientProperties } = securityPaths(dir)
  if (!existsSync(adminScram)) throw new CliError(`there is no ${adminScram}; name the folder that security init wrote`)
  const password = newPassword()
  const properties = [clientProperties].filter(existsSync).map(path => ({
    path,
    text: readText(path, "Kafka's properties").replace(/(?<=username="admin"\s+password=")[^"]*/, password)
  }))
  replaceFiles([
    { path: adminPassword, text: `${password}\n` },
    ...properties,
    { path: adminScram, text: await verifiers(password) }
  ])
}

/** Returns a random password in hex, which needs no escaping in any configuration and never looks like a flag. */
const newPassword = (): string => randomBytes(20).toString('hex')

async function verifiers (password: string): Promise<string> {
  const lines = scramMechanisms.map(async name => `${formatVerifier(name, await makeVerifier(name, password))}\n`)
  return (await Promise.all(lines)).join('')
}

/** Returns client.properties with the CA embedded, because Kafka resolves relative paths from the working folder. */
const clientProperties = (
  brokers: readonly HostPort[],
  ca: string,
  password: string
): string => `# The administrator's settings for Kafka's tools (--command-config). This file contains the password.
bootstrap.servers=${brokers.map(formatAddress).join(',')}
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=${loginModule} required username="${adminUser}" password="${password}";
ssl.truststore.type=PEM
${trustProperty(ca)}
`

const trustProperty = (ca: string): string => `ssl.truststore.certificates=${ca.trim().replaceAll('\n', '\\n\\\n  ')}`

/** Returns new contents for ca.pem and client.properties, so that clients trust exactly the CAs in `ca`. */
export function clientTrustFiles (dir: string, ca: string): NewFile[] {
  const paths = securityPaths(dir)
  const properties = [paths.clientProperties].filter(existsSync).map(path => ({
    path,
    text: readText(path, "Kafka's properties").replace(/^ssl\.truststore\.certificates=(.*\\\n)*.*/m, trustProperty(ca))
  }))
  return [...properties, { path: paths.ca, text: ca, isPublic: true }]
}

const loginModule = 'org.apache.kafka.common.security.scram.ScramLoginModule'

const profile = (
  brokers: readonly HostPort[]
): string => `# The administrator's profile for the ringmq command (--profile). Paths are relative to this file.
broker_addrs: ${JSON.stringify(brokers.map(formatAddress))}
tls:
  ca_file: ca.pem
sasl:
  username: ${adminUser}
  password_file: admin.password
`
