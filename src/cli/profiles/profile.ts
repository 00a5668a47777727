/** A profile says where a cluster is and how to log in to it. It comes from a YAML file or Kafka's properties. */
import type { SecurityOptions, TlsOptions } from '../../client/security/security-options.ts'
import type { RegistryAccess } from '../../config/registry-settings.ts'
import type { SaslMechanism } from '../../security/sasl/mechanisms.ts'
import { usageError } from '../failure.ts'
import { readSecret } from '../secret-files.ts'
import { canPrompt, promptHidden } from '../terminal/prompt.ts'
import { type Source, type TlsCredentials, tlsCredentials, type TlsSources } from './tls-credentials.ts'

export interface RegistryProfile extends RegistryAccess {
  /** The stores of Kafka's properties, which only a command that uses the registry opens. */
  readonly tlsSources?: TlsSources | undefined
}

export interface Profile {
  /** How error messages refer to the profile. */
  readonly label: string
  /** The bootstrap brokers. The list can be empty only if the profile comes from Kafka's client.properties. */
  readonly brokers: readonly string[]
  /** Whether the credentials may be sent only to `brokers`. It is false for Kafka's client.properties. */
  readonly isBound: boolean
  /** The key that names the trusted CA in this kind of file. */
  readonly caKey: string
  readonly registry?: RegistryProfile | undefined
  readonly tls?: TlsSources | undefined
  readonly sasl?: {
    readonly mechanism: SaslMechanism
    readonly username: string | undefined
    /** The password or the token. */
    readonly secret: Source | undefined
    readonly allowPlaintext: boolean
  } | undefined
}

/** A profile's credentials, read from their files. They are plain data, so they can be sent to other threads. */
export interface Credentials {
  readonly tls?: TlsCredentials
  readonly sasl?: NonNullable<Profile['sasl']> & { readonly secret: Source }
}

/** Reads the files of a profile. A password that it lacks comes from RINGMQ_PASSWORD or a prompt. */
export async function credentialsOf (profile: Profile | undefined): Promise<Credentials> {
  if (profile === undefined) return {}
  const { tls, sasl, label } = profile
  return {
    tls: tls && tlsCredentials(tls, profile),
    sasl: sasl && { ...sasl, secret: await secretOf(sasl, label) }
  }
}

/** Converts a profile's credentials into the SDK's `tls` and `sasl` options. */
export function securityOptions (credentials: Credentials): SecurityOptions {
  const { sasl } = credentials
  const tls = tlsOptions(credentials)
  if (sasl === undefined) return { tls }
  const { mechanism, username = '', secret, allowPlaintext } = sasl
  // A token file is read again for every login, because the token may be renewed while a command runs.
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
  const allowPartialTrustChain = options.ca !== undefined
  return {
    ...options,
    allowPartialTrustChain,
    rejectUnauthorized: true,
    ...checksHost ? {} : { checkServerIdentity: () => undefined }
  }
}

export const secretIn = (source: Source, mechanism: SaslMechanism): string =>
  'text' in source ? source.text : readSecret(source.file, mechanism === 'OAUTHBEARER' ? 'token' : 'password')

async function secretOf (
  { mechanism, username, secret }: NonNullable<Profile['sasl']>,
  label: string
): Promise<Source> {
  if (secret !== undefined) {
    // Read the secret now, so that an unreadable file is reported before connecting. A password is then kept in memory,
    // because it may come from a pipe, which can be read only once.
    const text = secretIn(secret, mechanism)
    return mechanism === 'OAUTHBEARER' ? secret : { text }
  }
  const [what, variable] = mechanism === 'OAUTHBEARER' ? ['token', 'RINGMQ_TOKEN'] : ['password', 'RINGMQ_PASSWORD']
  const text = process.env[variable] ||
    (what === 'password' && canPrompt() ? await promptHidden(`Password of ${username}: `) : '')
  if (text === '') throw usageError(`${label} has no ${what}; set ${variable}, or name a file in it`)
  return { text }
}
