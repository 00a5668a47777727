/** The requests for the offsets of a share group, which cannot use those of other groups. */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { alterShareGroupOffsets } from '../../protocol/apis/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets } from '../../protocol/apis/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from '../../protocol/apis/describe-share-group-offsets.ts'
import type { AnyApi, ResponseToRead } from '../../protocol/api.ts'
import { byTopic } from '../cluster/by-topic.ts'
import type { Connection } from '../cluster/connection.ts'
import { newestVersion } from '../cluster/api-version.ts'
import { topicsOf } from '../cluster/topic-ids.ts'
import { BrokerError, check, checkTopic } from '../errors/broker-error.ts'
import type { NextOffset } from '../consumer/consumed-message.ts'

interface ShareOffset extends NextOffset {
  readonly unfinished: number | null
}

type Described = ResponseToRead<typeof describeShareGroupOffsets>['groups'][number]

export const shareOffsetsIn = ({ topics }: Described): ShareOffset[] =>
  topics.flatMap(({ name, partitions }) =>
    partitions.filter(({ startOffset }) => startOffset >= 0).map(({ index, startOffset, lag }) => (
      { topic: name, partition: index, offset: startOffset, unfinished: lag < 0 ? null : lag }
    ))
  )

export async function readShareOffsets (coordinator: Connection, groupId: string): Promise<ShareOffset[]> {
  // Kafka 4.1 has only version 0, which lacks the lag.
  const version = await versionOf(coordinator, describeShareGroupOffsets)
  const { groups } = await coordinator.request(describeShareGroupOffsets, version, {
    groups: [{ groupId, topics: null }]
  })
  for (const { errorCode, errorMessage, topics } of groups) {
    check(errorCode, errorMessage, { group: ['Describe', groupId] })
    for (const { name, partitions } of topics) {
      for (const one of partitions) if (one.startOffset < 0) checkTopic(name, one.errorCode, one.errorMessage)
    }
  }
  return groups.flatMap(shareOffsetsIn)
}

export async function setShareOffsets (
  coordinator: Connection,
  groupId: string,
  offsets: readonly NextOffset[]
): Promise<void> {
  const version = await versionOf(coordinator, alterShareGroupOffsets)
  const { errorCode, errorMessage, topics } = await coordinator.request(alterShareGroupOffsets, version, {
    groupId,
    topics: byTopic(offsets, ({ partition, offset }) => ({ index: partition, startOffset: offset }))
  })
  check(errorCode, errorMessage, { group: ['Read', groupId] })
  for (const { name, partitions } of topics) {
    for (const { errorCode, errorMessage } of partitions) checkTopic(name, errorCode, errorMessage, 'Read')
  }
}

/** Deletes the group's progress in all partitions of the topics that `offsets` name. */
export async function deleteShareOffsets (
  coordinator: Connection,
  groupId: string,
  offsets: readonly NextOffset[]
): Promise<void> {
  const { errorCode, errorMessage, topics } = await coordinator.request(deleteShareGroupOffsets, 0, {
    groupId,
    topics: topicsOf(offsets).map(name => ({ name }))
  })
  check(errorCode, errorMessage, { group: ['Delete', groupId] })
  for (const { name, errorCode, errorMessage } of topics) checkTopic(name, errorCode, errorMessage, 'Read')
}

async function versionOf (coordinator: Connection, api: AnyApi): Promise<number> {
  const version = await newestVersion(coordinator, api)
  if (version === undefined) throw new BrokerError(ErrorCode.UNSUPPORTED_VERSION, 'this broker has no share groups')
  return version
}
