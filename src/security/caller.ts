/** Identifies a client for authorization, quotas and the audit log. */
import type { SaslMechanism } from './sasl/mechanisms.ts'
import { anonymousPrincipal } from '../protocol/domain/user-names.ts'

export * from '../protocol/domain/user-names.ts'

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
