/** Reads and changes the log level of a running broker, which is the level of its only logger in Kafka's protocol. */
import { describeConfigs } from '../../protocol/apis/describe-configs.ts'
import { incrementalAlterConfigs } from '../../protocol/apis/incremental-alter-configs.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { check } from '../errors/broker-error.ts'

/** The resource type BROKER_LOGGER, and the operation that sets a value. */
const [loggerResource, set] = [8, 0]

/** Returns the level as the setting `logging.level` spells it. */
export async function logLevel (cluster: Cluster, broker: number): Promise<string> {
  const resources = [{ resourceType: loggerResource, resourceName: String(broker) }]
  const { errorCode, errorMessage, configs } = (await cluster.requestSlow(describeConfigs, 4, { resources }, broker))
    .results[0]!
  check(errorCode, errorMessage, { cluster: 'DescribeConfigs', user: cluster.username })
  const level = configs[0]!.value!.toLowerCase()
  return level === 'off' ? 'silent' : level
}

/** The level holds until the broker restarts. */
export async function setLogLevel (cluster: Cluster, broker: number, level: string): Promise<void> {
  const configs = [{ name: 'root', configOperation: set, value: level.toUpperCase() }]
  const resources = [{ resourceType: loggerResource, resourceName: String(broker), configs }]
  const response = await cluster.requestSlow(incrementalAlterConfigs, 1, { resources, validateOnly: false }, broker)
  const { errorCode, errorMessage } = response.resources[0]!
  check(errorCode, errorMessage, { cluster: 'AlterConfigs', user: cluster.username })
}
