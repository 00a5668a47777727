/**
 * Collects a complete list from the coordinators of groups or transactions. A broker lists what it has loaded, and
 * says nothing about a partition that has no leader, has just moved, or has failed to load.
 *
 * If a managed service pretends to have no internal topics, the import asks every broker for its groups and
 * transactions. It also probes with unused ids, and waits if only some of them have a coordinator. It cannot tell a
 * service whose coordinators are all down from one that has never needed any, and it can only warn about a missing
 * start offset.
 */
import { isDeepStrictEqual } from 'node:util'
import type { TopicId } from '../../../base/ids.ts'
import { BrokerError } from '../../../client/errors/broker-error.ts'
import { ErrorCode, isRetriable } from '../../../protocol/domain/error-code.ts'
import { groupPartition } from '../../../protocol/domain/group-partition.ts'
import { checkCode, type KafkaIo } from '../kafka-io.ts'
import type { Led } from '../leaders.ts'
import { checkRight, lacksLeader, someNames } from './requests.ts'

/** The name of something that does not exist. The error in a response about it shows rights or readiness. */
export const probeName = 'ringmq-import-probe'
/** The probes for this many partitions also cover any divisor, such as Kafka's default of 50. */
const hiddenPartitions = 600

export interface Coordinators<Item> {
  /** The internal topic whose leaders are the coordinators. */
  readonly topic: string
  describe(node: number, ids: string[]): Promise<ReadonlyArray<{ readonly id: string, readonly errorCode: number }>>
  list(node: number): Promise<Item[]>
}

/** Call it within {@link KafkaIo.retrying}. It avoids FindCoordinator, which would create the internal topic. */
export async function listFromAll<Item extends { readonly id: string }> (
  io: KafkaIo,
  coordinators: Coordinators<Item>
): Promise<Item[]> {
  const before = await leadersOf(io, coordinators.topic)
  const probes = probesFor(before.length)
  const leaders = Map.groupBy(before, ({ leaderId }) => leaderId)
  for (const [node, led] of leaders) {
    for (const { errorCode } of await coordinators.describe(node, led.map(one => probes.get(one.partition)!))) {
      checkCoordinator(errorCode)
    }
  }
  const nodes = leaders.size > 0 ? [...leaders.keys()] : await io.liveNodes()
  const lists = await Promise.all(nodes.map(node => coordinators.list(node)))
  if (leaders.size === 0) await checkHidden(coordinators, nodes)
  if (isDeepStrictEqual(before, await leadersOf(io, coordinators.topic))) return withoutRepeats(lists.flat())
  throw new BrokerError(ErrorCode.NOT_COORDINATOR, `the leaders of ${coordinators.topic} keep changing`)
}

/** A former coordinator lists its entries until it learns of the move, and they may be out of date. */
function withoutRepeats<Item extends { readonly id: string }> (items: readonly Item[]): Item[] {
  const byId = new Map(items.map(item => [item.id, item]))
  const disputed = items.find(item => !isDeepStrictEqual(item, byId.get(item.id)))
  if (disputed === undefined) return [...byId.values()]
  throw new BrokerError(ErrorCode.NOT_COORDINATOR, `two coordinators disagree about ${someNames([disputed.id])}`)
}

/** Throws if the coordinator is not ready. Any other error concerns only the id that it was asked about. */
export function checkCoordinator (errorCode: number): void {
  if (isRetriable(errorCode)) checkCode(errorCode, 'reach a coordinator')
}

/**
 * A managed service may have coordinators without admitting to their topic. If some broker answers for one id, then
 * some broker must answer for each. If none does, the coordinators have never been needed.
 */
async function checkHidden (coordinators: Coordinators<unknown>, nodes: readonly number[]): Promise<void> {
  const ids = [...probesFor(hiddenPartitions).values()]
  const entries = (await Promise.all(nodes.map(node => coordinators.describe(node, ids)))).flat()
  const answered = new Set(entries.filter(({ errorCode }) => !isRetriable(errorCode)).map(({ id }) => id))
  if (answered.size === 0 || answered.size === ids.length) return
  throw new BrokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, `a part of ${coordinators.topic} has no coordinator`)
}

/** Returns an unused id for each partition. */
function probesFor (partitions: number): Map<number, string> {
  const probes = new Map<number, string>()
  for (let count = 0; probes.size < partitions; count++) {
    probes.set(groupPartition(`${probeName}-${count}`, partitions), `${probeName}-${count}`)
  }
  return probes
}

/** Returns nothing if the topic has never been needed. Throws a retriable error if a partition has no leader. */
export async function leadersOf (io: KafkaIo, topic: string): Promise<Led[]> {
  const { errorCode, topicId, partitions } = (await io.metadata([topic])).topics[0]!
  if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return []
  checkRight(errorCode, `see the topic ${topic}`, 'Describe on every topic')
  return partitions.map(({ index, leaderId, leaderEpoch, ...replicas }) => {
    if (leaderId < 0) {
      throw new BrokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE, `${topic}-${index} ${lacksLeader(replicas)}`)
    }
    return { topic, topicId: topicId as TopicId, partition: index, leaderId, leaderEpoch }
  }).sort((a, b) => a.partition - b.partition)
}
