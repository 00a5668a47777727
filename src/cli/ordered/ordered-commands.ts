/** Implements `ordered list` and `describe`, which show the partitions of message groups. */
import { printable } from '../../base/text/printable.ts'
import { type OrderedTopic, orderedTopic, placedGroups } from '../../client/ordered/slot-list.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'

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
  const table = new Table(['topic', 'partitions', 'slots in use', 'fewest in a partition', 'most'])
  for (const { topic, slots } of topics) {
    table.push([
      topic,
      slots.length,
      slots.reduce((sum, count) => sum + count, 0),
      Math.min(...slots),
      Math.max(...slots)
    ])
  }
  return table.toString()
}

export async function describeGroups (
  { cluster, config }: Session,
  { json }: ClientFlags,
  messageGroups: readonly string[]
): Promise<void> {
  if (config.topic === '') throw new CliError('no topic named; use --topic NAME', exitCode.usage)
  const groups = await placedGroups(cluster, config.topic, messageGroups)
  if (json === true) return printJson(groups)
  for (const { messageGroup, slot, partition } of groups) {
    printLine(
      printable(
        partition === null
          ? `${messageGroup}: no message so far (slot ${slot})`
          : `${messageGroup}: partition ${partition} (slot ${slot})`
      )
    )
  }
}
