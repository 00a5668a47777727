/**
 * The interface through which a thread reports security events. No method throws or waits, and every method is cheap
 * enough for events that a client can cause at any rate. Callers must not pass secrets.
 */
import type { ListenerConfig } from '../config/listeners.ts'
import type { Caller } from './caller.ts'

/** The client that caused an event. */
export interface AuditedClient {
  /** The client's principal. After a failed login it is the one that the client claimed, or empty if none. */
  readonly principal: string
  readonly host: string
  readonly listener: string
}

export interface Login {
  readonly mechanism: string
  /** The cause, if the login failed. Unlike the response to the client, it may tell whether the user exists. */
  readonly failure?: string | undefined
}

export interface Denial {
  /** The name of an API, a beanstalkd command or an HTTP route. */
  readonly api: string
  /** The ACL operation that was denied, such as `Read`. */
  readonly operation: string
  /** The resource to which access was denied, such as `Topic:orders`. */
  readonly resource: string
  /** The text of the ACL that denies, or undefined if no ACL matches. */
  readonly acl?: string | undefined
  /** False if the request was served anyway, because the security mode `migrate` only logs denials. */
  readonly isEnforced: boolean
}

/** An administrative change, such as a deleted topic or a new user. */
export interface Change {
  readonly api: string
  readonly resource: string
  /** Describes the change, if the API and the resource do not. */
  readonly detail?: string | undefined
  /** The name of the error, if the change failed. */
  readonly failure?: string | undefined
  /** Whether this is a frequent change, such as cancelling a job. The audit log mostly just counts those. */
  readonly isRoutine?: boolean | undefined
}

/** A connection without TLS or a login, which the security mode `migrate` accepts but mode `on` would reject. */
export interface InsecureConnection {
  readonly kind: 'plaintext-link' | 'plaintext-client' | 'anonymous-client'
  /** The remote address, without a port. */
  readonly host: string
  /** The name of the listener, or empty for a connection between brokers. */
  readonly listener: string
}

/** Returns whether the client lacks TLS, a login or both, where the security mode `migrate` tolerates that. */
export function insecureKinds (caller: Caller, { tls, login }: ListenerConfig): Array<InsecureConnection['kind']> {
  return [
    ...tls === 'expected' && !caller.isTls ? ['plaintext-client' as const] : [],
    ...login === 'expected' && caller.mechanism === 'none' ? ['anonymous-client' as const] : []
  ]
}

/** A tally of insecure connections or ACL violations that security mode `migrate` allowed. Unused fields are empty. */
export interface Finding extends AuditedClient, Pick<Denial, 'operation' | 'resource'> {
  readonly kind: InsecureConnection['kind'] | 'would-deny'
  /** The number of connections that are open now. */
  readonly open: number
  /** The number of connections or denials in total. */
  readonly count: number
  /** The wall-clock time of the latest event: a denial, or the opening or closing of a connection. */
  readonly lastMs: number
}

export interface Findings {
  readonly findings: readonly Finding[]
  /** The number of findings dropped for lack of space. A dropped finding that recurs may be counted again. */
  readonly omitted: number
}

export interface Audit {
  login(client: AuditedClient, login: Login): void
  denial(client: AuditedClient, denial: Denial): void
  change(client: AuditedClient, change: Change): void
  /**
   * Records a connection without TLS or a login, so that the security status report lists it.
   * @returns a function to call when the connection closes; further calls have no effect
   */
  insecure(connection: InsecureConnection): () => void
  findings(): Findings
  /** Returns the recent log lines of one event type, or of all types for null. Absent if no lines are kept. */
  recent?(event: string | null): string[]
  /** Returns the time from which on `recent` has all lines. */
  recentSinceMs?(event: string | null): number
}

const ignore = (): void => {}

/** An `Audit` that records nothing, for a broker whose security is off. */
export const noAudit: Audit = {
  login: ignore,
  denial: ignore,
  change: ignore,
  insecure: () => ignore,
  findings: () => ({ findings: [], omitted: 0 })
}
