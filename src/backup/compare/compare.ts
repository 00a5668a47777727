/**
 * Compares a Kafka cluster with the RingMQ cluster that was restored from its import. It only reads from both. A
 * *difference* fails the command, whereas an *expected change*, such as one that the import has warned of, is only
 * listed. An open transaction is a difference, because it may still commit. If a cluster cannot be read completely,
 * there is no result.
 */
import { BackupError } from '../../storage/objects/backup-error.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { forEach } from '../../base/overlap.ts'
import { copyTuning } from '../copy/tuning.ts'
import { Leaders } from '../kafka/leaders.ts'
import { movedState } from '../kafka/state/moved-state.ts'
import { refuseAll } from '../kafka/state/obstacles.ts'
import { replicationObstacles } from '../kafka/state/replication.ts'
import { tombstoneMsOf } from '../kafka/state/settings.ts'
import { type KafkaState, readState } from '../kafka/state/state.ts'
import type { PartitionEnd } from '../kafka/state/survey.ts'
import { Findings, type Report } from './findings.ts'
import { PartitionComparison } from './partition.ts'
import { askBoth, type Both, ComparedLog, type Side } from './side.ts'
import { compareStates, type Logs, paired } from './states.ts'

/** Logs that are surveyed together share their requests. */
const surveysMax = 2000

export interface CompareOptions {
  readonly excluded: readonly string[]
  readonly full: boolean
  /** Reports the share of the messages that is done, from 0 to 1. */
  readonly onProgress: (share: number) => void
}

export interface Comparison extends Report {
  /** What Kafka has. Partitions count only if both clusters have them. */
  readonly compared: Readonly<Record<'topics' | 'partitions' | 'groups' | 'acls' | 'quotas', number>>
}

export async function compareClusters (
  sides: Both<Side>,
  { excluded, full, onProgress }: CompareOptions
): Promise<Comparison> {
  const readStates = () => askBoth(sides, ({ io, fail }) => readState(io, excluded).catch(fail))
  const states = await readStates()
  if (states[0].clusterId === states[1].clusterId) {
    throw new BackupError('usage', `--kafka and --broker lead to the same cluster, ${states[0].clusterId}`)
  }
  const { topics, groups, acls, quotas } = movedState(states[0])
  const logs = commonLogs(sides, states)
  const allLogs = [...logs.values()].flat(2)
  await forEach(allLogs, surveysMax, log => log.survey())
  checkReplicated(states[0], logs)

  const report = { differences: new Findings(), expected: new Findings() }
  let done = 0
  const onWork = (amount: number): void => onProgress((done += amount) / total)
  const context = { ...report, full, manyKeys: new Semaphore(1), onWork }
  const partitions = topics.flatMap(({ name, config }) =>
    (logs.get(name) ?? []).map(both => new PartitionComparison(both, config, context))
  )
  const total = partitions.reduce((sum, { work }) => sum + work, 0)
  await forEach(partitions, copyTuning.partitionsMax, partition => partition.run())

  // Reading everything can take hours, and a forgotten client may have run meanwhile.
  const latest = full ? await readStates() : states
  await forEach(allLogs, surveysMax, async log => {
    const { highWatermark, name, side } = log
    await log.survey()
    if (log.highWatermark === highWatermark) return
    const text = `the end in ${side.name} moved from ${highWatermark} to ${log.highWatermark} during the comparison`
    report.differences.add('end', name, text)
  })
  checkReplicated(latest[0], logs)
  compareStates(latest, logs, report)
  const compared = {
    topics: topics.length,
    partitions: partitions.length,
    groups: groups.length,
    acls: acls.length,
    quotas: quotas.length
  }
  return { ...report, compared }
}

function checkReplicated (state: KafkaState, logs: Logs): void {
  refuseAll('the comparison could miss messages', replicationObstacles({ state, ends: kafkaEnds(logs) }))
}

const kafkaEnds = (logs: Logs): PartitionEnd[] =>
  [...logs].flatMap(([topic, partitions]) =>
    partitions.map(([{ end, highWatermark, logEnd }], partition) => ({ topic, partition, end, highWatermark, logEnd }))
  )

function commonLogs (sides: Both<Side>, [kafka, ringmq]: Both<KafkaState>): Logs {
  const leaders = sides.map(({ io }) => new Leaders(io))
  const open = (
    at: 0 | 1,
    { name, topicId, partitions, settings }: KafkaState['topics'][number],
    partition: number
  ) => {
    const { leaderId, leaderEpoch } = partitions[partition]!
    const led = { topic: name, topicId, partition, leaderId, leaderEpoch }
    return new ComparedLog(sides[at], leaders[at]!, led, tombstoneMsOf(settings))
  }
  const logs = new Map<string, Array<Both<ComparedLog>>>()
  for (const [name, a, b] of paired(kafka.topics, ringmq.topics, topic => topic.name)) {
    if (a === undefined || b === undefined) continue
    const length = Math.min(a.partitions.length, b.partitions.length)
    logs.set(name, Array.from({ length }, (_, partition) => [open(0, a, partition), open(1, b, partition)]))
  }
  return logs
}
