/**
 * Replaces a security folder's CA in three steps. No connection fails if each step is rolled out before the next:
 *
 * ```
 *                           add         swap       remove
 *  trusted           old    old, new    old, new   new
 *  brokers' issuer   old    old         new        new
 * ```
 * During the replacement, `next-ca.pem` holds the new CA, and everything else in the clients' `ca.pem` counts as old.
 * `next-ca.pem` is written first and deleted last, so that a step can be repeated after a crash. The brokers' `ca.pem`
 * decides who can log in, so only the lowest CAs of the new chain are added to it. The old CA and its intermediates are
 * removed from it, and unrelated CAs stay.
 */
import type { X509Certificate } from 'node:crypto'
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import { readFiles } from '../../broker/credentials/read-security-files.ts'
import { flawOf, type Identity, identityNames, parseIdentity } from '../../broker/credentials/tls-identity.ts'
import { isListName } from '../../broker/credentials/tls-trust.ts'
import { ClientTrust } from '../../net/tls/client-trust.ts'
import { subjectOf } from '../../net/tls/subject.ts'
import { hasSigned } from '../../net/tls/x509-fields.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { type NewFile, readText, replaceFiles } from '../secret-files.ts'
import { Authority } from './authority.ts'
import { hostsIn, readCertificates } from './certificate-hosts.ts'
import { listsIn } from './list-files.ts'
import { outOfOrder } from './secret-rotation.ts'
import { clientTrustFiles, issueForBrokers, openAuthority, securityPaths } from './security-folder.ts'

type Certificates = readonly X509Certificate[]

/** The step `add`: makes brokers and clients also trust a new CA, either the user's (`foreign`) or a fresh one. */
export async function addCa (dir: string, foreign: Certificates | undefined): Promise<void> {
  const { ca, brokerCa, nextCa, nextCaKey, crl } = securityPaths(dir)
  const [ofClients, ofBrokers] = [readCertificates(ca), readCertificates(brokerCa)]
  if (existsSync(nextCa)) {
    if (foreign !== undefined && foreign.join() !== readCertificates(nextCa).join()) {
      throw outOfOrder(`the change to the CA in ${nextCa} has begun (delete that file to choose another)`, 'swap')
    }
  } else if (foreign === undefined) {
    const { cert, key } = (await Authority.create()).identity
    replaceFiles([{ path: nextCaKey, text: key }, publicFile(nextCa, cert)])
  } else {
    const unfit = foreign.find(({ ca, validToDate }) => !ca || validToDate.getTime() < systemClock.wallMs())
    if (unfit !== undefined) throw usageError(`--ca: ${subjectOf(unfit)} is no CA, or has expired`)
    rmSync(nextCaKey, { force: true })
    replaceFiles([publicFile(nextCa, foreign.join(''))])
  }
  const next = readCertificates(nextCa)
  const issuing = next.filter(ca => !next.some(below => !below.publicKey.equals(ca.publicKey) && hasSigned(ca, below)))
  const extended = (old: Certificates, added: Certificates): string => [...without(old, added), ...added].join('')
  const files = [
    publicFile(brokerCa, extended(ofBrokers, issuing)),
    ...clientTrustFiles(dir, extended(ofClients, next))
  ]
  if (existsSync(nextCaKey) && existsSync(crl)) {
    const { signed, others } = listsIn(crl, next)
    files.push(publicFile(crl, others + await openAuthority(dir).revocationList([], signed)))
  }
  replaceFiles(files)
}

/**
 * The step `swap`: reissues the brokers' certificates from the new CA. If that CA is external, it only checks that the
 * user has replaced them. Returns the certificate that all brokers share.
 */
export async function swapCa (dir: string): Promise<X509Certificate> {
  const { brokerDir, nextCa, nextCaKey } = securityPaths(dir)
  for (const [prefix, { file, chain }] of await outdatedIdentities(dir)) {
    if (!existsSync(nextCaKey)) {
      throw new CliError(
        `${join(brokerDir, file)} is not a valid server certificate from the CA in ${nextCa}; ` +
          'replace it and its key, include its intermediates, and repeat this step',
        exitCode.rejected
      )
    }
    const { cert, key } = await issueForBrokers(openAuthority(dir), hostsIn(chain[0]!))
    const [certName, keyName] = identityNames(prefix)
    replaceFiles([publicFile(join(brokerDir, certName), cert), { path: join(brokerDir, keyName), text: key }])
  }
  return (await identityIn(brokerDir, '')).chain[0]!
}

