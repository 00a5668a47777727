/**
 * The login of one Kafka connection. It sees every frame first, and lets none but ApiVersions pass until the client's
 * identity is established.
 *
 * ```
 *  new --SaslHandshake--> conversing --SaslAuthenticate, or bare messages--> logged in --SaslHandshake--> again
 *   |                                                                           ^
 *   +--any other request, with a certificate or if the listener needs no login--+
 * ```
 */
import type { Clock } from '../../../base/clock.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { loginRequired } from '../../../protocol/domain/refusal-texts.ts'
import { apiIndex, type ThreadCounters, metrics } from '../../../runtime/metrics/metrics.ts'
import type { ResponseOf } from '../../../protocol/api.ts'
import { apiVersions } from '../../../protocol/apis/api-versions.ts'
import { saslAuthenticate } from '../../../protocol/apis/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/apis/sasl-handshake.ts'
import { lengthBytes, readRequest, readRequestHeader } from '../../../protocol/frame.ts'
import { ProtocolError } from '../../../protocol/protocol-error.ts'
import { Reader } from '../../../protocol/reader.ts'
import { bearerRejection } from '../../../security/sasl/oauth-bearer.ts'
import { adminPrincipal, type Caller } from '../../../security/caller.ts'
import type { Gateway } from '../../gateway/gateway.ts'
import type { Accepted, Conversation, Logins, SaslStep } from '../../login/logins.ts'
import type { ConnectionMemory, RequestMemory } from '../../login/request-memory.ts'
import { surplusReason } from '../../login/verdict.ts'
import { Exchange, type SavedLogin, type Session, type SessionLogin } from '../session.ts'
import type { UnauthenticatedConnections } from './unauthenticated-connections.ts'

/** The maximum size of a SASL message. It fits an OAuth token that lists many groups. */
export const messageBytesMax = 64 * 1024
/** The request limit before login, so that unread responses cannot pile up. Logging in takes up to 5 requests. */
const requestsBeforeLoginMax = 8
/** The longest lifetime of an expiring login. More would overflow clients' timers, causing an immediate re-login. */
const lifetimeMsMax = 2 ** 31 - 1
/** Every rejection has this text, so that it does not tell which users exist. */
const rejectionText = 'Authentication failed: the credentials are invalid'
const unavailableReason = 'the login cannot be checked now; the audit log has the cause'
const failedReason = 'the login failed; the audit log has the cause'
const noBytes = new Uint8Array(0)

type Answer = Exclude<SaslStep, { kind: 'unavailable' }>

export interface SaslDependencies {
  readonly logins: Logins
  readonly gateway: Gateway
  readonly unauthenticated: Pick<UnauthenticatedConnections, 'add'>
  /** Whether this connection exceeds the thread's connection limit, or a quota of the client's IP address. */
  readonly isSurplus?: boolean
  /** Whether other clients have used up the broker's connection limit while this one was logging in. */
  readonly isFull?: () => boolean
  readonly memory: RequestMemory
  readonly clock: Clock
  readonly metrics: ThreadCounters
  /** The longest time between two SASL logins of a connection, or Infinity. */
  readonly reauthMs: number
}

/**
 * Whether the client reconnects if it is dropped during its login. Above the connection limit, that happens to every
 * user except the administrator. KafkaJS takes it for a wrong password and gives up, so a client that might be KafkaJS
 * is dropped earlier.
 */
const retriesCutLogin = ({ takesHints, clientId }: Session): boolean =>
  takesHints || clientId?.startsWith('ringmq') === true

export class SaslLogin implements SessionLogin {
  readonly #session: Session
  readonly #memory: ConnectionMemory
  readonly #dependencies: SaslDependencies
  /** Who the client is if it skips SASL, for example the user in its certificate. Undefined if SASL is required. */
  readonly #implied: Caller | undefined
  /** Everything that the connection must undo when it closes. */
  readonly #cleanups: Array<() => void> = []
  #untrack: (() => void) | undefined
  #isLoggedIn = false
  #requestsBeforeLogin = 0
  /** Takes the client's next message; undefined outside of a SASL exchange. */
  #conversation: Conversation | undefined
  /** Whether the client used SaslHandshake version 0, in which case its SASL messages have no Kafka header. */
  #isBare = false
  /** Whether a message is being checked. Later frames wait for the result. */
  #isChecking = false
  /** Whether the last SASL challenge rejected the client's token. Some clients take it for success and carry on. */
  #isRejected = false
  /** The monotonic time at which the login expires. After that, the client must log in again before any request. */
  #expiresAt = Infinity

