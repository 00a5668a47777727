/** A coordinator with one topic, and the requests of a share group's member, partition leader and administrator. */
import type { TopicCatalog } from '../../../../../src/actors/coordinator/groups/assigned/topic-index.ts'
import type { GroupConfig } from '../../../../../src/actors/coordinator/groups/group-config.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import type { CoordinatorOptions } from '../group-kit.ts'
import { LogKit } from '../log-kit.ts'
import { noCatalog } from '../group-kit.ts'

export const topicId = 'a'.repeat(32) as TopicId
export const groupId = 'g'
export const key = { groupId, topicId, partition: 0 }
const topics = [{ id: topicId, name: 'orders', partitionCount: 2 }]
export const open = { kind: 'open-share-state', ...key } as const
export const reset = { kind: 'reset-share-offsets', groupId, topics: [[topicId, [[0, 3]]]] } as const

export const save = (stateEpoch: number, sequence: number, text: string, wholeSequence = sequence) => ({
  kind: 'save-share-state' as const,
  ...key,
  stateEpoch,
  sequence,
  wholeSequence,
  startOffset: 10 * sequence,
  finishedCount: sequence,
  bytes: Buffer.from(text)
})

export const set = (values: Record<string, string | null>) => ({
  kind: 'alter-group-settings' as const,
  groupId,
  changes: Object.entries(values).map(([name, value]) => ({ name, value })),
  replaces: false,
  validateOnly: false
})

export const join = {
  kind: 'member-heartbeat',
  type: 'share',
  groupId,
  memberId: 'm',
  epoch: 0,
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  caller: null,
  assignor: null,
  rebalanceTimeoutMs: null,
  topics: ['orders'],
  pattern: null,
  owned: null
} as const
export const leave = { ...join, epoch: -1 }

export type Sent = Parameters<LogKit['send']>[0]

export class Kit extends LogKit {
  /** The leader of each partition. A new list is a new revision of the metadata. */
  readonly metadata: { leaders: readonly string[], featureLevel: number }

  constructor (config: Partial<GroupConfig> = {}, more: Partial<CoordinatorOptions> = {}) {
    const metadata = { leaders: ['one', 'two'], featureLevel: noCatalog.featureLevel() }
    const catalog: TopicCatalog = {
      ...noCatalog,
      revision: () => metadata.leaders,
      topics: () => topics,
      featureLevel: () => metadata.featureLevel,
      leaderOf: (_id, partition) => metadata.leaders[partition]!
    }
    super(config, { catalog, ...more })
    this.metadata = metadata
  }

  /** Commits the requests' entries only after all have arrived, and returns their error codes. */
  codes (...requests: Sent[]): number[] {
    this.commits = false
    const sent = requests.map(request => this.send(request))
    this.commits = true
    this.commitAll()
    return sent.map(correlation => (this.replies.get(correlation) as { errorCode: number }).errorCode)
  }

  /** Lets a member join, and returns the epoch of the opened state. */
  start (): number {
    this.send(join)
    return this.ask('share-state-opened', open).stateEpoch
  }

  /** Returns what the next leader finds. */
  reopen (partition = 0): [startOffset: number, whole: string, changes: string] {
    const { startOffset, whole, changes } = this.ask('share-state-opened', { ...open, partition })
    return [startOffset, Buffer.from(whole).toString(), Buffer.from(changes).toString()]
  }
}
