/** Implements `cluster defaults`, which shows and changes the cluster-wide defaults of topics. */
import { alterTopicDefaults, topicDefaults } from '../../client/admin/topic-defaults.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { changesAsText, changesOf } from '../setting-flags.ts'
import { printJson, printNote, printResult } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'

export async function defaults ({ cluster }: Session, flags: ClientFlags): Promise<void> {
  if (flags.set !== undefined) {
    // The units are converted later, when a broker's name for a setting has been resolved.
    const changes = changesOf(flags, (_, value) => value)
    await alterTopicDefaults(cluster, changes, warning => printNote(`ringmq: ${warning}`))
    return printResult(flags, `changed the defaults of topics: ${changesAsText(changes)}`, { changes })
  }
  const all = await topicDefaults(cluster)
  if (flags.json === true) return printJson(all)
  const table = new Table(['setting', 'value', 'source'])
  for (const { name, value, source } of all) table.push([name, value, source])
  console.log(table.toString())
}
