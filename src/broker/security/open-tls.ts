/** Sets up TLS for a thread's client ports and links. This module is loaded only if the broker has a `security.dir`. */
import type { BrokerConfig } from '../../config/config.ts'
import type { ListenerConfig } from '../../config/listeners.ts'
import { limitChains } from '../../linux/chain-limits.ts'
import { type LinkParts, LinkSecurity } from '../../net/peers/link-security.ts'
import type { SocketTransport } from '../../net/peers/socket-transport.ts'
import { Acceptor, type AcceptorParts } from '../../net/tls/acceptor.ts'
import { type ClientPortParts, ClientPorts } from '../../net/tls/client-ports.ts'

type Accept = (handle: unknown, remote: string) => void

export interface ClientTls {
  /** Returns a function that takes a listener's raw handles, and passes to `accept` what the listener allows. */
  before(listener: ListenerConfig, accept: Accept): Accept
  /** Returns what the certificates of this thread's clients have revealed, for the security status. */
  readonly warnings: () => string[]
  /** Closes the connections that have not been passed on yet. */
  close(): void
}

export function openClientTls (parts: AcceptorParts & Omit<ClientPortParts, 'limitChains'>): ClientTls {
  const acceptor = new Acceptor(parts)
  const ports = new ClientPorts({
    ...parts,
    limitChains: context => {
      const problem = limitChains(context)
      if (problem === undefined) return
      parts.logger.warn({}, `a stranger's long certificate chain can stall this thread, because ${problem}`)
    }
  })
  return {
    before: (listener, accept) => {
      if (listener.tls === 'off') return accept
      const port = ports.portOf(listener)
      return (handle, remote) => acceptor.accept(handle, remote, port, accept)
    },
    warnings: () => ports.unlistedIssuers.warnings(),
    close: () => acceptor.close()
  }
}

/** Makes a transport that has no connections yet use TLS, unless the settings want plaintext links. */
export function secureLinks (transport: SocketTransport, config: BrokerConfig, parts: LinkParts): void {
  if (config.securityMode === 'off' || config.securityLinks === 'plain') return
  const allowsPlaintext = config.securityMode === 'migrate' || config.securityLinks === 'mixed'
  transport.secure(new LinkSecurity({ allowsPlaintext }, parts))
}
