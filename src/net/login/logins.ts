/**
 * Authenticates all clients of a thread, whatever their protocol. It also writes every login to the audit log, delays
 * the response to a failed login, and closes the connections of users whose access was withdrawn.
 */
import type { Clock } from '../../base/clock.ts'
import type { ListenerConfig } from '../../config/listeners.ts'
import { subjectRules } from '../../config/subject-rules.ts'
import { loginOutcomes, type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import {
  isScram,
  SaslError,
  type SaslMechanism,
  type ScramMechanism,
  scramMechanisms
} from '../../security/sasl/mechanisms.ts'
import { bearerRejection, readBearer } from '../../security/sasl/oauth-bearer.ts'
import { type PlainCredentials, readPlain } from '../../security/sasl/plain.ts'
import { ScramServer } from '../../security/sasl/scram-server.ts'
import type { Audit } from '../../security/audit.ts'
import {
  adminPrincipal,
  adminUser,
  anonymousPrincipal,
  type Caller,
  callerOf,
  type LoginMechanism,
  type Origin,
  originOf,
  principalOf,
  userNameProblem
} from '../../security/caller.ts'
import { keyReloadMsMin, type SecurityFiles } from '../../security/security-files.ts'
import type { PeerCertificate } from '../client-socket.ts'
import type { Connection } from '../connection.ts'
import { CheckQueue, type CheckQueueDependencies } from './check-queue.ts'
import { Passwords, type StoredUsers } from './passwords.ts'
import { Tokens } from './tokens.ts'
import { surplusReason, type Verdict } from './verdict.ts'

/** A rejection takes at least this long. That slows guessing, and hides how long the check itself took. */
const failureMs = 100
/** The audit log cuts the name in a failed login to this length, because an unauthenticated client chooses it. */
const auditedLengthMax = 300
const keyWaitMsMax = 3000
const keyPollMs = 100
const noBytes = new Uint8Array(0)

/**
 * `unavailable` means that the broker cannot decide now. The protocol must then not tell the client that its
 * credentials are wrong, because many clients never retry after that.
 */
export type LoginResult = Accepted | { readonly kind: 'rejected' } | { readonly kind: 'unavailable' }

export interface Accepted {
  readonly kind: 'accepted'
  readonly caller: Caller
  /** The wall-clock time at which the credentials expire, or Infinity. */
  readonly expiresAtMs: number
}

/** The server's next step in a SASL login. A challenge comes with the function that takes the client's reply. */
export type SaslStep =
  { readonly kind: 'challenge', readonly message: Uint8Array, readonly next: Conversation } |
  (Accepted & { readonly message: Uint8Array }) |
  Exclude<LoginResult, Accepted>

/** Handles one SASL message of the client. The bytes are valid only until the call returns. */
export type Conversation = (message: Uint8Array) => Promise<SaslStep>

export interface AttemptOptions {
  /** Whether to trust the local copy of the users even if the controller has not confirmed it since startup. */
  readonly mayBeStale?: boolean
  /** When a connection logs in again, its current principal. A login as any other principal fails. */
  readonly principal?: string | undefined
  /**
   * Whether the connection is above a connection limit. Only the administrator, whose password is too long to guess,
   * may then log in. A quota on connections thus also limits the guesses at other users' passwords.
   */
  readonly isSurplus?: boolean | undefined
}

export interface Users extends StoredUsers {
  /** Whether the controller has confirmed the users since this broker started. */
  readonly isCurrent: boolean
  /** Returns a number that changes when an operator disconnects the user, or undefined if there is no such user. */
  epochOf(user: string): number | undefined
  onChange(listener: (change: Readonly<Record<'users' | 'disconnected', ReadonlySet<string>>>) => void): void
}

export interface LoginOptions {
  /** Whether `security.mode` is `on` rather than `migrate`. */
  readonly isEnforced: boolean
  readonly listeners: readonly ListenerConfig[]
  readonly issuer: string
  readonly audience: string
}

export interface LoginDependencies extends CheckQueueDependencies {
  readonly users: Users
  readonly files: SecurityFiles
  readonly audit: Audit
  readonly metrics: ThreadCounters
}

interface Attempt extends AttemptOptions {
  readonly origin: Origin
  readonly mechanism: LoginMechanism
}

type Close = (reason: string) => void

export class Logins {
  readonly #options: LoginOptions
  readonly #dependencies: LoginDependencies
  readonly #clock: Clock
  readonly #queue: CheckQueue
  readonly #passwords: Passwords
  readonly #tokens: Tokens
  /** The open connections that logged in with a password, by principal. */
  readonly #watched = new Map<string, Set<Close>>()
  /** Unsubscribes from changes of the security files, which outlive this object if the network actor restarts. */
  readonly close: () => void

  constructor (options: LoginOptions, dependencies: LoginDependencies) {
    const { users, files, clock } = dependencies
    this.#options = options
    this.#dependencies = dependencies
    this.#clock = clock
    this.#queue = new CheckQueue(dependencies)
    this.#passwords = new Passwords(users, files)
    const onUnknownKey = (): void => dependencies.metrics.add(metrics.unknownTokenKeys)
    this.#tokens = new Tokens({ ...options, files, clock, onUnknownKey })
    users.onChange(change => {
      for (const user of change.users) this.#passwords.forget(user)
      for (const user of change.disconnected) this.#disconnect(user, 'the user was deleted or disconnected')
    })
    // The administrator cannot be deleted or disconnected like other users, so a password change ends its connections.
    this.close = files.onChange((current, previous) => {
      if (current.adminVerifiers !== previous.adminVerifiers) this.#disconnect(adminUser, 'the password has changed')
    })
  }

  /** Whether logins can be checked. It is false at startup, while this broker's users and ACLs may be outdated. */
  get isReady (): boolean {
    return this.#dependencies.users.isCurrent || !this.#options.isEnforced
  }

  /**
   * Returns the identity that a client has from its certificate or its listener. Without one, the mechanism is `none`.
   * The protocol's server must then check whether `listener.login` allows that. It must also check {@link isReady}.
   */
  identify (connection: Pick<Connection, 'remote' | 'channel'>, listener: ListenerConfig): Caller {
    const origin = originOf(connection, listener.name)
    const { peerCertificate, delegated } = connection.channel
    if (delegated !== undefined) return delegated
    if (listener.certificate && peerCertificate !== undefined) {
      const verdict = verdictOnCertificate(peerCertificate, listener)
      this.#record({ origin, mechanism: 'certificate' }, verdict)
      if (verdict.failure === undefined) return callerOf(origin, verdict.principal, 'certificate')
    }
    return callerOf(origin, listener.principal, listener.login === 'none' ? 'listener' : 'none')
  }

  async byPassword (origin: Origin, credentials: PlainCredentials, options?: AttemptOptions): Promise<LoginResult> {
    const attempt: Attempt = { ...options, origin, mechanism: 'PLAIN' }
    return await this.#decide(attempt, async () => await this.#checkPassword(attempt, credentials))
  }

  async byToken (origin: Origin, token: string, options?: AttemptOptions): Promise<LoginResult> {
    const attempt: Attempt = { ...options, origin, mechanism: 'OAUTHBEARER' }
    return await this.#decide(attempt, async () => await this.#checkToken(attempt, token))
  }

  /** Completes a sign-in through the identity provider. Its verified claims map to a principal as a token's do. */
  async bySignIn (
    origin: Origin,
    found: { readonly claims: Record<string, unknown> } | { readonly failure: string, readonly isTemporary?: boolean }
  ): Promise<LoginResult> {
    const claim = this.#options.listeners.find(({ name }) => name === origin.listener)?.tokenName
    const verdict = 'claims' in found
      ? this.#tokens.verdictOn(found.claims, claim)
      : { ...found, principal: '', failure: `the sign-in failed: ${found.failure}` }
    return await this.#decide({ origin, mechanism: 'OAUTHBEARER' }, () => verdict)
  }

  /** Begins a SASL login with a mechanism that the listener offers. */
  converse (origin: Origin, mechanism: SaslMechanism, options?: AttemptOptions): Conversation {
    const attempt: Attempt = { ...options, origin, mechanism }
    if (isScram(mechanism)) return async first => await this.#challenge(attempt, mechanism, first)
    const check = mechanism === 'PLAIN' ? this.#checkPlain : this.#checkBearer
    return async message => {
      const result = await this.#decide(attempt, async () => await check(attempt, message))
      // RFC 7628 reports a rejected token in a challenge. The login fails whatever the client responds.
      return mechanism === 'OAUTHBEARER' && result.kind === 'rejected'
        ? { kind: 'challenge', message: bearerRejection, next: async () => result }
        : withMessage(result, noBytes)
    }
  }

  /**
   * Calls `close` if the caller's user is deleted or disconnected. Call this in the event loop turn of the login.
   * @returns a function to call when the connection closes
   */
  watch ({ principal, mechanism }: Caller, close: Close): () => void {
    if (!usesPassword(mechanism)) return () => {}
    const all = this.#watched.get(principal) ?? new Set()
    this.#watched.set(principal, all.add(close))
    return () => {
      if (all.delete(close) && all.size === 0) this.#watched.delete(principal)
    }
  }

  /** Returns a value that changes whenever the caller's user is deleted or forcibly disconnected; see {@link watch}. */
  epochOf ({ principal, mechanism }: Caller): string | number | undefined {
    if (!usesPassword(mechanism)) return undefined
    return principal === adminPrincipal
      ? this.#dependencies.files.current.adminVerifiers?.join()
      : this.#dependencies.users.epochOf(principal.slice(principalOf('').length))
  }

  /** Returns a string, equal on all brokers, that changes when the user gets a new password or is disconnected. */
  stampOf (caller: Caller): string {
    if (!usesPassword(caller.mechanism)) return ''
    const user = caller.principal.slice(principalOf('').length)
    const keys = scramMechanisms.map(mechanism =>
      this.#dependencies.users.credential(user, mechanism)?.storedKey.join()
    )
    return JSON.stringify([this.epochOf(caller), keys])
  }

  #disconnect (user: string, reason: string): void {
    for (const close of this.#watched.get(principalOf(user)) ?? []) close(reason)
  }

  // ---- checks

  async #challenge (attempt: Attempt, mechanism: ScramMechanism, first: Uint8Array): Promise<SaslStep> {
    let server: ScramServer
    try {
      server = new ScramServer(mechanism, first)
    } catch (error) {
      return withMessage(await this.#decide(attempt, () => verdictOnError(error)), noBytes)
    }
    const { user } = server
    if (attempt.isSurplus === true && user !== adminUser) {
      return withMessage(await this.#decide(attempt, () => ({ ...surplus, principal: principalOf(user) })), noBytes)
    }
    const verifier = this.#passwords.verifier(user, mechanism)
    // A failed login is worth retrying if the credentials came from an outdated user list. Check that now, because the
    // list may have caught up by the time the client responds.
    const isTemporary = !this.#dependencies.users.isCurrent && user !== adminUser
    const next: Conversation = async final => {
      let signature: Uint8Array | undefined
      const result = await this.#decide(attempt, () => {
        signature = server.finish(final, verifier)
        const isRight = signature !== undefined && this.#passwords.isInForce(user, mechanism, verifier)
        return isRight ? { principal: principalOf(user) } : this.#mismatch(user, isTemporary, mechanism)
      })
      return withMessage(result, signature ?? noBytes)
    }
    return { kind: 'challenge', message: server.challenge(verifier), next }
  }

  readonly #checkPlain = async (attempt: Attempt, message: Uint8Array): Promise<Verdict> =>
    await this.#checkPassword(attempt, readPlain(message))

  readonly #checkBearer = async (attempt: Attempt, message: Uint8Array): Promise<Verdict> => {
    const { token, actsAs } = readBearer(message)
    const verdict = await this.#checkToken(attempt, token)
    const isSelf = actsAs === '' || [actsAs, `oauth:${actsAs}`].map(principalOf).includes(verdict.principal)
    return isSelf || verdict.failure !== undefined ? verdict : { ...verdict, failure: 'a user cannot act as another' }
  }

  async #checkPassword ({ origin, isSurplus }: Attempt, credentials: PlainCredentials): Promise<Verdict> {
    const { user, password } = credentials
    const passwords = this.#passwords
    const principal = principalOf(user)
    if (isSurplus === true && user !== adminUser) return { ...surplus, principal }
    if (passwords.isConfirmed(credentials)) return { principal }
    const isTemporary = !this.#dependencies.users.isCurrent && user !== adminUser
    const bytes = user.length + password.length
    const isRight = await this.#queue.run(origin.host, bytes, async () => await passwords.check(credentials))
    if (isRight === undefined) return { ...overloaded, principal }
    return isRight ? { principal } : this.#mismatch(user, isTemporary)
  }

  /** @param isTemporary whether a retry may succeed, because this broker's copy of the users may be outdated */
  #mismatch (user: string, isTemporary: boolean, mechanism?: ScramMechanism): Verdict {
    const held = scramMechanisms.filter(one => this.#passwords.has(user, one))
    const cause = held.length === 0
      ? 'there is no such user'
      : mechanism === undefined || held.includes(mechanism)
      ? 'the password is wrong'
      : `the user has no ${mechanism} credential`
    const doubt = isTemporary ? ', unless the stored users are outdated; the client may retry' : ''
    return { principal: principalOf(user), failure: cause + doubt, isTemporary }
  }

  async #checkToken ({ origin, isSurplus }: Attempt, token: string): Promise<Verdict> {
    if (isSurplus === true) return surplus
    const claim = this.#options.listeners.find(({ name }) => name === origin.listener)?.tokenName
    const check = async (): Promise<Verdict> => await this.#tokens.check(token, claim)
    const { files, sleep } = this.#dependencies
    const { jwks, jwksLoadedAtMs = 0 } = files.current
    const verdict = await this.#queue.run(origin.host, token.length, check) ?? overloaded
    if (verdict.wantsKeys !== true || this.#clock.wallMs() - jwksLoadedAtMs < keyReloadMsMin) return verdict
    // The issuer's keys are about to be reloaded. Wait, so that the first login after a key rotation does not fail.
    const isLoading = (): boolean =>
      files.current.jwksLoadedAtMs === jwksLoadedAtMs && files.current.jwksProblem === undefined
    for (let waitedMs = 0; waitedMs < keyWaitMsMax && isLoading(); waitedMs += keyPollMs) await sleep(keyPollMs)
    return files.current.jwks === jwks ? verdict : await this.#queue.run(origin.host, token.length, check) ?? overloaded
  }

  // ---- decisions

  /** Runs a login: calls `check` synchronously, applies restrictions, audits the result, and delays any rejection. */
  async #decide (attempt: Attempt, check: () => Verdict | Promise<Verdict>): Promise<LoginResult> {
    const startMs = this.#clock.monotonicMs()
    let verdict: Verdict
    try {
      verdict = this.#restrict(attempt, await check())
    } catch (error) {
      verdict = verdictOnError(error)
    }
    const kind = this.#record(attempt, verdict)
    if (kind === 'accepted') {
      const { principal, expiresAtMs = Infinity } = verdict
      return { kind, caller: callerOf(attempt.origin, principal, attempt.mechanism), expiresAtMs }
    }
    // Skip the failure delay on a connection above the connection limit. No credentials were checked, and keeping the
    // connection open could take a place that the administrator needs.
    if (verdict.failure === surplusReason) return { kind }
    await this.#dependencies.sleep(Math.max(0, startMs + failureMs - this.#clock.monotonicMs()))
    return { kind }
  }

  #restrict ({ mayBeStale = false, principal: before }: Attempt, verdict: Verdict): Verdict {
    const { principal, failure } = verdict
    if (failure !== undefined) return verdict
    if (before !== undefined && before !== principal) return { principal, failure: `the connection is ${before}` }
    if (this.isReady || mayBeStale || principal === adminPrincipal) return verdict
    return { principal, failure: 'the broker has not reached the controller since its start', isTemporary: true }
  }

  #record ({ origin, mechanism }: Attempt, { principal, failure, isTemporary }: Verdict): LoginResult['kind'] {
    const outcome = failure === undefined ? 'accepted' : isTemporary === true ? 'unavailable' : 'rejected'
    const audited = failure === undefined ? principal : principal.slice(0, auditedLengthMax)
    this.#dependencies.audit.login(
      { principal: audited, host: origin.host, listener: origin.listener },
      { mechanism, failure }
    )
    this.#dependencies.metrics.add(metrics.logins, 1, loginOutcomes.indexOf(outcome))
    return outcome
  }
}

