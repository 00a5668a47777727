/** The TLS context and the credentials, which all connections of a client share. */
import type { LookupFunction, Socket } from 'node:net'
import { type HostPort, isHostName } from '../../base/address.ts'
import { warnOnce } from '../warnings.ts'
import { Credentials } from './credentials.ts'
import { type Diagnosis, hangUpAdvice, type Step, tlsProblem } from './diagnosis.ts'
import { LoginSession, type SendRequest } from './login-session.ts'
import { nodeTls, type Security } from './security-options.ts'

export class ClientSecurity {
  /** An optional replacement for connecting, TLS and the login. It resolves to an already authenticated socket. */
  readonly dial: ((address: HostPort) => Promise<Socket>) | undefined
  #security: Security
  readonly #credentials: Credentials | undefined

  /** @param waitMs  the longest wait for the program's function that returns a password or token */
  constructor (security: Security, waitMs: number, dial?: ClientSecurity['dial']) {
    this.dial = dial
    this.#security = security
    this.#credentials = security.login === undefined ? undefined : new Credentials(security.login, waitMs)
  }

  get username (): string | undefined {
    return this.#security.login?.username
  }

  get isUsed (): boolean {
    return this.#security.tls !== undefined || this.#credentials !== undefined
  }

  get hasOnlyTls (): boolean {
    return this.#security.tls !== undefined && this.#credentials === undefined
  }

  /** Starts a TLS connection, or returns undefined if the client does not use TLS. */
  connectTls ({ host, port }: HostPort, lookup?: LookupFunction): Socket | undefined {
    this.#reloadTls()
    const { tls } = this.#security
    if (tls === undefined) return undefined
    return nodeTls().connect({
      lookup,
      ...tls,
      host,
      port,
      // Node.js sends no server name by itself, and proxies in front of brokers route by it. TLS allows no IP address.
      servername: tls.servername ?? (isHostName(host) ? host : undefined),
      // Set explicitly, so that NODE_TLS_REJECT_UNAUTHORIZED, set for other code, cannot turn verification off.
      rejectUnauthorized: tls.rejectUnauthorized !== false
    })
  }

  #reloadTls (): void {
    const { reloadTls } = this.#security
    try {
      if (reloadTls !== undefined) this.#security = { ...this.#security, tls: reloadTls() }
    } catch (error) {
      // A renewal may have replaced the certificate but not yet its key.
      warnOnce(`${(error as Error).message}; the client keeps its previous TLS options`)
    }
  }

  /** Returns the login state of a new connection, or undefined if the client does not log in. */
  session (address: HostPort, send: SendRequest): LoginSession | undefined {
    return this.#credentials === undefined ? undefined : new LoginSession(this.#credentials, address, send)
  }

  /** Explains why a connection broke before its first response, if the TLS or login settings may be the cause. */
  diagnose (socket: Socket, step: Step, code: string, cause: unknown): Diagnosis | undefined {
    if (this.dial !== undefined) return undefined
    return (this.#security.tls === undefined ? undefined : tlsProblem(socket, code, cause)) ??
      hangUpAdvice(this.#security, step, code)
  }
}
