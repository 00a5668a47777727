/** Operations on an existing topic: adding partitions and deleting its oldest messages. */
import { systemClock } from '../../base/clock.ts'
import { readTopicSetting, withoutUnit } from '../../config/topic-config.ts'
import { createPartitions } from '../../protocol/apis/create-partitions.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { deleteRecords } from '../../protocol/apis/delete-records.ts'
import { BrokerError, checkTopic, isDenial } from '../errors/broker-error.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import { outlastElection } from '../cluster/elections.ts'
import { unknownMsMax } from '../cluster/topic-router.ts'
import { beforeDeadline, retrying } from '../deadlines.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { RingMQError } from '../errors/error.ts'
import { harmOfMovedKeys } from './moved-keys.ts'

/** The client supplies these two texts, because a DeleteRecords response has no error message. */
const compactedOnly =
  'messages can be deleted by offset only if the cleanup.policy of a compacted topic includes delete'
const noSpace = 'the disk is faulty, or is full and this deletion frees too little; delete more, or enlarge the disk'
/** How long a deletion waits for replicas to accept the request to free space. One that hangs must not hold it up. */
const freeingMsMax = 2000

/** Returns a setting's value as a topic would store it. @throws RingMQError  INVALID_ARGUMENT */
export function storedValue (name: string, text: string): string {
  const refuse = (problem: string): never => {
    throw new RingMQError('INVALID_ARGUMENT', problem)
  }
  const { value, problem } = readTopicSetting(name, withoutUnit(name, text, refuse))
  return value ?? refuse(problem)
}

/** @throws BrokerError  POLICY_VIOLATION if the topic's policy would make {@link deleteBelow} fail */
export async function checkDeletable (cluster: Cluster, topic: string): Promise<void> {
  const policy = (await cluster.effectiveSettings(topic, ['cleanup.policy'])).get('cleanup.policy') ?? ''
  if (policy.includes('compact') && !policy.includes('delete')) {
    checkTopic(topic, ErrorCode.POLICY_VIOLATION, compactedOnly)
  }
}

/** Like {@link checkDeletable}, but without DescribeConfigs, which a deletion does not need, it returns a warning. */
export async function previewDeletion (cluster: Cluster, topic: string): Promise<string | undefined> {
  return await checkDeletable(cluster, topic).then(() => undefined, (error: unknown) => {
    if (!isDenial(error)) throw error
    return `the preview needs DescribeConfigs on topic ${topic} to check its policy; ${compactedOnly}`
  })
}

/**
 * @param total  the new number of partitions, including the existing ones
 * @param force  whether to accept that keys move
 * @returns the broker's warning, if it has one
 * @throws BrokerError  POLICY_VIOLATION if moved keys would do harm
 */
export async function addPartitions (
  cluster: Cluster,
  topic: string,
  total: number,
  force: boolean
): Promise<string | undefined> {
  if (force) return await requestPartitions(cluster, topic, total, false)
  // The broker's reasons come first, because force does not help against them.
  await requestPartitions(cluster, topic, total, true)
  const harm = await harmOfMovedKeys(cluster, topic).catch((error: unknown) => {
    if (!isDenial(error)) throw error
    return `whether that does harm cannot be checked (${error.message}); grant that right`
  })
  if (harm === undefined) return await requestPartitions(cluster, topic, total, false)
  const message = `added partitions would move the keys of topic ${topic}, and ${harm}, ` +
    'or accept that with force (--force, force: true)'
  throw new BrokerError(ErrorCode.POLICY_VIOLATION, message)
}

async function requestPartitions (
  cluster: Cluster,
  topic: string,
  total: number,
  validateOnly: boolean
): Promise<string | undefined> {
  return await outlastElection(cluster, async doubt => {
    const { results } = await cluster.requestSlow(createPartitions, 3, {
      topics: [{ name: topic, count: total, assignments: null }],
      timeoutMs: cluster.timeoutMs,
      validateOnly
    })
    if (doubt !== undefined && results[0]?.errorCode === ErrorCode.INVALID_PARTITIONS) {
      const [found] = await cluster.topics([topic])
      if (found?.partitions.length === total) return undefined
    }
    for (const { errorCode, errorMessage } of results) checkTopic(topic, errorCode, errorMessage, 'Alter')
    return results[0]?.errorMessage || undefined
  })
}

