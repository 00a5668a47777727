/**
 * The folder that `ringmq security init` writes. Its subfolder `broker` is the part that brokers get: it has neither
 * the CA's key nor the administrator's password.
 */
import { createHash, createHmac, pbkdf2Sync, randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { formatAddress, type HostPort, parseAddress } from '../../base/address.ts'
import { Authority, dayMs, type Identity } from './authority.ts'
import { createFiles } from './folder-files.ts'

/** Returns the paths of the files in a security folder. */
export const securityPaths = (dir: string) => ({
  ca: join(dir, 'ca.pem'),
  caKey: join(dir, 'ca.key'),
  clientProperties: join(dir, 'client.properties'),
  profile: join(dir, 'profile.yaml'),
  adminPassword: join(dir, 'admin.password'),
  brokerDir: join(dir, 'broker'),
  brokerCa: join(dir, 'broker', 'ca.pem'),
  brokerCert: join(dir, 'broker', 'cert.pem'),
  brokerKey: join(dir, 'broker', 'key.pem'),
  clusterSecret: join(dir, 'broker', 'cluster.secret'),
  adminScram: join(dir, 'broker', 'admin.scram'),
  crl: join(dir, 'broker', 'crl.pem')
})

const brokerValidMs = 730 * dayMs
/** A broker advertises a loopback address by default, and probes use one too. */
const loopbackHosts = ['localhost', '127.0.0.1', '::1']

/**
 * Writes a CA, the brokers' files and the administrator's credentials.
 *
 * @param hosts  the names by which clients reach the brokers, each as HOST or HOST:PORT
 * @throws CliError  one of the files exists; nothing was written
 */
export async function initSecurity (dir: string, hosts: readonly string[]): Promise<void> {
  const addresses = hosts.map(host => parseAddress(host) ?? { host, port: 9092 })
  const paths = securityPaths(dir)
  const authority = await Authority.create()
  const ca = authority.identity
  const broker = await issueForBrokers(authority, addresses.map(({ host }) => host))
  const password = randomBytes(24).toString('base64url')
  createFiles([
    { path: paths.caKey, text: ca.key },
    { path: paths.ca, text: ca.cert, isPublic: true },
    { path: paths.adminPassword, text: `${password}\n` },
    { path: paths.clientProperties, text: clientProperties(addresses, ca.cert, password) },
    { path: paths.profile, text: profile(addresses) },
    { path: paths.brokerCa, text: ca.cert, isPublic: true },
    { path: paths.brokerCert, text: broker.cert, isPublic: true },
    { path: paths.brokerKey, text: broker.key },
    { path: paths.clusterSecret, text: `${randomBytes(32).toString('base64')}\n` },
    { path: paths.adminScram, text: verifiers(password) }
  ], 'name another folder')
}

async function issueForBrokers (authority: Authority, hosts: readonly string[]): Promise<Identity> {
  return await authority.issue({
    commonName: 'RingMQ broker',
    hosts: [...new Set([...hosts, ...loopbackHosts])],
    validMs: brokerValidMs
  })
}

function verifiers (password: string): string {
  return [256, 512].map(bits => {
    const [hash, salt] = [`sha${bits}`, randomBytes(24)]
    const salted = pbkdf2Sync(password, salt, 4096, bits / 8, hash)
    const keyed = (text: string): Buffer => createHmac(hash, salted).update(text).digest()
    const storedKey = createHash(hash).update(keyed('Client Key')).digest('base64')
    return `SCRAM-SHA-${bits}$4096:${salt.toString('base64')}$${storedKey}:${keyed('Server Key').toString('base64')}\n`
  }).join('')
}

/** The CA is in the file, because Kafka's tools resolve a relative path from the working folder. */
const clientProperties = (
  brokers: readonly HostPort[],
  ca: string,
  password: string
): string => `# The administrator's settings for Kafka's tools (--command-config). This file contains the password.
bootstrap.servers=${brokers.map(formatAddress).join(',')}
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-256
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
  username="admin" password="${password}";
ssl.truststore.type=PEM
ssl.truststore.certificates=${ca.trim().replaceAll('\n', '\\n\\\n  ')}
`

const profile = (
  brokers: readonly HostPort[]
): string => `# The administrator's profile for the ringmq command (--profile). Paths are relative to this file.
brokers: ${JSON.stringify(brokers.map(formatAddress))}
tls:
  ca_file: ca.pem
sasl:
  mechanism: SCRAM-SHA-256
  username: admin
  password_file: admin.password
`
