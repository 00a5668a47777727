/** The state of a session as plain data, with which another thread continues it. */
import type { Gateway } from '../../gateway/gateway.ts'
import { FetchSession, type SavedFetchSession } from '../fetch-session.ts'
import { type Redirect, RedirectedFetches } from '../redirected-fetches.ts'
import type { SavedLogin, Session } from '../session.ts'
import type { Itinerary } from './affinity.ts'

/** The fields that move unchanged. Transaction coordinators use `openedAt` to spot stale requests, so moves keep it. */
const plainFields = [
  'caller',
  'openedAt',
  'handshakeMs',
  'clientId',
  'takesHints',
  'isJava',
  'isLibrdkafka',
  'promptable',
  'hasFetchedInternal',
  'shareSession'
] as const
type PlainFields = Pick<Session, typeof plainFields[number]>

const plainFieldsOf = (from: PlainFields): PlainFields =>
  Object.fromEntries(plainFields.map(name => [name, from[name]])) as PlainFields

export interface MovedSession extends PlainFields {
  readonly remote: string
  readonly listener: string
  readonly itinerary: Itinerary
  /** Undefined if security is off. */
  readonly login: SavedLogin | undefined
  /** The time until the connection's throttle ends. */
  readonly throttleMs: number
  readonly redirects: Map<string, Redirect>
  readonly fetchSession: SavedFetchSession | undefined
  /** The version of the ACLs that allowed the partitions of the fetch session. */
  readonly securityVersion: number | undefined
}

/** Captures a session's state for a move to another thread. Returns undefined while the client is logging in. */
export function saveSession (session: Session, { security }: Gateway): MovedSession | undefined {
  const login = session.login?.save()
  if (session.login !== undefined && login === undefined) return undefined
  return {
    ...plainFieldsOf(session),
    remote: session.connection.remote,
    listener: session.listener.name,
    itinerary: session.affinity!.itinerary,
    login,
    throttleMs: session.throttle?.remainingMs ?? 0,
    redirects: session.redirectedFetches.redirects,
    fetchSession: session.fetchSession?.save(),
    securityVersion: security?.tables.version
  }
}

/** Applies the saved state to a session that has moved here. The caller restores `login` and `itinerary`. */
export function restoreSession (session: Session, moved: MovedSession, { security, quotas, metadata }: Gateway): void {
  const { caller, fetchSession } = moved
  Object.assign(session, plainFieldsOf(moved))
  session.meter.isNew = false
  session.throttle = quotas?.reopen(caller, moved.throttleMs, () => session.connection.resume())
  session.redirectedFetches = new RedirectedFetches(moved.redirects)
  // If ACLs may have changed during the move, drop the fetch session, so that its partitions are authorized anew.
  if (fetchSession !== undefined && moved.securityVersion === security?.tables.version) {
    session.fetchSession = FetchSession.restore(fetchSession, metadata)
  }
}
