/** Implements the `ordered` commands, which show and reset the mapping of ordered message groups to partitions. */
import { TopicRouter } from '../../client/cluster/topic-router.ts'
import { type OrderedTopic, orderedTopic, placedGroups } from '../../client/ordered/slot-list.ts'
import { releaseSlots, type ReleaseSlotsOptions } from '../../client/ordered/slot-release.ts'
import type { ClientRun } from '../client-command.ts'
import { type ClientFlags, requireTopic, type Session } from '../client-session.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { plural, tableText } from '../terminal/table.ts'

export async function listOrdered ({ cluster, config }: Session, { json }: ClientFlags): Promise<void> {
  const topics = config.topic === ''
    ? await cluster.userTopics()
    : await cluster.topics([config.topic])
  const found: OrderedTopic[] = []
  for (const topic of topics.toSorted((a, b) => a.name < b.name ? -1 : 1)) {
    const ordered = await orderedTopic(cluster, topic)
    if (ordered.slots.some(count => count > 0)) found.push(ordered)
  }
  if (json === true) printJson(found)
  else if (found.length === 0) {
    printLine(config.topic === '' ? 'no topic has ordered messages' : `${config.topic} has no ordered messages`)
  } else console.log(asText(found))
}

function asText (topics: readonly OrderedTopic[]): string {
  return tableText(topics, {
    topic: ({ topic }) => topic,
    partitions: ({ slots }) => slots.length,
    'slots in use': ({ slots }) => slots.reduce((sum, count) => sum + count, 0),
    'fewest in a partition': ({ slots }) => Math.min(...slots),
    most: ({ slots }) => Math.max(...slots)
  })
}

export const describeGroups: ClientRun<ClientFlags> = async ({ cluster, config }, { json }, messageGroups) => {
  const groups = await placedGroups(cluster, requireTopic(config), messageGroups)
  if (json === true) return printJson(groups)
  for (const { messageGroup, slot, partition } of groups) {
    printLine(`${messageGroup}: ${partition === null ? 'no message so far' : `partition ${partition}`} (slot ${slot})`)
  }
}

export async function releaseOrdered (
  { cluster, config }: Session,
  flags: ClientFlags & ReleaseSlotsOptions
): Promise<void> {
  const topic = requireTopic(config)
  const { freed, kept } = await releaseSlots(new TopicRouter(cluster), topic, flags)
  if (flags.json === true) return printJson({ topic, freed, kept })
  printLine(`freed ${plural(freed, 'slot')} of ${topic}${kept === 0 ? '' : `; ${kept} in use kept their partitions`}`)
}
