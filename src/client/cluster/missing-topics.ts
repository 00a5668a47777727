/**
 * Waits for topics that somebody else has to create. Whoever only reads a topic never creates it, because it would get
 * the brokers' defaults instead of the settings that its owner is about to ask for.
 */
import { backOffMs } from '../../base/back-off.ts'
import { systemClock } from '../../base/clock.ts'
import { topicNameProblem } from '../../config/topic-config.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError, lookupFailure, topicError } from '../errors/broker-error.ts'
import { sleep } from '../timers.ts'
import type { Cluster, TopicInfo } from './cluster.ts'

const pause = { firstMs: 50, msMax: 500 }
/** A shorter wait is not reported, because programs that start together have one. */
const silentMs = 1000

/**
 * Returns undefined if the topic is missing. It gives the topic no time to appear, unlike the router, because a reader
 * that starts at the end would then skip its first messages.
 */
export async function topicToRead (cluster: Cluster, name: string): Promise<TopicInfo | undefined> {
  return await retrying(cluster.timeoutMs, async inTime => {
    const [topic] = await inTime(cluster.existingTopics([name]))
    if (topic !== undefined) return topic
    const problem = topicNameProblem(name)
    if (problem !== undefined) throw topicError(name, ErrorCode.INVALID_TOPIC_EXCEPTION, problem)
    if (!cluster.lookups.isAbsenceInDoubt) return undefined
    throw topicError(name, ErrorCode.LEADER_NOT_AVAILABLE, 'no broker that is up to date has responded')
  }).catch(error => {
    throw lookupFailure(error, name, 'Read', cluster.username)
  })
}

/**
 * Resolves once the topic exists, and reports the wait once.
 * @param onMissing  is called whenever the topic is not found
 * @throws the signal's reason, or the failure of a lookup
 */
export async function awaitTopic (
  cluster: Cluster,
  name: string,
  onError: (error: unknown) => void,
  until: AbortSignal,
  onMissing?: () => void
): Promise<void> {
  let reportAtMs = systemClock.monotonicMs() + silentMs
  for (let lookups = 1; await topicToRead(cluster, name) === undefined; lookups++) {
    until.throwIfAborted()
    onMissing?.()
    if (systemClock.monotonicMs() >= reportAtMs) {
      reportAtMs = Infinity
      const message = `there is no topic ${name} yet; it will be read once a producer or admin.ensureTopic creates it`
      onError(new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message, true))
    }
    await sleep(backOffMs(pause, lookups), until)
    until.throwIfAborted()
  }
}
