/** Sends the security requests that RingMQ adds to Kafka's protocol. */
import { formatAddress } from '../../base/address.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import { requestExtension } from '../../client/cluster/extension-apis.ts'
import { check } from '../../client/errors/broker-error.ts'
import { whoAmI } from '../../protocol/apis/who-am-i.ts'

/** Completes the error "the broker has no …". */
export const securityFeature = 'API for this command'

/** Asks any broker for this client's identity, such as its principal and its login mechanism. */
export async function identify (cluster: Cluster) {
  const connection = await cluster.any()
  const { throttleTimeMs: _, errorCode, ...identity } = await requestExtension(connection, whoAmI, {}, securityFeature)
  check(errorCode)
  return { ...identity, broker: formatAddress(connection.address) }
}
