/**
 * Collects a complete list from the coordinators of groups or transactions. A broker lists what it has loaded, and
 * says nothing about a partition that has no leader, has just moved, or has failed to load.
 */
import { isDeepStrictEqual } from 'node:util'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import { ErrorCode, isRetriable } from '../../../domain/error-code.ts'
import { groupPartition } from '../../../domain/group-partition.ts'
import { checkCode, type KafkaPort } from '../kafka-port.ts'
import { checkRight, lacksLeader } from './requests.ts'

/** The name of something that does not exist. The error in a response about it shows rights or readiness. */
export const probeName = 'ringmq-import-probe'

export interface Coordinators<Item> {
  /** The internal topic whose leaders are the coordinators. */
  readonly topic: string
  describe(node: number, ids: string[]): Promise<ReadonlyArray<{ readonly errorCode: number }>>
  list(node: number): Promise<Item[]>
}

/** Call it within {@link KafkaPort.retrying}. It avoids FindCoordinator, which would create the internal topic. */
export async function listFromAll<Item> (port: KafkaPort, coordinators: Coordinators<Item>): Promise<Item[]> {
  const before = await leadersOf(port, coordinators.topic)
  const probes = new Map<number, string>()
  for (let count = 0; probes.size < before.length; count++) {
    probes.set(groupPartition(`${probeName}-${count}`, before.length), `${probeName}-${count}`)
  }
  const leaders = Map.groupBy(before, ({ leaderId }) => leaderId)
  for (const [node, led] of leaders) {
    for (const { errorCode } of await coordinators.describe(node, led.map(({ index }) => probes.get(index)!))) {
      if (isRetriable(errorCode)) checkCode(errorCode, 'reach a coordinator')
    }
  }
  // A managed service may have coordinators without admitting to their topic.
  const nodes = leaders.size > 0 ? [...leaders.keys()] : (await port.metadata([])).brokers.map(({ nodeId }) => nodeId)
  const lists = await Promise.all(nodes.map(node => coordinators.list(node)))
  if (isDeepStrictEqual(before, await leadersOf(port, coordinators.topic))) return lists.flat()
  throw new BrokerError(ErrorCode.NOT_COORDINATOR, `the leaders of ${coordinators.topic} keep changing`)
}

/** Returns nothing if the topic has never been needed. Throws a retriable error if a partition has no leader. */
export async function leadersOf (
  port: KafkaPort,
  topic: string
): Promise<Array<Record<'index' | 'leaderId' | 'leaderEpoch', number>>> {
  const { errorCode, partitions } = (await port.metadata([topic])).topics[0]!
  if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return []
  checkRight(errorCode, `see the topic ${topic}`, 'Describe on every topic')
  return partitions.map(({ index, leaderId, leaderEpoch, ...replicas }) => {
    if (leaderId < 0) {
      throw new BrokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, `${topic}-${index} ${lacksLeader(replicas)}`)
    }
    return { index, leaderId, leaderEpoch }
  }).sort((a, b) => a.index - b.index)
}
