/** Implements the `security` commands that change the security folder. They need no running broker. */
import { X509Certificate } from 'node:crypto'
import { existsSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expandHome } from '../../config/home-path.ts'
import { isUsableName } from '../../storage/disk/systems.ts'
import { subjectOf } from '../../net/tls/subject.ts'
import { secretFingerprint } from '../../security/secret-fingerprint.ts'
import { commandLine, shellWord } from '../command-line.ts'
import { CliError, usageError } from '../failure.ts'
import { createFiles, replaceFiles } from '../secret-files.ts'
import { printLine, printNote } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { dayOf, parseSpan, reject } from '../terminal/times.ts'
import { type Authority, dayMs } from './authority.ts'
import { addCa, removeOldCa, swapCa } from './ca-rotation.ts'
import { hostsIn, parseHosts, readCertificate, readCertificates } from './certificate-hosts.ts'
import { listsIn } from './list-files.ts'
import { rotateSecret, type RotationStep } from './secret-rotation.ts'
import { initSecurity, issueForBrokers, openAuthority, resetAdminPassword, securityPaths } from './security-folder.ts'

interface CertificateFlags {
  readonly valid?: string
  readonly only?: boolean
  readonly out?: string
  readonly ifNotExists?: boolean
}

const pathsIn = (dir: string): ReturnType<typeof securityPaths> => securityPaths(expandHome(dir))

export async function init (dir: string, hosts: readonly string[], { ifNotExists }: CertificateFlags): Promise<void> {
  const { brokerDir, brokerCert, ca, caKey, profile, clientProperties } = pathsIn(dir)
  if (ifNotExists === true && [ca, brokerCert].every(existsSync)) return printLine(`${dir} exists already`)
  await initSecurity(expandHome(dir), hosts)
  for (
    const line of [
      `wrote ${dir}; ${describeCertificate(readCertificate(brokerCert))}`,
      `  give each broker ${brokerDir}, and each client ${ca}`,
      `  keep the rest private: ${caKey} can issue certificates, and the other files log in as admin`,
      `start a broker:  ${commandLine(`broker --security on --security-dir ${shellWord(brokerDir)}`)}`,
      `log in as admin: ${commandLine(`whoami --profile ${shellWord(profile)}`)}`,
      `Kafka's tools:   --command-config ${shellWord(clientProperties)}`
    ]
  ) printLine(line)
}

export async function renew (dir: string, hosts: readonly string[], { valid, only }: CertificateFlags): Promise<void> {
  const { brokerCert, brokerKey } = pathsIn(dir)
  if (only === true && hosts.length === 0) throw usageError('--only needs at least one host')
  const added = parseHosts(hosts).map(({ host }) => host)
  const authority = openAuthority(expandHome(dir), next => next.hasIssued(String(readCertificate(brokerCert))))
  const kept = only === true ? [] : hostsIn(readCertificate(brokerCert))
  const validMs = valid === undefined ? undefined : parseValidity(valid)
  const { cert, key } = await issueForBrokers(authority, [...kept, ...added], validMs)
  replaceFiles([{ path: brokerCert, text: cert, isPublic: true }, { path: brokerKey, text: key }])
  printLine(describeCertificate(new X509Certificate(cert)))
  noteShortened(cert, authority)
  printDelivery(brokerCert, brokerKey)
}

export async function issue (dir: string, name: string, flags: CertificateFlags): Promise<void> {
  const { valid = '365d', out, ifNotExists } = flags
  // The name becomes the certificate's subject and a folder's name, so it may have only characters safe in both.
  if (!/^\w[\w.@-]{0,63}$/.test(name)) reject('the name', name, '1 to 64 letters, digits, ".", "@", "_" or "-"')
  const authority = openAuthority(expandHome(dir))
  const { cert, key } = await authority.issue({ commonName: name, validMs: parseValidity(valid) })
  const folder = out === undefined ? join(pathsIn(dir).clients, name) : expandHome(out)
  // Where names have no case, the folder of "Billing" would be that of "billing", who is another user.
  if (
    out === undefined && (!isUsableName(name) || (existsSync(folder) && !readdirSync(dirname(folder)).includes(name)))
  ) {
    throw new CliError(`this system cannot give ${name} a folder of its own name; name another folder with --out`)
  }
  if (ifNotExists === true && existsSync(join(folder, 'cert.pem'))) return printLine(`${folder} exists already`)
  createFiles([
    { path: join(folder, 'cert.pem'), text: cert, isPublic: true },
    { path: join(folder, 'key.pem'), text: key },
    { path: join(folder, 'ca.pem'), text: readCertificates(pathsIn(dir).ca).join(''), isPublic: true }
  ], 'name another folder with --out')
  const expiry = dayOf(new X509Certificate(cert).validToDate.getTime())
  printLine(`wrote cert.pem, key.pem and ca.pem to ${folder}, for the principal User:CN=${name}, valid until ${expiry}`)
  noteShortened(cert, authority)
}

