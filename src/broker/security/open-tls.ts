/** Sets up TLS for a thread's client and broker connections. It is loaded only if the broker has a `security.dir`. */
import type { BrokerConfig } from '../../config/config.ts'
import type { ListenerConfig } from '../../config/listeners.ts'
import { limitChains } from '../../runtime/linux/chain-limits.ts'
import { type LinkDependencies, LinkSecurity } from '../../net/peers/link-security.ts'
import type { SocketTransport } from '../../net/peers/socket-transport.ts'
import { Acceptor, type AcceptorDependencies } from '../../net/tls/acceptor.ts'
import { type ClientPortDependencies, ClientPorts } from '../../net/tls/client-ports.ts'

type Accept = (handle: unknown, remote: string) => void

export interface ClientTls {
  /** Wraps `accept`, so that it gets only the connections that satisfy the listener's TLS settings. */
  before(listener: ListenerConfig, accept: Accept): Accept
  /** Returns warnings about the issuers of the client certificates seen on this thread, for the security status. */
  readonly warnings: () => string[]
  /** Returns the number of connections that have not been passed to `accept` yet. */
  readonly handshakes: () => number
  /** Closes the connections that have not been passed to `accept` yet, such as those in a TLS handshake. */
  close(): void
}

export function openClientTls (
  dependencies: AcceptorDependencies & Omit<ClientPortDependencies, 'limitChains'>
): ClientTls {
  const acceptor = new Acceptor(dependencies)
  const ports = new ClientPorts({ ...dependencies, limitChains })
  return {
    before: (listener, accept) => {
      if (listener.tls === 'off') return accept
      const port = ports.portOf(listener)
      return (handle, remote) => acceptor.accept(handle, remote, port, accept)
    },
    warnings: () => ports.unlistedIssuers.warnings(),
    handshakes: () => acceptor.count,
    close: () => acceptor.close()
  }
}

/** Turns on TLS between brokers, unless the settings ask for plaintext. `transport` must have no connections yet. */
export function secureLinks (transport: SocketTransport, config: BrokerConfig, dependencies: LinkDependencies): void {
  if (config.securityMode === 'off' || config.securityLinks === 'plain') return
  const allowsPlaintext = config.securityMode === 'migrate' || config.securityLinks === 'mixed'
  transport.secure(new LinkSecurity({ allowsPlaintext }, dependencies))
}
