/** TLS on one thread's client ports: the current certificate, the policy for plaintext, and client certificates. */
import tls from 'node:tls'
import type { ListenerConfig } from '../../base/config/listeners.ts'
import type { Scheduler } from '../../runtime/scheduler.ts'
import type { SecurityFiles, TlsFiles } from '../../security/security-files.ts'
import type { Channel } from '../client-socket.ts'
import type { TlsPort } from './acceptor.ts'
import { serverOptions } from './server-options.ts'
import { commonNameOf, subjectOf } from './subject.ts'

/** The time over which clients are made to show their certificates again, so that they do not all reconnect at once. */
export const recheckMs = 60_000
const trustChanged = 'the authorities or revocation lists have changed, so the client must connect again'

/**
 * The first letters of GET and HEAD, which pass where TLS is required, because the HTTP server then serves only
 * `/health`. No Kafka request begins with them: its length would exceed a gigabyte.
 */
const healthInitials = ['G', 'H'].map(letter => letter.charCodeAt(0))

const remedies: Partial<Record<string, string>> = {
  UNABLE_TO_GET_CRL: 'crl.pem needs a list from every authority in the chain',
  CRL_HAS_EXPIRED: 'replace crl.pem with a current list',
  INVALID_PURPOSE: 'it must allow client authentication'
}

export class ClientPorts {
  readonly #files: SecurityFiles
  readonly #scheduler: Scheduler
  /** The servers for the current files, by whether they request a client certificate. */
  readonly #servers = new Map<boolean, tls.Server>()
  /** The servers that verify certificates against the current authorities and revocation lists. */
  #trusted = new WeakSet<tls.Server>()
  /** The connections whose certificate one of them has verified. */
  readonly #certified = new Set<tls.TLSSocket>()

  constructor (files: SecurityFiles, scheduler: Scheduler) {
    this.#files = files
    this.#scheduler = scheduler
    files.onChange(({ tls: current }, { tls: previous }) => {
      if (current === previous) return
      this.#servers.clear()
      if (trustOf(current) !== trustOf(previous)) this.#recheck()
    })
  }

  portOf (listener: Pick<ListenerConfig, 'name' | 'protocol' | 'tls' | 'certificate'>): TlsPort {
    const { name, protocol, certificate } = listener
    return {
      server: () => this.#server(certificate),
      plaintext: first => {
        const mayBeProbe = protocol !== 'jobs' && healthInitials.includes(first!)
        if (listener.tls !== 'required' || mayBeProbe) return { isTls: false }
        return `the client speaks plaintext, and the listener ${name} requires TLS; turn TLS on in the client` +
          (protocol === 'kafka' ? ' (security.protocol=SASL_SSL)' : '')
      },
      secured: (socket, server) => certificate ? this.#verify(socket, server) : { isTls: true },
      explain: ({ code = 'unknown cause' }) =>
        /ALERT_(UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_)/.test(code)
          ? `the client rejects this broker's certificate (${code}); check its CA, the host name and the expiry date`
          : code
    }
  }

  #server (requestCert: boolean): tls.Server {
    let server = this.#servers.get(requestCert)
    if (server === undefined) {
      // A client without a certificate may still log in with a password, so `#verify` decides instead of Node.
      server = tls.createServer({ ...serverOptions(this.#files.current.tls!), requestCert, rejectUnauthorized: false })
      this.#servers.set(requestCert, server)
      this.#trusted.add(server)
    }
    return server
  }

  #verify (socket: tls.TLSSocket, server: tls.Server): Channel | string {
    const certificate = socket.getPeerX509Certificate()
    if (certificate === undefined) return { isTls: true }
    if (!this.#trusted.has(server)) return trustChanged
    if (!socket.authorized) {
      const code = String(socket.authorizationError)
      const remedy = remedies[code] ?? 'it must be current, signed by an authority in ca.pem, and not in crl.pem'
      return `the client's certificate is invalid (${code}); ${remedy}`
    }
    this.#certified.add(socket.once('close', () => this.#certified.delete(socket)))
    return { isTls: true, peerCertificate: { subject: subjectOf(certificate), commonName: commonNameOf(certificate) } }
  }

  /** Closes all connections with a certificate. Node can verify one only during a handshake. */
  #recheck (): void {
    this.#trusted = new WeakSet()
    const sockets = [...this.#certified]
    this.#certified.clear()
    for (const [index, socket] of sockets.entries()) {
      const close = (): unknown => socket.destroy(new Error(trustChanged))
      socket.once('close', this.#scheduler.later(recheckMs * index / sockets.length, close))
    }
  }
}

const trustOf = (files: TlsFiles | undefined): string => JSON.stringify([files?.ca, files?.crl])
