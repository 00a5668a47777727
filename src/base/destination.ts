/** Lets Node's sockets connect to a host whose name the broker's resolver looks up. */
import type { LookupFunction } from 'node:net'
import type { HostPort } from './address.ts'

export interface Destination extends HostPort {
  /** The host's IP addresses. Without them, the socket asks the system. */
  readonly addresses?: readonly string[] | undefined
}

/** Returns the addresses of a host for a request with this timeout. @throws Error  if there are none */
export type ResolveHost = (host: string, timeoutMs: number) => Promise<readonly string[]>

export function connectOptions ({ host, port, addresses }: Destination): HostPort & { lookup?: LookupFunction } {
  return { host, port, ...addresses && { lookup: lookupBy(async () => addresses) } }
}

/** Returns a socket's `lookup` option. With it, TLS still checks the name, and Node still tries several addresses. */
export function lookupBy (resolve: (host: string) => Promise<readonly string[]>): LookupFunction {
  return (host, { all }, done) => {
    resolve(host).then(addresses => {
      const found = addresses.map(address => ({ address, family: address.includes(':') ? 6 : 4 }))
      if (all === true) done(null, found)
      else done(null, found[0]!.address, found[0]!.family)
    }, (error: Error) => done(error, []))
  }
}
