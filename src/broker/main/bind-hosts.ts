/** Lets a broker that listens on a host name start while DNS fails, with the address that the name had before. */
import { parseAddress } from '../../base/address.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { listenersOf } from '../../config/listeners.ts'
import type { Resolver } from '../../net/peers/resolver.ts'

/** Returns the host to bind in place of a configured one. */
export type BindHost = (host: string) => string

/** Looks up the hosts of `raft_addr` and the listeners. That also saves their addresses for the next start. */
export async function findBindHosts (config: BrokerConfig, resolver: Resolver): Promise<BindHost> {
  const binds = [parseAddress(config.raftAddr) ?? [], ...listenersOf(config).map(({ bind }) => bind)].flat()
  const fallbacks = new Map(
    await Promise.all(binds.map(async ({ host }) => [host, await resolver.fallbackFor(host)] as const))
  )
  return host => fallbacks.get(host) ?? host
}
