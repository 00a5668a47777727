/** Reads a profile's certificates and key in JKS or any form that the broker reads, and returns them as PEM. */
import { isJavaKeyStore, javaStoreIn } from './java-key-store.ts'
import {
  certificatesIn,
  chainOf,
  keyAsPem,
  type KeyFile,
  keyIn,
  type Password,
  storeIn
} from '../../net/tls/key-files.ts'
import { CliError, usageError } from '../failure.ts'
import { readAs, readSecret } from '../secret-files.ts'

/** A value that a profile contains, or the file that holds it. */
export type Source = { readonly text: string } | { readonly file: string }

export interface TlsSources {
  readonly ca?: Source | undefined
  readonly cert?: Source | undefined
  readonly key?: Source | undefined
  /** A PKCS #12 or JKS file in place of `cert` and `key`. */
  readonly keystore?: Source | undefined
  /** The password that decrypts `key` or `keystore`. */
  readonly passphrase?: Source | undefined
  /** The password of the key within a JKS file, if it has its own. */
  readonly entryPassword?: string | undefined
  /** Set if `ca` is a PKCS #12 or JKS file. */
  readonly truststore?: { readonly password: string | undefined } | undefined
  readonly servername?: string | undefined
  readonly checksHost: boolean
}

export type TlsCredentials = Partial<Record<'ca' | 'cert' | 'key' | 'servername', string>> & {
  readonly checksHost: boolean
}

/** Describes the profile for error messages. `isBound` is false if they should use Kafka's names for settings. */
interface Origin {
  readonly label: string
  readonly isBound: boolean
  /** What precedes `ssl.` in Kafka's names. */
  readonly keyPrefix?: string
}

/** @throws CliError  its message never quotes a secret */
export function tlsCredentials (tls: TlsSources, profile: Origin): TlsCredentials {
  const { servername, checksHost } = tls
  try {
    return { servername, checksHost, ca: authoritiesOf(tls, profile), ...identityOf(tls, profile) }
  } catch (error) {
    throw error instanceof CliError ? error : usageError((error as Error).message)
  }
}

function authoritiesOf ({ ca, truststore }: TlsSources, origin: Origin): string | undefined {
  const { label, keyPrefix = '' } = origin
  if (ca === undefined) return undefined
  if (truststore === undefined) return certificatesIn(read(ca, `the CA certificate of ${label}`)).join('')
  const password = { name: `${keyPrefix}ssl.truststore.password`, text: truststore.password }
  return openStore(ca, origin, password).certificates.join('')
}

function identityOf (tls: TlsSources, origin: Origin): { cert?: string, key?: string } {
  const { label, isBound, keyPrefix = '' } = origin
  const { cert, keystore, passphrase } = tls
  if ((cert ?? tls.key ?? keystore) === undefined) return {}
  const password = {
    name: isBound ? 'tls.key_password_file' : `${keyPrefix}ssl.${keystore === undefined ? 'key' : 'keystore'}.password`,
    text: passphrase && ('text' in passphrase ? passphrase.text : readSecret(passphrase.file, "key's password"))
  }
  const ofEntry = isBound
    ? password
    : { name: `${keyPrefix}ssl.key.password`, text: tls.entryPassword ?? password.text }
  const { certificates = [], key } = keystore !== undefined
    ? openStore(keystore, origin, password, ofEntry)
    : {
      certificates: cert && certificatesIn(read(cert, `the client certificate of ${label}`)),
      key: tls.key && keyIn(read(tls.key, `the private key of ${label}`), password)
    }
  const chain = key === undefined ? [] : chainOf(key, certificates)
  if (chain.length === 0) throw new Error(`${label} needs a client certificate and the private key that belongs to it`)
  return { cert: chain.join(''), key: keyAsPem(key!) }
}

/** @param ofKey  the password of the store's key, which a truststore does not have */
function openStore (source: Source, { label, keyPrefix = '' }: Origin, password: Password, ofKey?: Password) {
  const kind = ofKey === undefined ? 'truststore' : 'keystore'
  const file = read(source, `the ${kind} of ${label}`)
  if (isJavaKeyStore(file)) return javaStoreIn(file, password, ofKey)
  if (!file.bytes.includes('-----BEGIN ')) return storeIn(file, password)
  throw new Error(
    `${file.name} is PEM; set ${keyPrefix}ssl.${kind}.type=PEM in Kafka's properties, or tls.cert_file in a profile`
  )
}

const read = (source: Source, what: string): KeyFile =>
  'text' in source
    ? { name: what, bytes: Buffer.from(source.text) }
    : readAs(source.file, what, bytes => ({ name: `${what} (${source.file})`, bytes }))
