/** Offsets of consumer groups, committed and fetched at their coordinators, whoever those are at the moment. */
import { findCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { type ClusterClient, sleep } from '../../support/cluster-client.ts'

/** Looks for the coordinator until it answers, as clients do. */
async function atCoordinator<T> (
  client: ClusterClient,
  groupId: string,
  ask: (address: string) => Promise<T | undefined>
): Promise<T> {
  for (let tries = 0; tries < 2000; tries++) {
    const { host, port } = await client.ask(
      findCoordinator,
      4,
      { keyType: 0, coordinatorKeys: [groupId] },
      ({ coordinators }) => coordinators[0]!.errorCode === 0 ? coordinators[0] : undefined
    )
    const response = await ask(`${host}:${port}`).catch(() => undefined)
    if (response !== undefined) return response
    await sleep(20)
  }
  throw new Error(`nobody coordinates ${groupId}`)
}

/** By partition; -1: nothing is committed. */
export async function committedOffsets (
  client: ClusterClient,
  groupId: string,
  topic: string,
  partitions: readonly number[]
): Promise<Map<number, number>> {
  return await atCoordinator(client, groupId, async address => {
    const { groups: [group] } = await client.call(address, offsetFetch, 8, {
      groups: [{ groupId, topics: [{ name: topic, partitionIndexes: partitions }] }]
    })
    return group!.errorCode === 0
      ? new Map(group!.topics[0]!.partitions.map(({ index, committedOffset }) => [index, committedOffset]))
      : undefined
  })
}

/** For a group without members. Resolves when the commit is acknowledged; until then it is sent again. */
export async function commitOffset (
  client: ClusterClient,
  groupId: string,
  topic: string,
  partition: number,
  committedOffset: number
): Promise<void> {
  await atCoordinator(client, groupId, async address => {
    const { topics } = await client.call(address, offsetCommit, 8, {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: topic, partitions: [{ index: partition, committedOffset }] }]
    })
    return topics[0]!.partitions[0]!.errorCode === 0 ? true : undefined
  })
}
