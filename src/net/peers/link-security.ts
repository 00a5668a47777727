/**
 * Secures the links between brokers with TLS 1.3 and a pre-shared key, which is derived from the cluster secret. No
 * certificate takes part, so nothing expires, and no client certificate can pass as a broker.
 */
import { hkdfSync } from 'node:crypto'
import type net from 'node:net'
import tls from 'node:tls'
import { connectOptions, type Destination } from '../../base/destination.ts'
import type { Audit } from '../../security/audit.ts'
import { hostOf } from '../../security/caller.ts'
import type { SecurityFiles } from '../../security/security-files.ts'
import { PreparedHandle } from '../client-socket.ts'
import { StreamSocket } from '../stream-socket.ts'
import { type Accept, Acceptor, type AcceptorDependencies, type TlsPort } from '../tls/acceptor.ts'
import { secureOptions } from '../tls/server-options.ts'

/** OpenSSL requires a SHA-256 cipher for keys from `pskCallback`. The empty `ca` means no certificate is trusted. */
export const contextOptions: tls.SecureContextOptions = {
  minVersion: 'TLSv1.3',
  ciphers: 'TLS_AES_128_GCM_SHA256',
  ca: [],
  secureOptions
}
const secretRemoved = 'its secret was removed from cluster.secret'

interface LinkKey {
  /** Tells the peer which key is meant. It is sent in plaintext. */
  readonly identity: string
  readonly psk: Uint8Array
}

export interface LinkDependencies extends AcceptorDependencies {
  readonly files: SecurityFiles
  readonly audit: Pick<Audit, 'insecure'>
}

export class LinkSecurity implements TlsPort {
  /** Whether to accept plaintext links, and use plaintext if TLS fails. Needed to talk to brokers with security off. */
  readonly allowsPlaintext: boolean
  readonly #audit: LinkDependencies['audit']
  readonly #acceptor: Acceptor
  readonly #context = tls.createSecureContext(contextOptions)
  readonly #server: tls.Server
  #keys: readonly LinkKey[] = []
  /** For each connection, the identity of its pre-shared key, so that it can be closed if the key is removed. */
  readonly #identities = new Map<tls.TLSSocket, string>()

  constructor ({ allowsPlaintext }: { readonly allowsPlaintext: boolean }, dependencies: LinkDependencies) {
    this.allowsPlaintext = allowsPlaintext
    this.#audit = dependencies.audit
    this.#acceptor = new Acceptor(dependencies)
    this.#server = tls.createServer({
      ...contextOptions,
      pskCallback: (socket, identity) => {
        const key = this.#find(identity)
        if (key !== undefined) this.#track(socket, key)
        return key?.psk ?? null
      }
    })
    this.#setSecrets(dependencies.files.current.clusterSecrets!)
    dependencies.files.onChange(({ clusterSecrets }) => this.#setSecrets(clusterSecrets!))
  }

  accept (handle: unknown, remote: string, accept: Accept): void {
    this.#acceptor.accept(handle, remote, this, accept)
  }

  /** @returns the socket, which reports a failure as an error and closes */
  dial (to: Destination, secured: (handle: PreparedHandle) => void): net.Socket {
    const key = this.#keys[0]!
    const socket = tls.connect({ ...connectOptions(to), secureContext: this.#context, pskCallback: () => key }, () => {
      // A server that lacks the pre-shared key could still complete the handshake with a certificate. Reject it:
      // `isSessionReused` is true only if the handshake used the key.
      if (!socket.isSessionReused()) socket.destroy(new Error('the peer shows a certificate instead'))
      else secured(new PreparedHandle(undefined, { isTls: true }, read => new StreamSocket(socket, read)))
    })
    this.#track(socket, key)
    return socket
  }

  /** Lists a link as unencrypted in the security status, until the returned function is called. */
  reportPlaintext (remote: string): () => void {
    return this.#audit.insecure({ kind: 'plaintext-link', host: hostOf(remote), listener: '' })
  }

  /** Closes the connections whose handshake has not ended. */
  close (): void {
    this.#acceptor.close()
  }

  // ---- The TlsPort interface, through which incoming connections are accepted

  server (): tls.Server {
    return this.#server
  }

  plaintext (first: number | undefined): ReturnType<TlsPort['plaintext']> {
    return this.allowsPlaintext && first !== undefined
      ? { isTls: false }
      : 'the peer speaks plaintext on the port for brokers; a broker must run with security.mode migrate or on'
  }

  secured (socket: tls.TLSSocket): ReturnType<TlsPort['secured']> {
    return socket.isSessionReused() && this.#find(this.#identities.get(socket)) ? { isTls: true } : secretRemoved
  }

  explain ({ code }: NodeJS.ErrnoException): string {
    return `the peer is no broker, or the first line of its cluster.secret is not in this broker's (${code})`
  }

  // ---- keys

  #find (identity: string | undefined): LinkKey | undefined {
    return this.#keys.find(key => key.identity === identity)
  }

  #track (socket: tls.TLSSocket, { identity }: LinkKey): void {
    if (!this.#identities.has(socket)) socket.once('close', () => this.#identities.delete(socket))
    this.#identities.set(socket, identity)
  }

  #setSecrets (secrets: readonly Uint8Array[]): void {
    this.#keys = secrets.map(linkKeyOf)
    for (const [socket, identity] of this.#identities) {
      if (this.#find(identity) === undefined) socket.destroy(new Error(secretRemoved))
    }
  }
}

export const linkKeyOf = (secret: Uint8Array): LinkKey => ({
  identity: derive(secret, 'ringmq link identity', 8).toString('hex'),
  psk: derive(secret, 'ringmq link key', 32)
})

const derive = (secret: Uint8Array, purpose: string, bytes: number): Buffer =>
  Buffer.from(hkdfSync('sha256', secret, '', purpose, bytes))
