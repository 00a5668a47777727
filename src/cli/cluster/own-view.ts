/** What `cluster status` finds out by itself while no controller is active, and so nobody marks brokers as down. */
import { formatAddress } from '../../base/address.ts'
import { ClusterAdmin } from '../../client/admin/cluster-admin.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { apiVersions } from '../../protocol/apis/api-versions.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { plural, tableText } from '../terminal/table.ts'

/** The fields of an ordinary status that only a controller knows. */
const unknown = ['term', 'highWatermark', 'quorum', 'underReplicatedPartitions', 'moving']

/** Tries each broker, prints what it has found, and adds the unreachable ones to the error. */
export async function failWithOwnView (
  cluster: Session['cluster'],
  flags: ClientFlags,
  error: unknown
): Promise<never> {
  if (!(error instanceof BrokerError) || error.code !== 'NOT_CONTROLLER') throw error
  const listed = await cluster.brokers().catch(() => [])
  if (listed.length === 0) throw error
  const results = await Promise.allSettled(listed.map(({ id }) => cluster.requestSlow(apiVersions, 0, {}, id)))
  const silent = listed.filter((_, index) => results[index]!.status === 'rejected')
  const placed = await new ClusterAdmin(cluster).placed([]).catch(() => undefined)
  // A broker that was marked as down before the controller was lost is listed only as a replica.
  const down = [...new Set(placed?.flatMap(({ replicas }) => replicas)).difference(new Set(listed.map(({ id }) => id)))]
  const responds = (nodeId: number): boolean => listed.some(one => one.id === nodeId && !silent.includes(one))
  const brokers = [
    ...listed.map(({ id, host, port }) => ({ nodeId: id, host, port, state: responds(id) ? 'up' : 'unreachable' })),
    ...down.map(nodeId => ({ nodeId, host: null, port: null, state: 'down' }))
  ].sort((a, b) => a.nodeId - b.nodeId)
  const leaderless = placed?.filter(({ leader }) => !responds(leader)).map(one => ({ ...one, leader: -1 }))
  if (flags.json === true) {
    printJson({
      controller: null,
      error: { code: error.code, message: error.message },
      brokers,
      leaderlessPartitions: leaderless,
      unknown: placed === undefined ? [...unknown, 'leaderlessPartitions'] : unknown
    })
  } else {
    const counts = placed === undefined ? '' : `; ${leaderless!.length} of ${plural(placed.length, 'partition')} ` +
      'without a leader (--json lists them)'
    printLine(`no active controller${counts}`)
    console.log(tableText(brokers, {
      id: broker => broker.nodeId,
      clients: ({ host, port }) => host === null ? '' : formatAddress({ host, port }),
      state: broker => broker.state
    }))
  }
  const names = [
    ...silent.map(broker => `broker ${broker.id} at ${formatAddress(broker)}`),
    ...down.map(id => `broker ${id} (already marked as down)`)
  ]
  if (names.length === 0) throw error
  throw new CliError(`${error.message} (${error.code}); cannot reach ${names.join(', ')}`, exitCode.timedOut)
}
