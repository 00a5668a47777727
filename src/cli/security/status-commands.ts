/** Implements `whoami` and `security status`, which show how the brokers see their clients. */
import { systemClock } from '../../base/clock.ts'
import { ClusterAdmin } from '../../client/admin/cluster-admin.ts'
import { requestExtension } from '../../client/cluster/extension-apis.ts'
import { check } from '../../client/errors/broker-error.ts'
import { securityStatus } from '../../protocol/apis/security-status.ts'
import { type ClientFlags, placeOf, type Session } from '../client-session.ts'
import { CliError, describeFailure, exitCode } from '../failure.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { identify, securityFeature } from './own-apis.ts'
import { type BrokerSecurity, statusAsText } from './status-view.ts'

export async function whoAmI ({ cluster }: Session, { json }: ClientFlags): Promise<void> {
  const me = await identify(cluster)
  if (json === true) return printJson(me)
  printLine(me.principal + (me.isSuperUser ? ' (a super user, whom no ACL restricts)' : ''))
  printLine(`login: ${me.mechanism}, from ${me.host}, at listener ${me.listener} of ${me.broker}; security: ${me.mode}`)
}

/** Asks every member of the cluster, because a broker that is down misses a new certificate or secret. */
export async function showStatus ({ cluster, config }: Session, { json }: ClientFlags): Promise<void> {
  const members = (await new ClusterAdmin(cluster).status()).brokers
  await cluster.brokers()
  const brokers = await Promise.all(members.map(async ({ nodeId, name, fenced }): Promise<BrokerSecurity> => {
    if (fenced) return { nodeId, name, failure: 'it is down' }
    try {
      const response = await requestExtension(await cluster.to(nodeId), securityStatus, {}, securityFeature)
      const { throttleTimeMs: _, errorCode, errorMessage, ...status } = response
      check(errorCode, errorMessage)
      return { ...status, nodeId, name }
    } catch (error) {
      return { nodeId, name, failure: describeFailure(error, placeOf(config)).text }
    }
  }))
  if (json === true) printJson(brokers)
  else console.log(statusAsText(brokers, systemClock.wallMs()))
  const missing = brokers.filter(broker => 'failure' in broker).length
  if (missing > 0) throw new CliError(`${missing} of ${brokers.length} brokers gave no status`, exitCode.unreachable)
}
