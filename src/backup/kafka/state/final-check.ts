/** Kafka offers no consistent cut, so a final import must find it idle and unchanged from its start to its end. */
import { isDeepStrictEqual } from 'node:util'
import { printable } from '../../../base/text/printable.ts'
import { aclText } from '../../../domain/acl.ts'
import { entityText } from '../../../security/quota.ts'
import { BackupError } from '../../backup-error.ts'
import { movedTopicSettings } from './moved-settings.ts'
import { someNames } from './requests.ts'
import type { KafkaState } from './state.ts'

export interface PartitionEnd {
  readonly topic: string
  readonly partition: number
  /** The last stable offset. */
  readonly end: number
  readonly highWatermark: number
  /** The end of the leader's log, which no client can read beyond the high watermark. */
  readonly logEnd: number
}

/** Kafka's state, and the ends of its topics as they were read afterwards. */
export interface Survey {
  readonly state: KafkaState
  readonly ends: readonly PartitionEnd[]
}

export const nameOf = ({ topic, partition }: { topic: string, partition: number }): string => `${topic}-${partition}`

/**
 * Call it with each survey of a run, the last of which must follow the copying.
 * @returns a warning about the clients that may go on, because they seem to use only excluded topics
 * @throws BackupError  `rejected`, with all causes
 */
export function checkFinal (now: Survey, first: Survey = now): string | undefined {
  const { excludedNames, groups, transactions = [] } = now.state
  const hasExclusions = excludedNames.length > 0
  const [active, open] = [groups.filter(({ hasMembers }) => hasMembers), transactions.filter(({ isOpen }) => isOpen)]
  const changed = (entriesOf: (survey: Survey) => Array<readonly [string, unknown]>): string[] => {
    const [before, after] = [new Map(entriesOf(first)), new Map(entriesOf(now))]
    return [...new Set(before.keys()).union(after)].filter(key => !isDeepStrictEqual(before.get(key), after.get(key)))
  }
  const causes = Object.entries({
    'groups have members, which may stay until their sessions expire': active
      .filter(({ offsets, isAssigned }) => !hasExclusions || isAssigned || offsets.length > 0).map(({ id }) => id),
    'transactions are open': hasExclusions ? [] : open.map(({ id }) => id),
    'open transactions hold offsets of groups': groups.filter(one => one.isCommitting).map(({ id }) => id),
    // The high watermark is read after the end, so a plain write between the two looks like an open transaction.
    'partitions are being written to, or have open transactions': now.ends.filter(one => one.end < one.highWatermark)
      .map(nameOf),
    'topics were created, deleted or changed during the run': changed(({ state }) =>
      // A reassignment or an upgrade changes settings that do not move anyway.
      state.topics.map(({ name, topicId, partitions, settings }) => {
        return [name, [topicId, partitions.length, movedTopicSettings(name, settings, () => {})]]
      })
    ),
    'messages were written during the run': changed(({ ends }) =>
      ends.filter(({ highWatermark }) => highWatermark > 0).map(one => [nameOf(one), one.highWatermark])
    ),
    'the committed offsets of groups changed during the run': changed(({ state }) =>
      state.groups.filter(({ offsets }) => offsets.length > 0).map(({ id, offsets }) => [id, offsets])
    ),
    'ACLs, quotas or the settings of groups changed during the run': changed(({ state }) => [
      ...(state.acls ?? []).map(acl => [aclText(acl), true] as const),
      ...(state.quotas ?? []).map(({ entity, values }) => [entityText(entity), values] as const),
      ...state.groupSettings.entries().filter(([, all]) => Object.values(all).some(({ source }) => source === 'own'))
    ])
  }).flatMap(([cause, names]) => names.length === 0 ? [] : `${cause} (${someNames(names)})`)
  if (causes.length > 0) {
    const remedy = 'stop all clients, or exclude the topics of those that stay, and try again'
    throw new BackupError('rejected', `--final needs an idle Kafka, but ${causes.join('; ')}; ${remedy}`)
  }
  const others = [...active.map(({ id }) => `group ${id}`), ...open.map(({ id }) => `transaction ${id}`)].map(printable)
  if (others.length === 0) return undefined
  return `some clients are still active; check that they use only excluded topics: ${others.join(', ')}`
}