  /**
   * @param memory the connection's request memory, at first from the pool for clients that have not logged in
   * @param saved   the login of a session that comes from another thread, and already has its caller
   */
  constructor (session: Session, memory: ConnectionMemory, dependencies: SaslDependencies, saved?: SavedLogin) {
    const { connection, listener } = session
    this.#session = session
    this.#memory = memory
    this.#dependencies = dependencies
    if (saved !== undefined) {
      this.#restore(saved)
      return
    }
    const caller = dependencies.logins.identify(connection, listener)
    if (caller.mechanism !== 'none' || listener.login !== 'required') {
      // This client needs no SASL login, so its first request may already be large. Let it use its user's memory pool
      // now, instead of the pool for clients that have not logged in.
      this.#implied = caller
      this.#lendAs(caller)
    } else {
      connection.limitFrames(messageBytesMax)
      this.#untrack = dependencies.unauthenticated.add(caller.host, connection)
    }
  }

  intercept (bytes: Uint8Array, start: number, end: number): boolean | undefined {
    if (this.#isChecking) return false
    if (this.#isBare) return this.#check(bytes.subarray(start, end), step => this.#sendBare(step))
    if (end - start < 2) throw new ProtocolError(`a frame of ${end - start} bytes`)
    const key = bytes[start]! << 8 | bytes[start + 1]!
    if (this.#untrack !== undefined && ++this.#requestsBeforeLogin > requestsBeforeLoginMax) {
      return this.#close('the client sent too many requests before its login')
    }
    if (key === saslHandshake.key || key === saslAuthenticate.key) return this.#handle(new Reader(bytes, start, end))
    if (this.#isRejected) return this.#close(failedReason)
    if (this.#isLoggedIn) {
      return this.#remainingMs > 0 ? undefined : this.#close('the login has expired, and the client did not renew it')
    }
    if (key === apiVersions.key) return undefined
    if (this.#implied === undefined || this.#conversation !== undefined) {
      this.#dependencies.gateway.audit.login(this.#session.caller, {
        mechanism: 'none',
        failure: 'a request without a login'
      })
      return this.#close('the client did not log in; configure SASL in it (security.protocol=SASL_SSL)')
    }
    if (!this.#dependencies.logins.isReady && this.#implied.principal !== adminPrincipal) {
      return this.#close('the broker has not reached the controller since its start')
    }
    return this.#admitOrClose(this.#implied) ? undefined : false
  }

  limitWait (request: { maxWaitMs?: number }): void {
    if (this.#expiresAt === Infinity || request.maxWaitMs === undefined) return
    request.maxWaitMs = Math.min(request.maxWaitMs, Math.max(0, this.#remainingMs))
  }

  save (): SavedLogin | undefined {
    if (!this.#isLoggedIn || this.#conversation !== undefined) return undefined
    return { expiresAt: this.#expiresAt, epoch: this.#dependencies.logins.epochOf(this.#session.caller) }
  }

  endDeadline (): void {
    this.#untrack?.()
  }

  restartDeadline (extraMs: number): void {
    if (this.#untrack === undefined) return
    this.#untrack()
    this.#untrack = this.#dependencies.unauthenticated.add(this.#session.caller.host, this.#session.connection, extraMs)
  }

  closed (): void {
    this.endDeadline()
    while (this.#cleanups.length > 0) this.#cleanups.pop()!()
  }

  get #remainingMs (): number {
    // Read the clock, because the cached `gateway.now` can be seconds old on an idle thread.
    return this.#expiresAt === Infinity
      ? Infinity
      : Math.floor(this.#expiresAt - this.#dependencies.clock.monotonicMs())
  }

  // ---- SASL

  #handle (frame: Reader): boolean {
    const { api, apiKey, apiVersion, codec, correlationId, clientId } = readRequestHeader(frame)
    if (codec === undefined) throw new ProtocolError(`version ${apiVersion} of ${api!.name} is not known`)
    const request = readRequest(frame, codec)
    const exchange = new Exchange(this.#session, api!, apiVersion, correlationId, this.#dependencies.gateway.now)
    this.#session.clientId = clientId
    this.#session.begin(exchange)
    this.#dependencies.metrics.add(metrics.requests, 1, apiIndex(apiKey))
    if (api === saslHandshake) return this.#handshake(exchange, request.mechanism)
    if (this.#conversation !== undefined) return this.#check(request.authBytes, step => this.#respond(exchange, step))
    const mustLogIn = this.#implied === undefined && !this.#isLoggedIn
    const errorMessage = `${mustLogIn ? `${loginRequired}; ` : ''}SaslAuthenticate must follow SaslHandshake`
    exchange.respond({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage, authBytes: noBytes })
    return this.#close(errorMessage)
  }

  #handshake (exchange: Exchange, wanted: string): boolean {
    const { caller, listener: { mechanisms } } = this.#session
    const respond = (errorCode: number): void =>
      exchange.respond({ errorCode, mechanisms } satisfies ResponseOf<typeof saslHandshake>)
    const mechanism = mechanisms.find(offered => offered === wanted)
    if (mechanism === undefined) {
      respond(ErrorCode.UNSUPPORTED_SASL_MECHANISM)
      return this.#close(`the client's SASL mechanism is not offered; this listener has [${mechanisms.join(', ')}]`)
    }
    // Renewing a login needs version 1. Version 0's SASL messages have no header to tell them from other requests.
    const isRenewal = mechanism === caller.mechanism && exchange.version > 0
    if (this.#conversation !== undefined || (this.#isLoggedIn && !isRenewal)) {
      respond(ErrorCode.ILLEGAL_SASL_STATE)
      return this.#close('the client began a second login that does not renew its first')
    }
    if (this.#isSurplus && !retriesCutLogin(this.#session)) {
      this.#dependencies.gateway.audit.login(caller, { mechanism, failure: surplusReason })
      this.#session.connection.destroy(surplusReason)
      return false
    }
    const principal = this.#isLoggedIn ? caller.principal : undefined
    this.#conversation = this.#dependencies.logins.converse(caller, mechanism, {
      principal,
      isSurplus: this.#dependencies.isSurplus
    })
    this.#isBare = exchange.version === 0
    respond(ErrorCode.NONE)
    return true
  }

  /** Verifies a client's SASL message, and passes the answer to `send` unless the connection is closed instead. */
  #check (message: Uint8Array, send: (step: Answer) => void): boolean {
    const { connection } = this.#session
    if (message.length > messageBytesMax) return this.#close(`a SASL message of ${message.length} bytes`)
    this.#isChecking = true
    this.#conversation!(message).then(step => {
      if (connection.closed) return
      if (step.kind === 'unavailable') return connection.destroy(unavailableReason)
      const shortage = step.kind === 'accepted' ? this.#accept(step) : undefined
      // The login is valid, but there are too many connections. Most clients are just disconnected. KafkaJS would take
      // that for a wrong password and give up, so it gets the successful response first.
      if (shortage !== undefined && (this.#dependencies.isSurplus === true || retriesCutLogin(this.#session))) {
        return connection.destroy(shortage)
      }
      send(step)
      if (shortage !== undefined || step.kind === 'rejected') return this.#session.end(shortage ?? failedReason)
      this.#isRejected = step.message === bearerRejection
      this.#conversation = step.kind === 'challenge' ? step.next : undefined
      this.#isBare &&= step.kind === 'challenge'
      this.#isChecking = false
      // Resuming runs the requests that waited for the login. Do that inside the gateway actor, not in this promise, so
      // that the actor runtime handles any exception.
      this.#dependencies.gateway.flushAtTurnEnd({ flush: () => connection.resume() })
    }).catch((error: Error) => connection.destroy(`the login could not be completed: ${error.name}`))
    return true
  }

  #respond (exchange: Exchange, step: Answer): void {
    const isLimited = step.kind === 'accepted' && this.#expiresAt !== Infinity
    const response: ResponseOf<typeof saslAuthenticate> = step.kind === 'rejected'
      ? { errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED, errorMessage: rejectionText, authBytes: noBytes }
      : {
        errorCode: ErrorCode.NONE,
        authBytes: step.message,
        sessionLifetimeMs: isLimited ? Math.max(1, this.#remainingMs) : 0
      }
    exchange.respond(response)
  }

  /** Sends a SASL message without a Kafka header. This format has no errors, so a rejection is just a disconnect. */
  #sendBare (step: Answer): void {
    if (step.kind === 'rejected') return
    const frame = Buffer.alloc(lengthBytes + step.message.length)
    frame.writeInt32BE(step.message.length)
    frame.set(step.message, lengthBytes)
    // The response to the handshake may still be queued, and must go first.
    this.#session.flush()
    this.#session.connection.write(frame)
  }

  // ---- results

  /** Restores the login of a connection from another thread, unless its user was revoked during the move. */
  #restore ({ expiresAt, epoch }: SavedLogin): void {
    const { caller, connection } = this.#session
    if (epoch !== this.#dependencies.logins.epochOf(caller)) {
      return connection.destroy('the user was deleted or disconnected')
    }
    this.#expiresAt = expiresAt
    this.#lendAs(caller)
    this.#admitOrClose(caller)
  }

  #accept ({ caller, expiresAtMs }: Accepted): string | undefined {
    const { clock, reauthMs } = this.#dependencies
    const lifetimeMs = Math.min(reauthMs, expiresAtMs - clock.wallMs())
    this.#expiresAt = lifetimeMs === Infinity ? Infinity : clock.monotonicMs() + Math.min(lifetimeMs, lifetimeMsMax)
    if (this.#isLoggedIn) return undefined
    const isSurplus = this.#isSurplus
    this.#untrack?.()
    this.#untrack = undefined
    this.#lendAs(caller)
    return this.#admit(caller, isSurplus)
  }

  get #isSurplus (): boolean {
    return this.#dependencies.isSurplus ?? (this.#untrack !== undefined && this.#dependencies.isFull!())
  }

  /**
   * Switches the connection to its user's share of the request memory. Anonymous clients may use all of the memory,
   * because in the security mode `migrate` every client may still be anonymous.
   */
  #lendAs ({ principal, mechanism }: Caller): void {
    const { memory } = this.#dependencies
    this.#memory.pool = mechanism === 'none' ? memory.whole : memory.join(principal)
    if (mechanism !== 'none') this.#cleanups.push(() => memory.leave(principal))
  }

