/** Connects a backup to real brokers through the SDK. */
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Cluster } from '../../client/cluster/cluster.ts'
import type { Connection } from '../../client/cluster/connection.ts'
import { requestExtension } from '../../client/cluster/extension-apis.ts'
import { isRetriable } from '../../client/deadlines.ts'
import { BrokerError } from '../../client/errors/broker-error.ts'
import { sleep } from '../../client/timers.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { ConnectionCache } from '../connection-cache.ts'
import { ResponseBuffers } from '../copy/response-buffers.ts'
import type { ClusterIo } from '../source.ts'

/** A broker responds to a step within 10 s, even if a replica does not. */
const silenceMs = 15_000

/** Its connections stay open until the cluster is closed, so use one such object for all runs. */
export function clusterIo (cluster: Cluster): ClusterIo {
  const buffers = new ResponseBuffers()
  // Each API has its own connection, so that the steps of a cut never wait behind large or throttled reads.
  const connections = new ConnectionCache()
  const fail = (subject: string) => (error: Error): never => {
    if (error instanceof BrokerError && error.code === 'UNSUPPORTED_VERSION') {
      throw new BackupError('rejected', `${error.message}; if it is Apache Kafka, add --from-kafka`, { cause: error })
    }
    // If no broker has ever responded, the address is probably wrong, and retries would only delay the message.
    if (!isRetriable(error) || cluster.brokerCount === 0) throw error
    throw new BackupError('unreachable', `${subject} is unreachable (${error.message})`, { cause: error })
  }
  const open = (broker: number): Promise<Connection> =>
    cluster.openTo(broker, silenceMs, buffers.memory).catch((error: unknown) => {
      // The client has no address for a broker that was down at its last lookup, so a retry needs a new lookup.
      cluster.lookups.check().catch(() => {})
      throw error
    })
  return {
    brokers: async () => (await cluster.brokers().catch(fail('the cluster'))).map(({ id }) => id),
    request: (broker, api, request) =>
      connections.get(`${broker}/${api.name}`, () => open(broker))
        .then(connection => requestExtension(connection, api, request, 'support for backups'))
        .catch(fail(`broker ${broker}`)),
    recycle: bytes => buffers.recycle(bytes),
    nextTurn: () => new Promise(resolve => realTimers.setImmediate(resolve)),
    sleep,
    clock: systemClock,
    random: cryptoRandom
  }
}
