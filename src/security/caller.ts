/** Identifies a client for authorization, quotas and the audit log. */
import type { SaslMechanism } from './sasl/mechanisms.ts'

/**
 * How a client got its principal: by SASL (HTTP Basic counts as PLAIN, and Bearer as OAUTHBEARER), by its certificate,
 * from the fixed principal of its listener, or not at all.
 */
export type LoginMechanism = SaslMechanism | 'certificate' | 'listener' | 'none'

/** The facts about a connection that are known before its login. */
export interface Origin {
  /** The client's IP address, without port or brackets. An IPv4 address is never in its IPv6 form. */
  readonly host: string
  /** The name of the listener that accepted the connection. */
  readonly listener: string
  readonly isTls: boolean
}

/**
 * A client's identity. The object is plain, immutable data, so it can be used as a WeakMap key and sent to other
 * threads. Logging in creates a new object.
 */
export interface Caller extends Origin {
  /** `User:alice`, `User:oauth:SUBJECT`, `User:CN=…` or `User:ANONYMOUS`. */
  readonly principal: string
  readonly mechanism: LoginMechanism
}

/** The built-in administrator, whose password hashes are in the security folder instead of the cluster metadata. */
export const adminUser = 'admin'
export const principalOf = (name: string): string => `User:${name}`
export const adminPrincipal = principalOf(adminUser)
export const anonymousPrincipal = principalOf('ANONYMOUS')

const userNameLengthMax = 255

export function callerOf ({ host, listener, isTls }: Origin, principal: string, mechanism: LoginMechanism): Caller {
  return { principal, mechanism, host, listener, isTls }
}

export const anonymousCaller = (origin: Origin): Caller => callerOf(origin, anonymousPrincipal, 'none')

/** Returns the {@link Origin.host} of a remote address such as `10.0.0.1:5000` or `[::ffff:10.0.0.1]:5000`. */
export function hostOf (remote: string): string {
  return remote.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1').replace(/^::ffff:(?=\d+\.)/i, '')
}

export function originOf (connection: { remote: string, channel: { isTls: boolean } }, listener: string): Origin {
  return { host: hostOf(connection.remote), listener, isTls: connection.channel.isTls }
}

/**
 * Returns why a local user cannot have this name, or undefined if it can. The principals of tokens contain `:` and
 * those of certificates `=`, so that no two kinds of login can yield the same principal.
 */
export function userNameProblem (name: string): string | undefined {
  if (name === '' || name.length > userNameLengthMax) return `a user name has 1 to ${userNameLengthMax} characters`
  if (/[:=*\p{Cc}]/u.test(name)) return 'a user name cannot contain ":", "=", "*" or control characters'
  if (name === adminUser || principalOf(name) === anonymousPrincipal) return `the user name ${name} is reserved`
  return undefined
}