const surplus: Verdict = { principal: '', failure: surplusReason, isTemporary: true }
const overloaded: Verdict = { principal: '', failure: 'too many logins are waiting', isTemporary: true }

const usesPassword = (mechanism: LoginMechanism): boolean => mechanism === 'PLAIN' || isScram(mechanism)

function withMessage (result: LoginResult, message: Uint8Array): SaslStep {
  return result.kind === 'accepted' ? { ...result, message } : result
}

function verdictOnError (error: unknown): Verdict {
  if (error instanceof SaslError) return { principal: '', failure: error.message }
  throw error
}

function verdictOnCertificate (names: PeerCertificate, { certificateName, mappingRules }: ListenerConfig): Verdict {
  const { subject, kafkaSubject = subject, commonName } = names
  if (subject === '') return { principal: '', failure: 'the certificate has no subject' }
  if (mappingRules !== undefined) return verdictByRules(kafkaSubject, mappingRules)
  if (certificateName === 'subject') return { principal: principalOf(subject) }
  if (commonName === undefined) return { principal: '', failure: 'the certificate has not exactly one common name' }
  return { principal: principalOf(commonName), failure: userNameProblem(commonName) }
}

function verdictByRules (subject: string, rules: string): Verdict {
  const name = subjectRules(rules).nameOf(subject)
  if (name === undefined) return { principal: principalOf(subject), failure: 'no mapping rule matches the subject' }
  const principal = principalOf(name)
  return [adminPrincipal, anonymousPrincipal].includes(principal) || /^\*?$|^oauth:|\p{Cc}/u.test(name)
    ? { principal: principalOf(subject), failure: 'the mapping rules give an empty, reserved or unprintable name' }
    : { principal }
}
