/** The state of a session as plain data, with which another thread continues it. */
import type { Caller } from '../../../security/caller.ts'
import type { Gateway } from '../../gateway/gateway.ts'
import { FetchSession, type SavedFetchSession } from '../fetch-session.ts'
import { type Redirect, RedirectedFetches } from '../redirected-fetches.ts'
import type { Promptable, SavedLogin, Session } from '../session.ts'
import type { ShareSession } from '../share-session.ts'
import type { Itinerary } from './affinity.ts'

export interface MovedSession {
  readonly remote: string
  readonly listener: string
  readonly itinerary: Itinerary
  readonly caller: Caller
  /** Undefined if security is off. */
  readonly login: SavedLogin | undefined
  /** The time until the connection's throttle ends. */
  readonly throttleMs: number
  /** When the connection opened. Transaction coordinators use this time to spot stale requests, so moves keep it. */
  readonly openedAt: number
  readonly handshakeMs: number | undefined
  readonly clientId: string | null
  readonly takesHints: boolean
  readonly isJava: boolean
  readonly isLibrdkafka: boolean
  readonly promptable: Promptable | undefined
  readonly hasFetchedInternal: boolean
  readonly redirects: Map<string, Redirect>
  readonly shareSession: ShareSession | undefined
  readonly fetchSession: SavedFetchSession | undefined
  /** The version of the ACLs that allowed the partitions of the fetch session. */
  readonly securityVersion: number | undefined
}

/** Captures a session's state for a move to another thread. Returns undefined while the client is logging in. */
export function saveSession (session: Session, { security }: Gateway): MovedSession | undefined {
  const login = session.login?.save()
  if (session.login !== undefined && login === undefined) return undefined
  return {
    remote: session.connection.remote,
    listener: session.listener.name,
    itinerary: session.affinity!.itinerary,
    caller: session.caller,
    login,
    throttleMs: session.throttle?.remainingMs ?? 0,
    openedAt: session.openedAt,
    handshakeMs: session.handshakeMs,
    clientId: session.clientId,
    takesHints: session.takesHints,
    isJava: session.isJava,
    isLibrdkafka: session.isLibrdkafka,
    promptable: session.promptable,
    hasFetchedInternal: session.hasFetchedInternal,
    redirects: session.redirectedFetches.redirects,
    shareSession: session.shareSession,
    fetchSession: session.fetchSession?.save(),
    securityVersion: security?.tables.version
  }
}

/** Applies the saved state to a session that has moved here. The caller restores `login` and `itinerary`. */
export function restoreSession (session: Session, moved: MovedSession, { security, quotas, metadata }: Gateway): void {
  const { caller, fetchSession } = moved
  session.caller = caller
  session.meter.isNew = false
  session.throttle = quotas?.reopen(caller, moved.throttleMs, () => session.connection.resume())
  session.openedAt = moved.openedAt
  session.handshakeMs = moved.handshakeMs
  session.clientId = moved.clientId
  session.takesHints = moved.takesHints
  session.isJava = moved.isJava
  session.isLibrdkafka = moved.isLibrdkafka
  session.promptable = moved.promptable
  session.shareSession = moved.shareSession
  session.hasFetchedInternal = moved.hasFetchedInternal
  session.redirectedFetches = new RedirectedFetches(moved.redirects)
  // If ACLs may have changed during the move, drop the fetch session, so that its partitions are authorized anew.
  if (fetchSession !== undefined && moved.securityVersion === security?.tables.version) {
    session.fetchSession = FetchSession.restore(fetchSession, metadata)
  }
}
