/** Finds consumer groups and their committed offsets, without creating the topic that stores them. */
import { hasRetryingMark } from '../../../protocol/domain/dead-letters.ts'
import { errorName } from '../../../protocol/domain/error-code.ts'
import { groupsTopic } from '../../../protocol/domain/internal-topics.ts'
import type { GroupOffset } from '../../../client/admin/group-admin.ts'
import { type Position, positionOf } from '../../../client/admin/group-lag.ts'
import { shareOffsetsIn } from '../../../client/admin/share-offsets.ts'
import { check } from '../../../client/errors/broker-error.ts'
import { describeGroups } from '../../../protocol/apis/describe-groups.ts'
import { describeShareGroupOffsets } from '../../../protocol/apis/describe-share-group-offsets.ts'
import { listGroups } from '../../../protocol/apis/list-groups.ts'
import { offsetFetch } from '../../../protocol/apis/offset-fetch.ts'
import { chunksOf } from '../paging.ts'
import type { Survey } from './survey.ts'

export interface ListedGroup {
  readonly name: string
  readonly type: string
  readonly state: string
  readonly coordinator: number
}

const groupsAtOnce = 500

/** The filter only saves work: brokers of 0.7.0 ignore it, so the caller must still pick what it wants. */
export async function allGroups (
  survey: Survey,
  filter: { readonly groupFilter?: string | undefined, readonly topicFilter?: string | undefined } = {}
): Promise<ListedGroup[]> {
  await survey.mayHave('groups', groupsTopic)
  const groups = await survey.fromBrokers('the groups', async ({ id }) => {
    const { errorCode, groups } = await survey.context.request(listGroups, 5, filter, id)
    if (errorCode !== 0) survey.note(errorName(errorCode), `broker ${id} did not report all its groups`)
    return groups.map(({ groupId, groupType, groupState }) => (
      { name: groupId, type: groupType.toLowerCase(), state: groupState, coordinator: id }
    ))
  })
  // Remove duplicates, because two brokers may both report a group whose coordinator is changing.
  return [...new Map(groups.map(group => [group.name, group])).values()]
}

/** Asks each coordinator about its groups, and returns the results by the name of the group. */
async function fromCoordinators<T> (
  survey: Survey,
  what: string,
  groups: readonly ListedGroup[],
  ask: (names: string[], coordinator: number) => Promise<Array<{ groupId: string, errorCode: number, result: T }>>
): Promise<Map<string, T>> {
  const results = new Map<string, T>()
  await Promise.all(Array.from(Map.groupBy(groups, ({ coordinator }) => coordinator), async ([coordinator, own]) => {
    for (const names of chunksOf(own.map(({ name }) => name), groupsAtOnce)) {
      await survey.attempt(what, async () => {
        const entries = await ask(names, coordinator)
        for (const { groupId, errorCode, result } of entries) if (errorCode === 0) results.set(groupId, result)
        for (const { errorCode } of entries) check(errorCode)
      }, coordinator)
    }
  }))
  return results
}

/** Returns the position of each group in each partition in which it has one. */
export async function groupPositions (
  survey: Survey,
  groups: readonly ListedGroup[]
): Promise<Array<Position & { readonly group: string }>> {
  const [committed, shared] = await Promise.all([
    committedOffsets(survey, groups.filter(({ type }) => type !== 'share')),
    shareOffsets(survey, groups.filter(({ type }) => type === 'share'))
  ])
  return [...committed, ...shared].flatMap(([group, offsets]) => offsets.map(one => ({ ...positionOf(one), group })))
}

const shareOffsets = async (survey: Survey, groups: readonly ListedGroup[]): Promise<Map<string, GroupOffset[]>> =>
  await fromCoordinators(survey, 'the offsets of share groups', groups, async (names, coordinator) => {
    const request = { groups: names.map(groupId => ({ groupId, topics: null })) }
    const { groups } = await survey.context.request(describeShareGroupOffsets, 1, request, coordinator)
    return groups.map(group => ({ ...group, result: shareOffsetsIn(group) }))
  })

const committedOffsets = async (
  survey: Survey,
  groups: readonly ListedGroup[]
): Promise<Map<string, GroupOffset[]>> =>
  await fromCoordinators(survey, 'the committed offsets', groups, async (names, coordinator) => {
    const request = { groups: names.map(groupId => ({ groupId, topics: null })) }
    return (await survey.context.request(offsetFetch, 8, request, coordinator)).groups.map(({ topics, ...entry }) => ({
      ...entry,
      result: topics.flatMap(({ name, partitions }) =>
        partitions.filter(({ committedOffset }) => committedOffset >= 0)
          .map(({ index, committedOffset }) => ({ topic: name, partition: index, offset: committedOffset }))
      )
    }))
  })

/** Returns for each group in how many partitions a message waits in its consumer for a retry. */
export const retriesInPlace = async (survey: Survey, groups: readonly ListedGroup[]): Promise<Map<string, number>> =>
  await fromCoordinators(survey, 'the committed offsets', groups, async (names, coordinator) => {
    const request = { groups: names.map(groupId => ({ groupId, topics: null })) }
    return (await survey.context.request(offsetFetch, 8, request, coordinator)).groups.map(({ topics, ...entry }) => ({
      ...entry,
      result: topics.flatMap(({ partitions }) => partitions)
        .filter(({ metadata }) => hasRetryingMark(metadata)).length
    }))
  })

export const memberCounts = async (survey: Survey, groups: readonly ListedGroup[]): Promise<Map<string, number>> =>
  await fromCoordinators(survey, 'the members', groups, async (names, coordinator) => {
    const { groups } = await survey.context.request(describeGroups, 5, { groups: names }, coordinator)
    return groups.map(({ groupId, errorCode, members }) => ({ groupId, errorCode, result: members.length }))
  })
