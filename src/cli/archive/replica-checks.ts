/** Has every replica of some topics check the archive, and waits for the results. */
import type { PlacedLoss } from '../../backup/returned-chunks.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import type { TopicId } from '../../base/ids.ts'
import { inOrder } from '../../base/overlap.ts'
import { ClusterAdmin } from '../../client/admin/cluster-admin.ts'
import type { TopicInfo } from '../../client/cluster/cluster.ts'
import { check, isDenial } from '../../client/errors/broker-error.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { tieringSetting } from '../../config/tiering.ts'
import type { CheckStep } from '../../protocol/domain/archive.ts'
import { brokerIdOf, leadingBroker } from '../../protocol/domain/thread-node.ts'
import { majority } from '../../protocol/domain/refusal-texts.ts'
import { describeLogDirs } from '../../protocol/apis/describe-log-dirs.ts'
import { placeOf, type Session } from '../client-session.ts'
import { CliError, describeFailure, exitCode, notFoundError } from '../failure.ts'

const pollMsMax = 1000
/** One job may wait five minutes for its turn, and then download an extent of several GiB. */
const stalledMsMax = 30 * 60_000

export async function tieredTopics ({ cluster }: Session, names: readonly string[]): Promise<TopicInfo[]> {
  const all = names.length === 0 ? await cluster.userTopics() : await cluster.existingTopics(names)
  const tiered = (await Array.fromAsync(inOrder(all, 16, async topic => {
    return (await cluster.effectiveSettings(topic.name, [tieringSetting])).get(tieringSetting) === 'true' ? [topic] : []
  }))).flat()
  const absent = names.find(name => !tiered.some(topic => topic.name === name))
  if (absent !== undefined) throw notFoundError(`there is no tiered topic ${absent}`)
  return tiered
}

/** Counts the partitions, tiered or not, that {@link tieredTopics} cannot see. Returns null if that is unknown. */
export async function countHidden ({ cluster }: Session): Promise<number | null> {
  const admin = new ClusterAdmin(cluster)
  try {
    return await admin.countHidden(await admin.status())
  } catch (error) {
    if (!(error instanceof RingMQError)) throw error
    return null
  }
}

export async function checkReplicas (session: Session, topics: readonly TopicInfo[], step: CheckStep) {
  const failures: Array<{ readonly text: string, readonly code: number }> = []
  const brokers = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)))
  // A user without rights sees no topics, and must not take that for an intact archive.
  if (brokers.size === 0) brokers.add(brokerIdOf((await session.cluster.brokers())[0]!.id))
  const reports = (await Promise.all(Array.from(brokers, async broker => {
    try {
      return [await checkBroker(session, broker, topics, step)]
    } catch (error) {
      if (isDenial(error)) throw error
      const { text, code } = describeFailure(error, placeOf(session.config))
      failures.push({ text: `broker ${broker}: ${text}`, code })
      return []
    }
  }))).flat()
  const replicas = reports.flatMap(({ replicas }) => replicas)
  const led = new Set(replicas.filter(({ leads }) => leads).map(({ key }) => key))
  const unled = topics.flatMap(({ name, partitions }) => partitions.map(({ index }) => `${name}-${index}`)).filter(
    key => !led.has(key)
  )
  if (unled.length > 0) {
    const more = unled.length > 1 ? ` and ${unled.length - 1} more` : ''
    failures.push({ text: `no leader has checked ${unled[0]}${more}`, code: exitCode.timedOut })
  }
  const ids = new Map(topics.map(({ name, id }) => [name, id.replaceAll('-', '') as TopicId]))
  const losses = replicas.filter(({ leads, key }) => leads || !led.has(key)).flatMap((
    { topic, partition, folder, losses }
  ) => losses.map((loss): PlacedLoss => ({ ...loss, topic, topicId: ids.get(topic)!, partition, folder })))
  const repaired = replicas.reduce((sum, { repaired }) => sum + repaired, 0)
  return { archive: reports[0]?.archive, repaired, losses, failures }
}

async function checkBroker ({ cluster, config }: Session, broker: number, all: readonly TopicInfo[], step: CheckStep) {
  const topics = all.map(({ name, partitions }) => ({ name, partitions: partitions.map(({ index }) => index) }))
  const ask = async (checkStep: CheckStep) => {
    const connection = await cluster.to(broker)
    const { errorCode, results, archive } = await connection.request(describeLogDirs, 4, { topics, checkStep })
    check(errorCode, null, { cluster: 'Alter', user: cluster.username })
    if (archive === null) {
      throw new CliError('it cannot check the archive, because it is not RingMQ', exitCode.rejected)
    }
    const replicas = results.flatMap(({ topics }) => topics).flatMap(({ name: topic, partitions }) =>
      partitions.flatMap(({ index, check }) =>
        check ? { ...check, topic, partition: index, key: `${topic}-${index}` } : []
      )
    )
    return { archive, replicas }
  }
  // A broker that has just started may still be opening its replicas, or electing their leaders.
  const own = all.flatMap(({ partitions }) => partitions).filter(({ replicas }) => replicas.includes(broker))
  const led = own.filter(partition => leadingBroker(partition) === broker || partition.replicas.length === 1)
  for (let waitedMs = 0; waitedMs < config.timeoutMs; waitedMs += pollMsMax) {
    const { replicas } = await ask('report')
    if (replicas.length >= own.length && replicas.filter(({ leads }) => leads).length >= led.length) break
    await realDelay(pollMsMax)
  }
  const first = new Map((await ask(step)).replicas.map(replica => [replica.key, replica]))
  for (let [leastDue, stalledMs] = [Infinity, 0]; stalledMs < stalledMsMax;) {
    const { archive, replicas } = await ask('report')
    const failed = replicas.find(({ error }) => error !== null)
    if (failed !== undefined) throw new CliError(`cannot check ${failed.key}: ${failed.error}`)
    const due = replicas.reduce((sum, { dueRows }) => sum + dueRows, 0)
    if (due === 0) {
      const since = replicas.map(replica => {
        const { leads = false, repaired = 0 } = first.get(replica.key) ?? {}
        return { ...replica, leads, repaired: Math.max(0, replica.repaired - repaired) }
      })
      return { archive, replicas: since }
    }
    if (due < leastDue) [leastDue, stalledMs] = [due, 0]
    const pauseMs = Math.min(pollMsMax, stalledMs + 50)
    await realDelay(pauseMs)
    stalledMs += pauseMs
  }
  throw new CliError(`its check makes no progress; it needs the store and ${majority}`, exitCode.timedOut)
}
