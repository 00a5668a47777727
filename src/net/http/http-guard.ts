/**
 * Decides who may read the pages that are not public, while security is not off. A client is identified by its
 * `Authorization` header, its certificate or its listener, and needs Describe on the cluster.
 */
import type { ListenerConfig } from '../../config/listeners.ts'
import { clusterResource, Operation, ResourceType } from '../../protocol/domain/acl.ts'
import { isScram } from '../../security/sasl/mechanisms.ts'
import { type Audit, insecureKinds } from '../../security/audit.ts'
import type { Caller } from '../../security/caller.ts'
import type { Connection } from '../connection.ts'
import type { Rights } from '../gateway/rights.ts'
import type { AttemptOptions, LoginResult, Logins } from '../login/logins.ts'

export interface HttpGuardDependencies {
  readonly logins: Pick<Logins, 'identify' | 'byPassword' | 'byToken'>
  readonly rights: Pick<Rights, 'allows'>
  readonly audit: Audit
}

export interface GuardedRequest {
  readonly connection: Pick<Connection, 'remote' | 'channel'>
  readonly listener: ListenerConfig
  readonly path: string
  readonly host: string | undefined
  readonly authorization: string | undefined
}

export interface Rejection {
  readonly status: number
  readonly error: string
  /** The values of the `WWW-Authenticate` header. */
  readonly challenges?: readonly string[]
}

export const challenges = { basic: 'Basic realm="RingMQ", charset="UTF-8"', bearer: 'Bearer realm="RingMQ"' } as const
export type Scheme = keyof typeof challenges

/** Monitoring matters most in an outage, so without a controller, check logins against the last known users. */
const attempt = { mayBeStale: true }

/** Returns undefined if the request is allowed. */
export async function guard (
  { connection, listener, path, authorization }: GuardedRequest,
  { logins, rights, audit }: HttpGuardDependencies
): Promise<Rejection | undefined> {
  let caller = logins.identify(connection, listener)
  const schemes = schemesOf(listener, caller)
  const unauthorized = (error: string): Rejection =>
    schemes.length === 0 ? { status: 403, error } : { status: 401, error, challenges: schemes.map(s => challenges[s]) }

  const result = await logInByHeader(logins, caller, schemes, authorization, attempt)
  if (result !== undefined) {
    if (result.kind === 'rejected') return unauthorized('the credentials are not valid')
    if (result.kind === 'unavailable') return { status: 503, error: 'the broker cannot check credentials now; retry' }
    caller = result.caller
  }
  if (listener.login === 'required' && caller.mechanism === 'none') return unauthorized('this page requires a login')

  // Audit any insecure access, and mark it as ended right away, since the connection closes after this request.
  for (const kind of insecureKinds(caller, listener)) audit.insecure({ kind, ...caller })()
  if (rights.allows(caller, `GET ${path}`, Operation.Describe, ResourceType.Cluster, clusterResource)) return undefined
  return { status: 403, error: `${caller.principal} needs Describe on the cluster for this page` }
}

/** Returns the HTTP login schemes. Basic exposes the password, so it needs TLS or a listener that allows PLAIN. */
export function schemesOf ({ mechanisms }: ListenerConfig, { isTls }: Pick<Caller, 'isTls'>): Scheme[] {
  const hasBasic = mechanisms.includes('PLAIN') || (isTls && mechanisms.some(isScram))
  return [...hasBasic ? ['basic' as const] : [], ...mechanisms.includes('OAUTHBEARER') ? ['bearer' as const] : []]
}

/** Logs in with the `Authorization` header. Returns undefined if it is missing, or its scheme is not offered. */
export async function logInByHeader (
  logins: HttpGuardDependencies['logins'],
  origin: Caller,
  schemes: readonly Scheme[],
  authorization: string | undefined,
  options?: AttemptOptions
): Promise<LoginResult | undefined> {
  const [, name = '', credentials = ''] = /^(\w+) +(\S+)$/.exec(authorization ?? '') ?? []
  const scheme = schemes.find(offered => offered === name.toLowerCase())
  if (scheme === undefined) return undefined
  if (scheme === 'bearer') return await logins.byToken(origin, credentials, options)
  // Text without a colon may be a password, which must not reach the audit log as a user name.
  const [, user = '', password = ''] = /^([^:]*):(.*)$/s.exec(Buffer.from(credentials, 'base64').toString()) ?? []
  return await logins.byPassword(origin, { user, password }, options)
}
