/** Finds the keys that hold up a share group's messages, and reads them with the caller's rights. */
import { holdupsAt, joinHoldups, leadersOf, readKey } from '../../../client/admin/blocked-keys.ts'
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import { Contents } from '../contents.ts'
import type { GroupDetails } from '../schemas/groups.ts'
import type { Survey } from './survey.ts'

/** Reading a key fetches a whole batch, so only the worst keys are listed. */
const keysMax = 20
const excerpt = { as: 'text', truncate: 300 } as const

export async function holdupsOf (
  survey: Survey,
  group: string,
  topics: readonly TopicInfo[]
): Promise<Pick<GroupDetails, 'blockedKeys' | 'omittedKeys' | 'parked' | 'waits'>> {
  const { cluster } = survey.context
  const lists = topics.flatMap(topic =>
    leadersOf(topic).filter(leader => leader >= 0).map(async leader =>
      await survey.attempt('the blocked keys', () => holdupsAt(cluster, group, topic, leader), leader) ?? []
    )
  )
  const { keys, omitted, parked, waits } = joinHoldups((await Promise.all(lists)).flat())
  const blockedKeys = await Promise.all(
    keys.slice(0, keysMax).map(async blocked => {
      const topic = topics.find(({ name }) => name === blocked.topic)!
      const { leader } = topic.partitions[blocked.partition]!
      const key = await survey.attempt('the keys of messages', () => readKey(cluster, topic, blocked), leader)
      const contents = new Contents(survey.context, topic.name, excerpt)
      return { ...blocked, key: key && (await contents.show({ key, value: null, headers: [] })).key }
    })
  )
  return { blockedKeys, omittedKeys: omitted + keys.length - blockedKeys.length, parked, waits }
}
