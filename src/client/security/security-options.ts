/** The client's options for TLS and for logging in, and their validation. No error message quotes a secret. */
import type * as Tls from 'node:tls'
import { isErrorNamed } from '../../base/host/realms.ts'
import { type SaslMechanism, saslMechanisms } from '../../security/sasl/mechanisms.ts'
import { optionsProblem } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'

/**
 * Options of Node.js's `tls.connect`. `ca` is the certificate of the CA that the brokers' certificates come from, and
 * `cert` and `key` are a client certificate. All three are PEM text, not file names. `ca` may be an
 * intermediate CA alone. `pfx` takes the bytes of a PKCS #12 file, and `passphrase` opens it or an encrypted `key`.
 */
export type TlsOptions = Omit<Tls.ConnectionOptions, 'host' | 'port' | 'path' | 'socket'>

/**
 * A password or a token, or a function that returns one. The client calls the function for every login, so that it can
 * return a fresh value.
 */
export type Credential = string | (() => string | Promise<string>)

/** A login with a user name and a password. */
export interface PasswordLogin {
  /** `SCRAM-SHA-256` by default. `PLAIN` sends the password itself to the broker. */
  readonly mechanism?: 'SCRAM-SHA-256' | 'SCRAM-SHA-512' | 'PLAIN' | undefined
  readonly username: string
  readonly password: Credential
  /** Allows `PLAIN` without TLS, where anyone on the network can read the password; false by default. */
  readonly allowPlaintext?: boolean | undefined
}

/** A login with an OAuth 2 access token. */
export interface TokenLogin {
  readonly mechanism: 'OAUTHBEARER'
  /** The token. Pass a function, because the client needs a new token before the previous one expires. */
  readonly token: Credential
  /** Allows a login without TLS, where anyone on the network can read the token; false by default. */
  readonly allowPlaintext?: boolean | undefined
}

/** How the client logs in. */
export type SaslOptions = PasswordLogin | TokenLogin

/** The options that secure a client's connections. */
export interface SecurityOptions {
  /**
   * Encrypts the connections, and verifies the brokers' certificates and host names. `true` trusts the CAs that Node.js
   * trusts. TLS is off by default.
   */
  readonly tls?: boolean | TlsOptions | undefined
  /**
   * Replaces `tls` with a function that returns its options. The client calls it for every new connection, so that it
   * can return a renewed certificate. If a later call fails, the client warns and uses the previous options.
   */
  readonly loadTls?: (() => TlsOptions) | undefined
  /** Logs in on every connection. By default the client does not log in. */
  readonly sasl?: SaslOptions | undefined
}

/** Validated {@link SaslOptions}. */
export interface Login {
  readonly mechanism: SaslMechanism
  /** The user name. It is undefined for a token login, where only the broker determines who the user is. */
  readonly username: string | undefined
  readonly credential: Credential
}

/** Validated {@link SecurityOptions}. */
export interface Security {
  readonly tls: TlsOptions | undefined
  /** Returns the validated result of `loadTls`. */
  readonly reloadTls?: (() => TlsOptions) | undefined
  readonly login: Login | undefined
}

const passwordOptions = ['mechanism', 'username', 'password', 'allowPlaintext'] satisfies Array<keyof PasswordLogin>
const tokenOptions = ['mechanism', 'token', 'allowPlaintext'] satisfies Array<keyof TokenLogin>

/** @throws RingMQError  INVALID_ARGUMENT */
export function securityOf (options: SecurityOptions): Security {
  const { loadTls, sasl } = options
  if (loadTls !== undefined && (typeof loadTls !== 'function' || options.tls !== undefined)) {
    throw invalidSecret('loadTls', 'a function, in place of the option tls')
  }
  const reloadTls = loadTls && (() => loadedTls(loadTls))
  const tls = reloadTls?.() ?? tlsOf(options.tls)
  return { tls, reloadTls, login: sasl === undefined ? undefined : loginOf(sasl, tls !== undefined) }
}

function loadedTls (load: () => TlsOptions): TlsOptions {
  let tls: TlsOptions
  try {
    tls = load()
  } catch (cause) {
    throw new RingMQError('INVALID_ARGUMENT', `loadTls failed: ${String(cause)}`, { cause })
  }
  // A promise would count as options without a CA or a certificate.
  if (!isRecord(tls) || 'then' in tls) throw invalidSecret('the result of loadTls', 'an object, but not a promise')
  return tlsOf(tls)!
}