export async function revoke (dir: string, path: string): Promise<void> {
  const { crl, ca } = pathsIn(dir)
  const certificate = readCertificate(expandHome(path))
  const authority = openAuthority(expandHome(dir), next => next.hasIssued(String(certificate)))
  if (!authority.hasIssued(certificate.toString()) || certificate.ca || hostsIn(certificate).length > 0) {
    throw usageError(`${path} is not a client certificate from ${ca}`)
  }
  const { signed, others } = listsIn(crl, [new X509Certificate(authority.identity.cert)])
  const text = await authority.revocationList([certificate.toString()], signed).catch((error: Error) => {
    throw new CliError(`cannot extend ${crl}: ${error.message}`)
  })
  replaceFiles([{ path: crl, text: others + text, isPublic: true }])
  printLine(`revoked the certificate of ${certificate.subject} with the serial number ${certificate.serialNumber}`)
  printDelivery(crl)
}

const afterStep = {
  add: { result: 'brokers will accept the new secret too', next: 'swap' },
  swap: { result: 'brokers will use the new secret, and still accept the old one', next: 'remove' },
  remove: { result: 'brokers will accept only the new secret', next: undefined }
} as const

export function rotate (dir: string, step: RotationStep): void {
  const paths = pathsIn(dir)
  const fingerprints = rotateSecret(paths, step).map(secret => secretFingerprint(Buffer.from(secret, 'base64')))
  const { result, next } = afterStep[step]
  printLine(result)
  printDelivery(paths.clusterSecret)
  printLine(
    `wait until security status shows "${fingerprints.join(', ')}" for every broker` +
      (next === undefined ? '' : `, then run: ${commandLine(`security rotate-secret ${shellWord(dir)} ${next}`)}`)
  )
}

export async function rotateCa (dir: string, step: RotationStep, flags: { readonly ca?: string }): Promise<void> {
  if (flags.ca !== undefined && step !== 'add') throw usageError('--ca belongs to the step add')
  const { ca, brokerDir, brokerCa, nextCaKey } = pathsIn(dir)
  const command = (words: string, rest: string): string => commandLine(`security ${words} ${shellWord(dir)} ${rest}`)
  const printSteps = (result: string, shown: string, ...steps: readonly string[]): void => {
    printLine(`${result}; next:`)
    const copy =
      `copy the files in ${brokerDir} to every broker, and wait until security status shows ${shown} for each`
    for (const [index, text] of [copy, ...steps].entries()) printLine(`${index + 1}. ${text}`)
  }
  const trusted = (): string => plural(readCertificates(brokerCa).length, 'CA')
  if (step === 'add') {
    await addCa(expandHome(dir), flags.ca === undefined ? undefined : readCertificates(expandHome(flags.ca)))
    const isOwn = existsSync(nextCaKey)
    printSteps(
      'brokers and clients will trust the old and the new CA',
      trusted(),
      `give every client ${ca}; clients may restart one after another`,
      `replace every client certificate with one from ${isOwn ? command('issue', 'NAME --out FOLDER') : 'the new CA'}`,
      ...isOwn ? [] : [`put the brokers' certificate from the new CA, with its key, into ${brokerDir}`],
      `run: ${command('rotate-ca', 'swap')}`
    )
  } else if (step === 'swap') {
    printSteps(
      "the brokers' certificate is from the new CA",
      `the serial ${(await swapCa(expandHome(dir))).serialNumber}`,
      `once no client has a certificate from the old CA, run: ${command('rotate-ca', 'remove')}`
    )
  } else {
    const deleted = await removeOldCa(expandHome(dir))
    printSteps(
      'brokers will admit only certificates from the CAs listed below',
      trusted(),
      ...deleted.map(name => `delete ${name} on every broker`),
      `give every client ${ca}, so that it stops trusting the old CA; that ends the replacement`
    )
  }
  if (step === 'swap') return
  printLine(`these CAs and their intermediates can issue client certificates; to change that, edit ${brokerCa}:`)
  for (const authority of readCertificates(brokerCa)) printLine(`  ${subjectOf(authority)}`)
}

export async function resetAdmin (dir: string): Promise<void> {
  const { adminPassword, adminScram } = pathsIn(dir)
  await resetAdminPassword(expandHome(dir))
  printLine(`the new password of admin is in ${adminPassword}`)
  printDelivery(adminScram)
}

function parseValidity (text: string): number {
  const validMs = parseSpan('--valid', text)
  return validMs >= dayMs / 24 ? validMs : reject('--valid', text, 'a duration of at least 1h, such as 90d')
}

const describeCertificate = (certificate: X509Certificate): string =>
  `the brokers' certificate is valid until ${dayOf(certificate.validToDate.getTime())} for ${
    hostsIn(certificate).join(', ')
  }`

function noteShortened (cert: string, { expiresMs }: Authority): void {
  if (new X509Certificate(cert).validToDate.getTime() < expiresMs) return
  printNote(`note: the CA expires on ${dayOf(expiresMs)}, and this certificate with it`)
}

function printDelivery (...paths: readonly string[]): void {
  printLine(`copy ${paths.join(' and ')} to the security folder of every broker; no restart is needed`)
}
