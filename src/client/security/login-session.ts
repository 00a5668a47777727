/**
 * The login of one connection. If the broker limits the session's lifetime (KIP-368), the connection logs in again
 * before its first request in the last fifth of that time. An idle connection sends nothing, because brokers accept a
 * new login even after the session has expired.
 */
import type { HostPort } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { ErrorCode, errorName } from '../../protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { saslAuthenticate } from '../../protocol/apis/sasl-authenticate.ts'
import { saslHandshake } from '../../protocol/apis/sasl-handshake.ts'
import { isScram, SaslError } from '../../security/sasl/mechanisms.ts'
import { bearerAcknowledgement, writeBearer } from '../../security/sasl/oauth-bearer.ts'
import { writePlain } from '../../security/sasl/plain.ts'
import { ScramClient } from '../../security/sasl/scram-client.ts'
import { AccessError } from '../errors/access-error.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { shown } from '../errors/error.ts'
import { errorText } from '../errors/error-text.ts'
import type { Credentials } from './credentials.ts'

/** Sends a login request at once, ahead of the requests that are queued until the login completes. */
export type SendRequest = <A extends AnyApi>(
  api: A,
  version: number,
  request: RequestToWrite<A>
) => Promise<ResponseToRead<A>>

type Reply = ResponseToRead<typeof saslAuthenticate>

/** The fraction of a session's lifetime after which the next login is due. */
const usedShare = 0.8
/** Kafka rejects a login within a second of the previous one on the same connection. */
const intervalMsMin = 1100
const causeBytesMax = 500

export class LoginSession {
  readonly #credentials: Credentials
  readonly #address: HostPort
  readonly #send: SendRequest
  /** When the session ends, on the monotonic clock. */
  #endMs = -Infinity
  #dueAtMs = -Infinity

  constructor (credentials: Credentials, address: HostPort, send: SendRequest) {
    this.#credentials = credentials
    this.#address = address
    this.#send = send
  }

  /** Whether the connection must log in before its next request. */
  isDue (nowMs: number): boolean {
    return nowMs >= this.#dueAtMs
  }

  /** @throws AccessError, ConnectionError  the connection can no longer be used */
  async logIn (): Promise<void> {
    let secret: string
    try {
      secret = await this.#credentials.secret()
    } catch (cause) {
      // If no new credential is available, as in an outage of the token's issuer, use the session until it expires.
      const leftMs = this.#endMs - systemClock.monotonicMs()
      if (leftMs > intervalMsMin) return this.#lasts(leftMs)
      const advice = `the function for sasl.${this.#hasToken ? 'token' : 'password'} failed: ` +
        errorText(cause, causeBytesMax)
      throw new ConnectionError(this.#address, 'CREDENTIAL_UNAVAILABLE', { cause, advice })
    }
    await this.#selectMechanism()
    try {
      const { sessionLifetimeMs } = await this.#authenticate(secret)
      this.#lasts(sessionLifetimeMs > 0 ? sessionLifetimeMs : Infinity)
    } catch (error) {
      throw error instanceof SaslError ? this.#failure(error.message, secret) : error
    }
  }

  get #hasToken (): boolean {
    return this.#credentials.mechanism === 'OAUTHBEARER'
  }

  #lasts (lifetimeMs: number): void {
    const nowMs = systemClock.monotonicMs()
    this.#endMs = nowMs + lifetimeMs
    this.#dueAtMs = nowMs + Math.max(lifetimeMs * usedShare, intervalMsMin)
  }

  async #selectMechanism (): Promise<void> {
    const { mechanism } = this.#credentials
    const { errorCode, mechanisms } = await this.#send(saslHandshake, 1, { mechanism })
    if (errorCode === ErrorCode.NONE) return
    const reason = errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM && mechanisms.length > 0
      ? `the broker does not offer ${mechanism}; set sasl.mechanism to one of ${mechanisms.join(', ')}`
      : 'the broker takes no logins on this port; check the port, or remove the option sasl'
    throw new AccessError(this.#address, 'UNSUPPORTED_SASL_MECHANISM', reason)
  }

  /** @returns the broker's last response @throws SaslError */
  async #authenticate (secret: string): Promise<Reply> {
    const { mechanism, username: user } = this.#credentials
    if (mechanism === 'PLAIN') return await this.#step(writePlain({ user, password: secret }))
    if (isScram(mechanism)) {
      const scram = new ScramClient(user, this.#credentials.scramKeys(mechanism, secret))
      const challenge = await this.#step(scram.first())
      const reply = await this.#step(await scram.final(challenge.authBytes))
      scram.verify(reply.authBytes)
      return reply
    }
    const reply = await this.#step(writeBearer(secret))
    if (reply.authBytes.length === 0) return reply
    // A non-empty reply means that the token was rejected. The broker says why once the client acknowledges the reply.
    await this.#step(bearerAcknowledgement)
    throw new SaslError('the broker rejected the token')
  }

  async #step (authBytes: Uint8Array): Promise<Reply> {
    const reply = await this.#send(saslAuthenticate, 2, { authBytes })
    if (reply.errorCode !== ErrorCode.NONE) throw new SaslError(reply.errorMessage ?? errorName(reply.errorCode))
    return reply
  }

  #failure (reason: string, secret: string): AccessError {
    const { mechanism, username } = this.#credentials
    const [subject, remedy] = this.#hasToken
      ? ['with a token', tokenRemedy(secret)]
      : [`of user ${shown(username)} with ${mechanism}`, 'check the user name and the password']
    // Mask the token, because some servers quote a malformed login message in their error text.
    const text = `the login ${subject} failed (${
      this.#hasToken ? reason.replaceAll(secret, '***') : reason
    }); ${remedy}`
    return new AccessError(this.#address, 'SASL_AUTHENTICATION_FAILED', text)
  }
}

/** Returns advice for a rejected token. Brokers give no reason, but the client can read a JWT's expiry itself. */
function tokenRemedy (token: string): string {
  try {
    const { exp } = JSON.parse(Buffer.from(token.split('.')[1]!, 'base64url').toString()) as { exp: number }
    if (exp * 1000 <= systemClock.wallMs()) {
      return `the token expired at ${new Date(exp * 1000).toISOString()}, so sasl.token must provide a new one`
    }
  } catch {
    // The token is not a JWT.
  }
  return "check the token's issuer, audience and signature"
}
