/** End offsets and lag as Kafka's tools calculate them, from ListOffsets and a group's committed offsets. */
import assert from 'node:assert/strict'
import type { Rig } from './rig.ts'

/** Returns the end offset of every partition, by `TOPIC/PARTITION`. */
export async function endOffsets (rig: Rig, topics: readonly string[]): Promise<Map<string, number>> {
  return await rig.eventually(async () => {
    const ends = new Map<string, number>()
    for (const { name, errorCode, partitions } of (await rig.cluster.check(topics)).topics) {
      assert.equal(errorCode, 0, `the topic ${name} is not available`)
      for (const { index } of partitions) ends.set(`${name}/${index}`, await rig.cluster.endOf(name!, index))
    }
    return ends
  })
}

/** Waits until the group has committed exactly the end offset of every partition of the topics. */
export async function hasNoLag (rig: Rig, group: string, topics: readonly string[]): Promise<void> {
  await rig.eventually(async () => {
    const offsets = (await rig.client.admin().getGroupInfo(group))?.offsets ?? []
    const committed = new Map(offsets.map(({ topic, partition, offset }) => [`${topic}/${partition}`, offset]))
    assert.deepEqual(committed, await endOffsets(rig, topics))
  })
}
