/** Implements `whoami` and `security status`, which show how the brokers see their clients. */
import { formatAddress } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { ClusterAdmin } from '../../client/admin/cluster-admin.ts'
import { Cluster } from '../../client/cluster/cluster.ts'
import { requestExtension } from '../../client/cluster/extension-apis.ts'
import { check } from '../../client/errors/broker-error.ts'
import { securityStatus } from '../../protocol/apis/security-status.ts'
import { type ClientFlags, placeOf, type Session } from '../client-session.ts'
import { CliError, describeFailure, exitCode } from '../failure.ts'
import { securityOptions } from '../profiles/profile.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { identify, securityFeature } from './own-apis.ts'
import { type BrokerSecurity, faultsOf, statusAsText } from './status-view.ts'

export async function whoAmI ({ cluster }: Session, { json }: ClientFlags): Promise<void> {
  const me = await identify(cluster)
  if (json === true) return printJson(me)
  printLine(me.principal + (me.isSuperUser ? ' (a super user, whom no ACL restricts)' : ''))
  printLine(`login: ${me.mechanism}, from ${me.host}, at listener ${me.listener} of ${me.broker}; security: ${me.mode}`)
}

/** Shows every broker's security status. Brokers marked as down are included, because they may have outdated files. */
export async function showStatus ({ cluster, config, credentials }: Session, { json }: ClientFlags): Promise<void> {
  const members = (await new ClusterAdmin(cluster).status()).brokers
  await cluster.brokers()
  const brokers = await Promise.all(
    members.map(async ({ nodeId, name, fenced, host, port }): Promise<BrokerSecurity> => {
      // Metadata responses omit a broker that the cluster considers down (fenced). It may still be running, only with
      // the wrong cluster secret, so connect to its address directly.
      const direct = fenced
        ? new Cluster({ brokers: [{ host, port }], timeoutMs: config.timeoutMs, ...securityOptions(credentials) })
        : undefined
      try {
        const connection = await (direct?.any() ?? cluster.to(nodeId))
        const response = await requestExtension(connection, securityStatus, {}, securityFeature)
        const { throttleTimeMs: _, errorCode, errorMessage, ...status } = response
        check(errorCode, errorMessage)
        return status.nodeId === nodeId
          ? { ...status, name, fenced }
          : { nodeId, name, failure: 'another broker responded' }
      } catch (error) {
        const place = { ...placeOf(config), brokers: [formatAddress({ host, port })], isCluster: true }
        return { nodeId, name, failure: fenced ? 'it is down' : describeFailure(error, place).text }
      } finally {
        direct?.close()
      }
    })
  )
  if (json === true) printJson(brokers)
  else console.log(statusAsText(brokers, systemClock.wallMs()))
  const missing = brokers.filter(broker => 'failure' in broker).length
  if (missing > 0) throw new CliError(`${missing} of ${brokers.length} brokers gave no status`, exitCode.unreachable)
  const faults = faultsOf(brokers)
  if (faults.length > 0) {
    throw new CliError(json === true ? faults.join('. ') : `found ${plural(faults.length, 'fault')}`)
  }
}
