/** The names and settings of the general shape's topics. */
import { groupsTopic, jobsTopic, transactionsTopic } from '../../src/protocol/domain/internal-topics.ts'
import type { TopicWish } from './clients/admin.ts'
import { outputTopic } from './clients/caller.ts'
import { compactedTopic } from './clients/compacted.ts'
import { sparseTopic } from './clients/sparse.ts'
import { conditionsTopic } from './clients/workflows.ts'
import type { Subject } from './scenarios/scenario.ts'
import type { DelaysShape } from './swarm.ts'

/** The topic with delayed messages, in each cluster. */
export const delaysTopic = 'later'
/** The one that transactions write to. */
export const transfersTopic = 'transfers'
export const prunedTopic = 'short'
export const topicsOfSubjects: Readonly<Record<Subject, string>> = {
  metadata: 't1',
  main: 't1',
  pruned: prunedTopic,
  delays: delaysTopic,
  transfers: transfersTopic,
  compacted: compactedTopic,
  conditions: conditionsTopic,
  sparse: sparseTopic,
  output: outputTopic,
  groups: groupsTopic.name,
  jobs: jobsTopic.name,
  transactions: transactionsTopic.name
}

export function delaysSettings ({ retention, halfChecksMax }: DelaysShape): TopicWish['configs'] {
  return [
    { name: 'ringmq.delay', value: 'true' },
    { name: 'ringmq.half.check.max', value: String(halfChecksMax) },
    { name: 'ringmq.half.check.interval.ms', value: '1000' },
    ...retention === undefined ? [] : [retention]
  ]
}

/** Clocks jump by an hour. */
export const dedupSettings = [
  { name: 'ringmq.dedup', value: 'content' },
  { name: 'ringmq.dedup.ttl.ms', value: String(30 * 86_400_000) }
]