/**
 * Deletes all messages below the given offset of each partition. The request is idempotent, so it is retried after a
 * leader change.
 * @returns the new log start offset of each partition
 * @throws BrokerError  for the first partition that rejects the request; other partitions may have deleted their
 *   messages
 */
export async function deleteBelow (
  cluster: Cluster,
  topic: string,
  offsets: ReadonlyMap<number, number>
): Promise<Map<number, number>> {
  const starts = new Map<number, number>()
  let hasStorageError = false
  const startedMs = systemClock.monotonicMs()
  /** A broker may take a moment to learn of a new topic or partition. After that, waiting would only hide a mistake. */
  const absent = (detail: string): BrokerError => {
    const mayAppear = cluster.lookups.isAbsenceInDoubt || systemClock.monotonicMs() - startedMs < unknownMsMax
    return new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, detail, mayAppear)
  }
  await retrying(
    cluster.timeoutMs,
    async inTime => {
      const left = [...offsets].filter(([partition]) => !starts.has(partition))
      const info = await inTime(cluster.topic(topic, false, left.map(([partition]) => partition))).catch(
        (error: unknown) => {
          const isUnknown = error instanceof BrokerError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
          throw isUnknown ? absent(`there is no topic ${topic}`) : error
        }
      )
      const { partitions } = info
      const missing = left.find(([partition]) => partitions[partition] === undefined)
      if (missing !== undefined) throw absent(`topic ${topic} has no partition ${missing[0]}`)
      await inTime(freeSpace(cluster, info, left, hasStorageError))
      for (const [leader, requested] of Map.groupBy(left, ([partition]) => partitions[partition]!.leader)) {
        const wanted = requested.map(([index, offset]) => ({ index, offset }))
        const request = { topics: [{ name: topic, partitions: wanted }], timeoutMs: cluster.timeoutMs }
        const response = await inTime(cluster.requestSlow(deleteRecords, 2, request, leader))
        for (const { index, errorCode, lowWatermark } of response.topics.flatMap(({ partitions }) => partitions)) {
          hasStorageError = errorCode === ErrorCode.KAFKA_STORAGE_ERROR
          const message = errorCode === ErrorCode.POLICY_VIOLATION ? compactedOnly : hasStorageError ? noSpace : null
          checkTopic(topic, errorCode, message, 'Delete')
          starts.set(index, lowWatermark)
        }
      }
    },
    error => error instanceof BrokerError ? error.canRetry : error instanceof ConnectionError && cluster.brokerCount > 1
  )
  return starts
}

/**
 * Asks the replicas whose disks may be full to remove their files below the offsets, because they could not store the
 * leader's deletion. Their errors are ignored, as the deletion that follows reports the outcome.
 * @param asksAll  whether to ask all replicas, or only those that are out of sync
 */
async function freeSpace (
  cluster: Cluster,
  topic: TopicInfo,
  offsets: ReadonlyArray<readonly [partition: number, offset: number]>,
  asksAll: boolean
): Promise<void> {
  const wanted = offsets.flatMap(([index, offset]) => {
    const { replicas = [], inSync = [], offline = [] } = topic.partitions[index] ?? {}
    return replicas.filter(node => !offline.includes(node) && (asksAll || !inSync.includes(node)))
      .map(node => ({ node, index, offset }))
  })
  if (wanted.length === 0) return
  // The leader will reject an offset beyond its end. A follower cannot check that, so it must not be sent one.
  const indexes = [...new Set(wanted.map(({ index }) => index))]
  const ends = await cluster.offsetsAt(topic, indexes, -1, 'read-uncommitted', { acceptsStale: true })
  const valid = wanted.map(one => one.offset === -1 ? { ...one, offset: ends.get(one.index)! } : one)
    .filter(({ index, offset }) => offset <= ends.get(index)!)
  const asked = Array.from(Map.groupBy(valid, ({ node }) => node), async ([node, partitions]) => {
    const request = { topics: [{ name: topic.name, partitions }], timeoutMs: freeingMsMax, onlyFreesSpace: true }
    await cluster.requestSlow(deleteRecords, 2, request, node)
  })
  await beforeDeadline(Promise.allSettled(asked), systemClock.monotonicMs() + freeingMsMax, undefined).catch(() => {})
}
