/** Reads and checks the files in `security.dir`. An error names the file and the remedy, and never quotes a secret. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import { serverOptions } from '../net/tls/server-options.ts'
import { subjectOf } from '../net/tls/subject.ts'
import { scramMechanisms } from '../sasl/mechanisms.ts'
import { parseVerifier } from '../sasl/scram-keys.ts'
import type { CertificateSummary, TlsFiles } from '../security/security-files.ts'
import { issuerOf, nextUpdateMs } from './x509-fields.ts'

const fileBytesMax = 16 * 1024 * 1024
const secretBytes = 32
const secretsMax = 2
const secretNames = ['key.pem', 'cluster.secret', 'admin.scram']

/** Returns a file's text without a byte order mark or carriage returns, or undefined if it does not exist. */
export async function readText (dir: string, name: string): Promise<string | undefined> {
  const path = join(dir, name)
  try {
    const status = await stat(path)
    if (!status.isFile() || status.size > fileBytesMax) throw new Error('it is not a file of at most 16 MiB')
    return new TextDecoder().decode(await readFile(path)).replaceAll('\r', '')
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return undefined
    throw new Error(`${name} cannot be read (${code ?? message}); make it readable for the broker's user`)
  }
}

/** @throws Error  `dir` is not a broker's security folder at all */
export async function checkFolder (dir: string): Promise<void> {
  const remedy = 'security.dir must be the folder DIR/broker of "ringmq security init DIR HOST"'
  const isAbsent = async (name: string): Promise<boolean> =>
    await stat(join(dir, name)).then(() => false, ({ code }: NodeJS.ErrnoException) => code === 'ENOENT')
  if (await isAbsent('.')) throw new Error(`the folder does not exist; ${remedy}`)
  const absences = await Promise.all(['cert.pem', ...secretNames].map(isAbsent))
  if (absences.every(Boolean)) throw new Error(`the folder has none of a broker's files; ${remedy}`)
}

/** Returns the secret files that every user of the machine may read. Windows has no such mode. */
export async function exposedSecrets (dir: string): Promise<string[]> {
  if (process.platform === 'win32') return []
  const files = await Promise.all(secretNames.map(async name => await stat(join(dir, name)).catch(() => undefined)))
  return secretNames.filter((_, index) => ((files[index]?.mode ?? 0) & 0o004) !== 0)
}

export interface Identity extends Pick<TlsFiles, 'cert' | 'key' | 'certificates'> {
  /** The broker's own certificate. */
  readonly leaf: X509Certificate
  readonly issuer: string
}

/** Checks the texts of `cert.pem` and `key.pem`. */
export function parseIdentity (certText: string | undefined, keyText: string | undefined): Identity {
  const [cert, key] = [present('cert.pem', certText), present('key.pem', keyText)]
  const chain = certificatesOf('cert.pem', blocksOf('cert.pem', cert, 'CERTIFICATE'))
  const privateKey = attempt('key.pem must be a PEM private key without a passphrase', () => createPrivateKey(key))
  if (!chain[0]!.checkPrivateKey(privateKey)) {
    throw new Error('key.pem is not the key of the first certificate in cert.pem; replace both files together')
  }
  attempt('cert.pem cannot be used for TLS', () => createSecureContext(serverOptions({ cert, key, ca: [], crl: [] })))
  return { cert, key, certificates: summarize('cert.pem', chain), leaf: chain[0]!, issuer: issuerOf(chain[0]!) }
}

export type Trust = Pick<TlsFiles, 'ca' | 'crl' | 'certificates'>

/** Checks the texts of `ca.pem` and `crl.pem`. Node would read only the first list of a text, so they are split. */
export function parseTrust (caText: string | undefined, crlText: string | undefined, isNeeded: boolean): Trust {
  const ca = caText === undefined && !isNeeded ? [] : blocksOf('ca.pem', present('ca.pem', caText), 'CERTIFICATE')
  const crl = crlText === undefined ? [] : blocksOf('crl.pem', crlText, 'X509 CRL')
  const certificates = summarize('ca.pem', certificatesOf('ca.pem', ca))
  attempt('crl.pem has a damaged revocation list', () => createSecureContext({ ca, crl }))
  const lists = crl.map(nextUpdateMs).flatMap((expiresAtMs, index) =>
    expiresAtMs === undefined ? [] : [{ file: 'crl.pem', subject: `list ${index + 1}`, serial: '', expiresAtMs }]
  )
  return { ca, crl, certificates: [...certificates, ...lists] }
}

/** Checks the text of `cluster.secret`. */
export function parseSecrets (text: string | undefined): Uint8Array[] {
  const lines = linesOf(present('cluster.secret', text))
  // These are copies, because a thread that is sent a pooled buffer gets the whole pool.
  const secrets = lines.map(line => new Uint8Array(Buffer.from(line, 'base64')))
  const isValid = lines.length >= 1 && lines.length <= secretsMax &&
    lines.every((line, index) => /^[\w+/-]+=*$/.test(line) && secrets[index]!.length >= secretBytes)
  if (!isValid) {
    throw new Error(
      `cluster.secret must have one or two lines, each with ${secretBytes} random bytes in base64, ` +
        `as "openssl rand -base64 ${secretBytes}" prints them`
    )
  }
  return secrets
}

/** Checks the text of `admin.scram`. */
export function parseAdminVerifiers (text: string | undefined): string[] {
  const lines = linesOf(present('admin.scram', text))
  const mechanisms = new Set(lines.map(line => parseVerifier(line)?.mechanism))
  if (lines.length === 0 || mechanisms.has(undefined) || mechanisms.size < lines.length) {
    throw new Error(
      `admin.scram must have one verifier (RFC 5803) for ${scramMechanisms.join(' or ')}, or one for each, ` +
        'as "ringmq security init" writes them'
    )
  }
  return lines
}

function present (name: string, text: string | undefined): string {
  if (text !== undefined) return text
  throw new Error(`${name} is missing; copy it from the folder DIR/broker that "ringmq security init" wrote`)
}

const linesOf = (text: string): string[] => text.split('\n').map(line => line.trim()).filter(line => line !== '')

/** Returns the PEM blocks with this label. A block without its end may be from a file that is still being written. */
function blocksOf (name: string, text: string, label: string): string[] {
  const begin = `-----BEGIN ${label}-----`
  const blocks = text.match(new RegExp(`${begin}[^-]+-----END ${label}-----`, 'g')) ?? []
  if (blocks.length === 0 || blocks.length !== text.split(begin).length - 1) {
    throw new Error(`${name} must be PEM text with complete blocks that begin with ${begin}`)
  }
  return blocks
}

const certificatesOf = (name: string, blocks: readonly string[]): X509Certificate[] =>
  attempt(`${name} has a damaged certificate`, () => blocks.map(block => new X509Certificate(block)))

const summarize = (file: string, certificates: readonly X509Certificate[]): CertificateSummary[] =>
  certificates.map(certificate => ({
    file,
    subject: subjectOf(certificate),
    serial: certificate.serialNumber,
    expiresAtMs: certificate.validToDate.getTime()
  }))

/** Turns a failure of OpenSSL into an error with `problem` as its text. */
function attempt<T> (problem: string, work: () => T): T {
  try {
    return work()
  } catch (error) {
    throw new Error(`${problem} (${(error as NodeJS.ErrnoException).code ?? 'no error code'})`)
  }
}
