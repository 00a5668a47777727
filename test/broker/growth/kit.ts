/** Helpers for loads that would otherwise need thousands of real clients. */
import { forEach } from '../../../src/base/overlap.ts'
import { findCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'

export const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

/** Commits offset 0 of all partitions for each of the groups `group-0`, `group-1` and so on, on a single broker. */
export async function commitAll (
  client: RawClient,
  { topic, partitions, groups }: { topic: string, partitions: number, groups: number }
): Promise<void> {
  const offsets = range(partitions).map(index => ({ index, committedOffset: 0, committedMetadata: null }))
  const topics = [{ name: topic, partitions: offsets }]
  await client.call(findCoordinator, 2, { key: 'group-0' })
  await forEach(range(groups), 50, async group => {
    await until(async () => {
      const response = await client.call(offsetCommit, 8, { groupId: `group-${group}`, memberId: '', topics })
      return response.topics[0]!.partitions.every(({ errorCode }) => errorCode === 0)
    })
  })
}