function tlsOf (tls: SecurityOptions['tls']): TlsOptions | undefined {
  if (tls === undefined || tls === false) return undefined
  if (tls === true) return tlsOf({})
  if (!isRecord(tls)) throw invalidSecret('tls', "true, or an object such as { ca: readFileSync('ca.pem') }")
  for (const name of ['ca', 'cert', 'key'] as const) {
    // Node.js ignores a `ca` that is not PEM, and then reports every certificate as untrusted.
    if ([tls[name] ?? []].flat().some(pem => !isRecord(pem) && !String(pem).includes('-----BEGIN '))) {
      throw invalidSecret(`tls.${name}`, `PEM text, such as readFileSync('${name}.pem'), not the name of a file`)
    }
  }
  if ((tls.cert === undefined) !== (tls.key === undefined)) {
    throw new RingMQError('INVALID_ARGUMENT', 'a client certificate needs both tls.cert and tls.key')
  }
  if (typeof tls.pfx === 'string') throw invalidSecret('tls.pfx', "bytes, such as readFileSync('client.p12')")
  try {
    // As in Java, every certificate in `ca` is a trust anchor, and not only a root. With `crl`, the chain must
    // still reach its root, or OpenSSL could not verify the list that covers the intermediate.
    const options = { allowPartialTrustChain: tls.ca !== undefined && !tls.crl, ...tls, cert: ownFirst(tls) }
    // All connections share one context, so that the certificates are parsed once.
    return { ...tls, secureContext: tls.secureContext ?? nodeTls().createSecureContext(options) }
  } catch (cause) {
    // Hide the message of a TypeError: Node.js quotes the invalid value in it, which may be the passphrase.
    const reason = isErrorNamed(cause, 'TypeError') ? 'an option has the wrong type' : (cause as Error).message
    const [, remedy = ''] = keyRemedies.find(([pattern]) => pattern.test(reason)) ?? []
    throw new RingMQError('INVALID_ARGUMENT', `tls: the options cannot be used: ${reason}${remedy && '; '}${remedy}`)
  }
}

/** Moves the private key's certificate to the start of the chain, or OpenSSL may silently send no certificate. */
function ownFirst ({ cert, key, passphrase = '' }: TlsOptions): TlsOptions['cert'] {
  const blocks = String(cert).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  if (blocks.length < 2 || Array.isArray(cert) || Array.isArray(key)) return cert
  const { createPrivateKey, X509Certificate } = process.getBuiltinModule('node:crypto')
  const privateKey = createPrivateKey({ key: key!, passphrase })
  const own = blocks.filter(block => new X509Certificate(block).checkPrivateKey(privateKey))
  return [...new Set([...own, ...blocks])].join('\n')
}

/** Advice for a key or certificate that cannot be loaded, chosen by matching OpenSSL's error message. */
const keyRemedies: ReadonlyArray<[RegExp, string]> = [
  [/unsupported PKCS12/i, 'tls.pfx uses a legacy cipher such as RC2; convert it with "openssl pkcs12 -legacy"'],
  [/decrypt|mac verify|password|interrupted/i, "set tls.passphrase to the key's password"],
  [/unsupported/i, 'check tls.passphrase, and convert a key with a legacy cipher with "openssl pkey"'],
  [/values mismatch/i, 'tls.cert must have the certificate of tls.key']
]

/** Loads the module at its first use, because programs without TLS do not need its memory. */
export const nodeTls = (): typeof Tls => process.getBuiltinModule('node:tls')

function loginOf (sasl: SaslOptions, hasTls: boolean): Login {
  if (!isRecord(sasl)) throw invalidSecret('sasl', "an object such as { username: 'shop', password }")
  // Ignore case, because other Kafka clients for Node.js spell the mechanisms in lower case.
  const mechanism = saslMechanisms.find(name => name === String(sasl.mechanism ?? 'SCRAM-SHA-256').toUpperCase())
  if (mechanism === undefined) throw invalidArgument('sasl.mechanism', sasl.mechanism, saslMechanisms.join(', '))
  const isToken = mechanism === 'OAUTHBEARER'
  const problem = optionsProblem(sasl, isToken ? tokenOptions : passwordOptions)
  if (problem !== undefined) throw new RingMQError('INVALID_ARGUMENT', `sasl with ${mechanism}: ${problem.message}`)
  const { username, password, token, allowPlaintext } = sasl as Partial<Omit<PasswordLogin, 'mechanism'> & TokenLogin>
  if (!isToken && !isText(username)) throw invalidArgument('sasl.username', username, 'the name of a user')
  const credential = isToken ? token : password
  if (!isText(credential) && typeof credential !== 'function') {
    throw invalidSecret(
      isToken ? 'sasl.token' : 'sasl.password',
      'text that is not empty, or a function that returns it'
    )
  }
  if (!hasTls && allowPlaintext !== true && (isToken || mechanism === 'PLAIN')) {
    throw new RingMQError(
      'INVALID_ARGUMENT',
      `${mechanism} without TLS would expose the ${isToken ? 'token' : 'password'} to the network; ` +
        'set tls, or sasl.allowPlaintext if the network is trusted'
    )
  }
  return { mechanism, username, credential }
}

/** Whether a value is a valid user name, password or token. NUL is forbidden because SASL separates fields with it. */
export const isText = (value: unknown): value is string =>
  typeof value === 'string' && value !== '' && !value.includes('\0')

const isRecord = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !ArrayBuffer.isView(value)

/** Like `invalidArgument`, but does not quote the value. */
const invalidSecret = (name: string, allowed: string): RingMQError =>
  new RingMQError('INVALID_ARGUMENT', `${name}: this value is not allowed; allowed: ${allowed}`)