  /** Marks the connection as logged in. If it is over a connection limit, closes it instead and returns false. */
  #admitOrClose (caller: Caller): boolean {
    const shortage = this.#admit(caller, this.#isSurplus)
    if (shortage !== undefined) this.#session.connection.destroy(shortage)
    return shortage === undefined
  }

  /** Marks the connection as logged in. If it exceeds a connection limit, returns the reason for closing it. */
  #admit (caller: Caller, isSurplus: boolean): string | undefined {
    const { connection, listener, throttle } = this.#session
    const { logins, gateway: { audit } } = this.#dependencies
    this.#session.caller = caller
    this.#isLoggedIn = true
    this.#cleanups.push(logins.watch(caller, reason => connection.destroy(reason)))
    const where = { host: caller.host, listener: listener.name }
    if (listener.tls === 'expected' && !caller.isTls) {
      this.#cleanups.push(audit.insecure({ kind: 'plaintext-client', ...where }))
    }
    if (caller.mechanism === 'none') this.#cleanups.push(audit.insecure({ kind: 'anonymous-client', ...where }))
    const failure = isSurplus && caller.principal !== adminPrincipal
      ? surplusReason
      : throttle?.logIn(caller.principal)
    if (failure === undefined) connection.limitFrames()
    else audit.login(caller, { mechanism: caller.mechanism, failure })
    return failure
  }

  #close (reason: string): false {
    this.#session.end(reason)
    return false
  }
}
