/** Implements `cluster defaults`, which shows and changes the cluster-wide defaults of topics. */
import { alterTopicDefaults, topicDefaults } from '../../client/admin/topic-defaults.ts'
import { ignoreDenial } from '../../client/errors/broker-error.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { topicChangeWarnings } from '../../client/admin/settings-without-effect.ts'
import { byName, changesAsText, changesOf } from '../setting-flags.ts'
import { printJson, printResult, printWarning } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'
import { warnOfExposedKeys } from '../topic/exposed-keys.ts'

export async function defaults ({ cluster }: Session, flags: ClientFlags): Promise<void> {
  if (flags.set !== undefined) {
    // The units are converted later, when a broker's name for a setting has been resolved.
    const changes = changesOf(flags, (_, value) => value)
    const before = changes.some(({ name }) => name.endsWith('cleanup.policy')) ? await policyOf(cluster) : undefined
    await alterTopicDefaults(cluster, changes)
    topicChangeWarnings(byName(changes)).forEach(printWarning)
    if (before !== undefined) warnOfExposedKeys('all topics without their own policy', before, await policyOf(cluster))
    const text = `changed the defaults of topics: ${changesAsText(changes)}; a topic with its own value keeps it`
    return printResult(flags, text, { changes })
  }
  const all = await topicDefaults(cluster)
  if (flags.json === true) return printJson(all)
  const table = new Table(['setting', 'value', 'source'])
  for (const { name, value, source } of all) table.push([name, value, source])
  console.log(table.toString())
}

async function policyOf (cluster: Session['cluster']): Promise<string | undefined> {
  return (await topicDefaults(cluster).catch(ignoreDenial))?.find(({ name }) => name === 'cleanup.policy')?.value
}