/** The step `remove`: stops trusting the old CA and moves it to `retired`. Returns the deleted broker files. */
export async function removeOldCa (dir: string): Promise<string[]> {
  const { caKey, brokerCa, brokerDir, nextCa, nextCaKey } = securityPaths(dir)
  if ((await outdatedIdentities(dir)).size > 0) throw outOfOrder("the brokers' certificate is from the old CA", 'swap')
  const { old: named, next } = authoritiesIn(dir)
  const ofBrokers = readCertificates(brokerCa)
  const old = withIntermediates(named, without(ofBrokers, withIntermediates(next, without(ofBrokers, named))))
  const kept = without(ofBrokers, old)
  // Find the old CAs that have no trusted CA above or below them in a chain. Only their revocation lists are dropped.
  const unrelated = old.filter(ca => !leadsTo([ca, ...old], kept) && !kept.some(below => hasSigned(ca, below)))
  const lists = readdirSync(brokerDir).filter(isListName)
    .map(name => ({ name, ...listsIn(join(brokerDir, name), unrelated) })).filter(({ signed }) => signed.length > 0)
  const copy = (from: string, path: string): NewFile[] =>
    existsSync(from) ? [{ path, text: readText(from, "the CA's key") }] : []
  const retired = old.slice(0, 1).map(ca => join(dir, 'retired', ca.fingerprint.replaceAll(':', '').slice(0, 16)))
  replaceFiles([
    ...retired.flatMap(path => [publicFile(`${path}.pem`, old.join('')), ...copy(caKey, `${path}.key`)]),
    publicFile(brokerCa, kept.join('')),
    ...lists.filter(({ others }) => others !== '').map(({ name, others }) => publicFile(join(brokerDir, name), others)),
    ...clientTrustFiles(dir, next.join('')),
    ...copy(nextCaKey, caKey)
  ])
  const emptied = lists.filter(({ others }) => others === '').map(({ name }) => name)
  for (const name of emptied) rmSync(join(brokerDir, name))
  if (!existsSync(nextCaKey) && retired.length > 0) rmSync(caKey, { force: true })
  for (const path of [nextCa, nextCaKey]) rmSync(path, { force: true })
  return emptied
}

/** Returns the old and the new CA certificates. Throws a CliError if the step `add` is not complete. */
function authoritiesIn (dir: string): { old: Certificates, next: Certificates } {
  const { ca, brokerCa, nextCa } = securityPaths(dir)
  if (!existsSync(nextCa)) throw outOfOrder('no replacement of the CA has begun', 'add')
  const next = readCertificates(nextCa)
  if (without(next, readCertificates(ca)).length > 0) throw outOfOrder(`${ca} lacks the new CA`, 'add')
  const old = without(readCertificates(ca), next)
  if (!without(readCertificates(brokerCa), old).some(own => leadsTo([own], next))) {
    throw outOfOrder(`${brokerCa} lacks the new CA`, 'add')
  }
  return { old, next }
}

/** Returns the CAs in `tops`, followed by the candidates that they have signed, directly or indirectly. */
function withIntermediates (tops: Certificates, candidates: Certificates): Certificates {
  const found = [...tops]
  for (const issuer of found) found.push(...without(candidates, found).filter(below => hasSigned(issuer, below)))
  return found
}

/** Returns the broker certificates to replace, by file prefix. It skips listener certificates from unrelated CAs. */
async function outdatedIdentities (dir: string): Promise<Map<string, Identity>> {
  const { old, next } = authoritiesIn(dir)
  const { brokerDir } = securityPaths(dir)
  const prefixes = readdirSync(brokerDir).flatMap(name => /^.+\.(?=(cert\.pem|keystore\.p12)$)/.exec(name)?.[0] ?? [])
  const outdated = new Map<string, Identity>()
  for (const prefix of ['', ...prefixes]) {
    const identity = await identityIn(brokerDir, prefix)
    const isNew = leadsTo(identity.chain, next) && flawOf(identity, systemClock.wallMs()) === undefined
    if (!isNew && (prefix === '' || leadsTo(identity.chain, old))) outdated.set(prefix, identity)
  }
  return outdated
}

async function identityIn (brokerDir: string, prefix: string): Promise<Identity> {
  try {
    return parseIdentity(await readFiles(brokerDir, identityNames(prefix)), prefix)
  } catch (error) {
    throw new CliError(`${brokerDir}: ${(error as Error).message}`)
  }
}

/** Whether a chain leads to one of these CAs. Expiry is ignored, because an expired CA must be replaceable. */
const leadsTo = (chain: Certificates, authorities: Certificates): boolean =>
  typeof new ClientTrust({ ca: authorities.map(String), crl: [] }).check(chain, 0) === 'number'

const without = (all: Certificates, others: Certificates): Certificates =>
  all.filter(({ raw }) => !others.some(other => other.raw.equals(raw)))

const publicFile = (path: string, text: string): NewFile => ({ path, text, isPublic: true })
