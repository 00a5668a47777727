/** Warns at the start about ports that other machines can use without a login. */
import { formatAddress, isLoopback, parseAddress } from '../../base/address.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { listenersOf } from '../../config/listeners.ts'

/** Returns the warning, or undefined if security is on or the broker listens only on loopback. */
export function exposureWarning (config: BrokerConfig): string | undefined {
  if (config.securityMode === 'on') return undefined
  if (config.securityMode === 'migrate') {
    return 'security.mode is migrate, so anonymous clients are still served and ACLs are not enforced; ' +
      '"ringmq security status" shows what remains before --security on'
  }
  const exposed = [...listenersOf(config).map(({ bind }) => bind), parseAddress(config.raftAddr)]
    .filter(address => address !== undefined).filter(({ host }) => !isLoopback(host))
  return exposed.length === 0
    ? undefined
    : `security is off, so anyone who reaches ${exposed.map(formatAddress).join(', ')} can read and delete all data; ` +
      'run "ringmq security init", then start with --security on'
}
