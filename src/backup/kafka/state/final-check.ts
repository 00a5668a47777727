/**
 * Kafka offers no consistent cut, so a final import must find it idle and unchanged from its start to its end.
 *
 * If `--exclude` matches a topic, only groups and transactions that use imported topics count, and a warning names the
 * others.
 */
import { isDeepStrictEqual } from 'node:util'
import { printable } from '../../../base/text/printable.ts'
import { aclText } from '../../../protocol/domain/acl.ts'
import { entityText } from '../../../security/quota.ts'
import { movedTopicSettings } from './moved-settings.ts'
import type { Obstacle } from './obstacles.ts'
import { replicationObstacles } from './replication.ts'
import { nameOf, type Survey } from './survey.ts'

const orExclude = 'or exclude the topics of those that stay'
const findHanging = 'if that does not help, run "kafka-transactions.sh find-hanging"'

/**
 * Lists what stops only a final import, beginning with what remains when the clients have stopped. A rehearsal prints
 * this same list. Call it with each survey of a run.
 */
export function finalObstacles (now: Survey, first: Survey = now): Obstacle[] {
  return [...replicationObstacles(now), ...hangingObstacles(now), ...clientObstacles(now), ...changes(now, first)]
    .filter(({ names }) => names?.length !== 0)
}

/** Returns a warning about the clients that are no obstacle, because they seem to use only excluded topics. */
export function remainingClients ({ state: { groups, transactions = [] } }: Survey): string | undefined {
  const names = [
    ...groups.filter(({ hasMembers }) => hasMembers).map(({ id }) => `group ${id}`),
    ...transactions.filter(({ isOpen }) => isOpen).map(({ id }) => `transaction ${id}`)
  ]
  if (names.length === 0) return undefined
  return `some clients are still active; check that they use only excluded topics: ${printable(names.join(', '))}`
}

function hangingObstacles ({ hanging = [] }: Survey): Obstacle[] {
  return hanging.map(({ topic, partition, startOffset }) => ({
    cause: `a hanging transaction holds back ${nameOf({ topic, partition })} from offset ${startOffset} on`,
    remedy: "stopping clients will not end it, so Kafka's administrator must run " +
      '"kafka-transactions.sh --bootstrap-server HOST:PORT --command-config FILE abort ' +
      `--topic ${topic} --partition ${partition} --start-offset ${startOffset}" ` +
      '("kafka-transactions.sh find-hanging" lists it after 15 minutes)'
  }))
}

function clientObstacles ({ state, ends, hanging = [] }: Survey): Obstacle[] {
  const { excludedNames, groups, transactions = [] } = state
  const hasExclusions = excludedNames.length > 0
  const explained = new Set(hanging.map(nameOf))
  return [{
    cause: 'groups have members',
    names: groups.filter(one => one.hasMembers && (!hasExclusions || one.isAssigned || one.offsets.length > 0))
      .map(({ id }) => id),
    remedy: `stop these consumers for the switch and wait until their sessions expire, ${orExclude}`
  }, {
    cause: 'transactions are open',
    names: hasExclusions ? [] : transactions.filter(({ isOpen }) => isOpen).map(({ id }) => id),
    remedy: 'stop their producers for the switch, and wait for their transaction.timeout.ms or run ' +
      '"kafka-transactions.sh forceTerminateTransaction --transactionalId ID"'
  }, {
    cause: 'open transactions hold offsets of groups',
    names: groups.filter(({ isCommitting }) => isCommitting).map(({ id }) => id),
    remedy: `stop their producers for the switch; ${findHanging}`
  }, {
    // The high watermark is read after the end, so a plain write between the two looks like an open transaction.
    cause: 'partitions are being written to, or have open transactions',
    names: ends.filter(one => one.end < one.highWatermark).map(nameOf).filter(name => !explained.has(name)),
    remedy: `stop their producers for the switch, ${orExclude}; ${findHanging}`
  }]
}

function changes (now: Survey, first: Survey): Obstacle[] {
  const changed = (entriesOf: (survey: Survey) => Array<readonly [string, unknown]>): string[] => {
    const [before, after] = [new Map(entriesOf(first)), new Map(entriesOf(now))]
    return [...new Set(before.keys()).union(after)].filter(key => !isDeepStrictEqual(before.get(key), after.get(key)))
  }
  return Object.entries({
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
  }).map(([cause, names]) => ({ cause, names, remedy: `stop all clients for the switch, ${orExclude}` }))
}
