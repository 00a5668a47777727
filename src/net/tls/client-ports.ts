/** TLS on one thread's client ports: the current certificate, the policy for plaintext, and client certificates. */
import type { X509Certificate } from 'node:crypto'
import tls from 'node:tls'
import type { ListenerConfig } from '../../config/listeners.ts'
import { loginOutcomes, metrics } from '../../runtime/metrics/metrics.ts'
import { avoidedInterfaces } from '../../base/private-interfaces.ts'
import type { Audit, AuditedClient } from '../../security/audit.ts'
import { principalOf } from '../../security/caller.ts'
import type { SecurityFiles } from '../../security/security-files.ts'
import type { Channel } from '../client-socket.ts'
import { allowPartialChains } from '../socket-internals.ts'
import type { AcceptorDependencies, TlsPort } from './acceptor.ts'
import { CertifiedSockets } from './certified-sockets.ts'
import { chainLengthMax, ClientTrust } from './client-trust.ts'
import { asTrustAnchor, serverOptions } from './server-options.ts'
import { namesOf, subjectOf } from './subject.ts'
import { UnlistedIssuers } from './unlisted-issuers.ts'

/** The audit log cuts a certificate's names to this length, because an unauthenticated client chooses them. */
const auditedLengthMax = 256

/**
 * The first letters of GET and HEAD. Such plaintext is let in even where TLS is required, and the HTTP server then
 * serves only `/health`. No Kafka request begins with these bytes: its length would exceed a gigabyte.
 */
const healthInitials = ['G', 'H'].map(letter => letter.charCodeAt(0))

const remedies: Partial<Record<string, string>> = {
  CERT_REVOKED: 'a revocation list names it, or a CA of its chain',
  CERT_HAS_EXPIRED: 'renew it, or the CA of its chain that has expired',
  INVALID_PURPOSE: 'it must allow client authentication'
}

type Origin = Omit<AuditedClient, 'principal'>

export interface ClientPortDependencies extends Pick<AcceptorDependencies, 'scheduler' | 'metrics' | 'logger'> {
  readonly files: SecurityFiles
  readonly audit: Pick<Audit, 'login'>
  /** Lowers OpenSSL's limits on the client certificate chains that it verifies, or returns why it cannot. */
  readonly limitChains: (context: tls.SecureContext) => string | undefined
}

export class ClientPorts {
  readonly unlistedIssuers: UnlistedIssuers
  readonly #dependencies: ClientPortDependencies
  /** The TLS server of each listener, by name. They are rebuilt when the certificate files change. */
  readonly #servers = new Map<string, tls.Server>()
  readonly #certified: CertifiedSockets
  #trust: ClientTrust | undefined

