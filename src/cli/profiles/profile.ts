/** A profile says where a cluster is and how to log in to it. It comes from a YAML file or Kafka's properties. */
import { X509Certificate } from 'node:crypto'
import type { SecurityOptions, TlsOptions } from '../../client/security/security-options.ts'
import type { SaslMechanism } from '../../sasl/mechanisms.ts'
import { CliError, exitCode } from '../failure.ts'
import { readSecret, readText } from '../secret-files.ts'
import { canPrompt, promptHidden } from '../terminal/prompt.ts'

/** A value that a profile contains, or the file that holds it. */
export type Source = { readonly text: string } | { readonly file: string }

export interface Profile {
  /** Names the profile in messages. */
  readonly label: string
  /** Only Kafka's properties may have none. */
  readonly brokers: readonly string[]
  /** Whether the credentials may go only to `brokers`. Kafka's properties leave the choice to the command line. */
  readonly isBound: boolean
  readonly tls?: {
    readonly ca?: Source | undefined
    readonly cert?: Source | undefined
    readonly key?: Source | undefined
    readonly passphrase?: string | undefined
    readonly servername?: string | undefined
    readonly checksHost: boolean
  } | undefined
  readonly sasl?: {
    readonly mechanism: SaslMechanism
    readonly username: string | undefined
    /** The password or the token. */
    readonly secret: Source | undefined
    readonly allowPlaintext: boolean
  } | undefined
}

/** A profile's credentials, read from their files. They are plain data, so that they can be sent to other threads. */
export interface Credentials {
  readonly tls?: Partial<Record<'ca' | 'cert' | 'key' | 'passphrase' | 'servername', string>> & {
    readonly checksHost: boolean
  }
  readonly sasl?: NonNullable<Profile['sasl']> & { readonly secret: Source }
}

/** Reads the files of a profile. A password that it lacks comes from RINGMQ_PASSWORD or a prompt. */
export async function credentialsOf (profile: Profile | undefined): Promise<Credentials> {
  if (profile === undefined) return {}
  const { tls, sasl, label } = profile
  const pem = (source: Source | undefined, what: string, isKey = false): string | undefined =>
    source === undefined ? undefined : readPem(source, `the ${what} of ${label}`, isKey)
  return {
    tls: tls && {
      ...tls,
      ca: pem(tls.ca, 'CA certificate'),
      cert: pem(tls.cert, 'client certificate'),
      key: pem(tls.key, 'private key', true)
    },
    sasl: sasl && { ...sasl, secret: await secretOf(sasl, label) }
  }
}

/** Returns the options of the SDK. */
export function securityOptions (credentials: Credentials): SecurityOptions {
  const { sasl } = credentials
  const tls = tlsOptions(credentials)
  if (sasl === undefined) return { tls }
  const { mechanism, username = '', secret, allowPlaintext } = sasl
  // A token file is read for every login, because the token is replaced while a command runs.
  const credential = (): string => secretIn(secret, mechanism)
  return {
    tls,
    sasl: mechanism === 'OAUTHBEARER'
      ? { mechanism, token: credential, allowPlaintext }
      : { mechanism, username, password: credential, allowPlaintext }
  }
}

export function tlsOptions ({ tls }: Credentials): TlsOptions | undefined {
  if (tls === undefined) return undefined
  const { checksHost, ...options } = tls
  return { ...options, rejectUnauthorized: true, ...checksHost ? {} : { checkServerIdentity: () => undefined } }
}

export const secretIn = (source: Source, mechanism: SaslMechanism): string =>
  'text' in source ? source.text : readSecret(source.file, mechanism === 'OAUTHBEARER' ? 'token' : 'password')

async function secretOf (
  { mechanism, username, secret }: NonNullable<Profile['sasl']>,
  label: string
): Promise<Source> {
  if (secret !== undefined) {
    // An unreadable file is reported before any connection is opened. A password may come from a pipe, which can be
    // read only once.
    const text = secretIn(secret, mechanism)
    return mechanism === 'OAUTHBEARER' ? secret : { text }
  }
  const [what, variable] = mechanism === 'OAUTHBEARER' ? ['token', 'RINGMQ_TOKEN'] : ['password', 'RINGMQ_PASSWORD']
  const text = process.env[variable] ||
    (what === 'password' && canPrompt() ? await promptHidden(`Password of ${username}: `) : '')
  if (text === '') throw new CliError(`${label} has no ${what}; set ${variable}, or name a file in it`, exitCode.usage)
  return { text }
}

/**
 * Returns the certificates or the key of a PEM text in the form that OpenSSL reads. Kafka also accepts PEM without line
 * breaks, and keeps a key and its certificates in one file.
 */
function readPem (source: Source, what: string, isKey: boolean): string {
  const [text, place] = 'text' in source ? [source.text, ''] : [readText(source.file, what), ` (${source.file})`]
  const blocks = [...text.matchAll(/-----BEGIN ([A-Z ]+)-----([\w+/=\s]+)-----END \1-----/g)]
    .filter(([, label]) => label!.endsWith(isKey ? 'PRIVATE KEY' : 'CERTIFICATE'))
    .map(([, label, body]) => `-----BEGIN ${label}-----\n${linesOf(body!)}-----END ${label}-----\n`)
  if (blocks.length > 0 && (isKey || blocks.every(isCertificate))) return blocks.join('')
  throw new CliError(
    `${what}${place} is ${
      blocks.length > 0 ? 'damaged' : `not a ${isKey ? 'PKCS #8 key' : 'certificate'} in PEM form`
    }`,
    exitCode.usage
  )
}

const linesOf = (base64: string): string => base64.replaceAll(/\s/g, '').replaceAll(/.{1,64}/g, '$&\n')

/** Node.js silently skips a CA that it cannot parse, and then reports every broker as untrusted. */
function isCertificate (pem: string): boolean {
  try {
    return new X509Certificate(pem).raw.length > 0
  } catch {
    return false
  }
}