  constructor (dependencies: ClientPortDependencies) {
    const { files, scheduler, logger } = this.#dependencies = dependencies
    const trust = (): ClientTrust => (this.#trust ??= new ClientTrust(files.current.tls!))
    this.#certified = new CertifiedSockets(scheduler, trust)
    this.unlistedIssuers = new UnlistedIssuers(trust, scheduler.clock, logger)
    files.onChange(({ tls: current }, { tls: previous }) => {
      if (current === previous) return
      this.#servers.clear()
      this.#trust = undefined
      this.#certified.checkAll()
    })
  }

  portOf (listener: Pick<ListenerConfig, 'name' | 'protocol' | 'tls' | 'certificate'>): TlsPort {
    const { name, protocol, certificate } = listener
    return {
      server: () => this.#server(name, certificate),
      plaintext: first => {
        const mayBeProbe = protocol !== 'jobs' && healthInitials.includes(first!)
        if (listener.tls !== 'required' || mayBeProbe) return { isTls: false }
        return `the client speaks plaintext, and the listener ${name} requires TLS; turn TLS on in the client` +
          (protocol === 'kafka' ? ' (security.protocol=SASL_SSL)' : '')
      },
      secured: (socket, host) => certificate ? this.#verify(socket, { host, listener: name }) : { isTls: true },
      explain: ({ code = 'unknown cause' }) =>
        /ALERT_(UNKNOWN_CA|BAD_CERTIFICATE|CERTIFICATE_)/.test(code)
          ? `the client rejects this broker's certificate (${code}); check its CA, the host name and the expiry date`
          : code
    }
  }

  #server (listener: string, requestCert: boolean): tls.Server {
    let server = this.#servers.get(listener)
    if (server !== undefined) return server
    const files = this.#dependencies.files.current.tls!
    const pair = files.listeners?.find(({ name }) => name === listener) ?? files
    const avoided = avoidedInterfaces.get('tls-contexts')
    const ca = requestCert && avoided !== undefined ? files.ca.map(asTrustAnchor) : files.ca
    // A client without a certificate may still log in with a password, so `#verify` decides instead of Node.
    server = tls.createServer({ ...serverOptions(pair, ca), requestCert, rejectUnauthorized: false })
    if (requestCert) {
      const problem = avoided ?? this.#dependencies.limitChains(allowPartialChains(server))
      if (problem !== undefined) {
        this.#dependencies.logger.warn(
          {},
          `a stranger's long certificate chain can stall this thread, because ${problem}`
        )
      }
      server.on('keylog', readCertificateFirst)
    }
    this.#servers.set(listener, server)
    return server
  }

  #verify (socket: tls.TLSSocket, origin: Origin): Channel | string {
    const certificate = certificates.get(socket) ?? socket.getPeerX509Certificate()
    if (certificate === undefined) return { isTls: true }
    const refuse = (code: string): unknown => socket.destroy(new Error(this.#refused(certificate, origin, code)))
    const chain = sentWith(certificate)
    const code = socket.authorized ? this.#certified.add({ socket, chain, refuse }) : String(socket.authorizationError)
    if (code !== undefined) {
      this.#dependencies.metrics.add(metrics.logins, 1, loginOutcomes.indexOf('rejected'))
      return this.#refused(certificate, origin, code)
    }
    try {
      this.unlistedIssuers.admitted(chain)
      return { isTls: true, peerCertificate: namesOf(certificate) }
    } catch {
      return this.#refused(certificate, origin, 'CERT_REJECTED') // OpenSSL also accepts a subject that is not DER
    }
  }

  /** Writes a rejected certificate to the audit log. Returns a generic reason, so repeated log lines can be merged. */
  #refused (certificate: X509Certificate, origin: Origin, code: string): string {
    const cause = `the client's certificate is invalid (${code})`
    const names = `serial ${certificate.serialNumber} from ${String(certificate.issuer).split('\n').reverse().join()}`
    this.#dependencies.audit.login(
      { ...origin, principal: principalOf(subjectOf(certificate)).slice(0, auditedLengthMax) },
      { mechanism: 'certificate', failure: `${cause}: ${names.slice(0, auditedLengthMax)}` }
    )
    return `${cause}; ${remedies[code] ?? 'it must be current, and its chain must lead to a CA in ca.pem'}`
  }
}

const certificates = new WeakMap<tls.TLSSocket, X509Certificate | undefined>()

/**
 * Reads a client's certificate before Node does, as in Node.js 26.8 only the first read gets the intermediate CAs
 * (issue 65579). It listens to `keylog`, the only server event that always gives the socket during the handshake.
 */
function readCertificateFirst (_line: Buffer, socket: tls.TLSSocket): void {
  if (certificates.has(socket)) return
  certificates.set(socket, undefined)
  socket.prependOnceListener('secure', () => certificates.set(socket, socket.getPeerX509Certificate()))
}

/** Returns the certificates that the client sent. Node's `issuerCertificate` just links them in the order sent. */
function sentWith (certificate: X509Certificate): X509Certificate[] {
  const chain = [certificate]
  for (const { issuerCertificate: next } of chain) {
    if (next !== undefined && chain.length <= chainLengthMax) chain.push(next)
  }
  return chain
}
