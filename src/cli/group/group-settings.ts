/** Implements `group settings` and `group alter`. */
import { alterGroupSettings, groupSettings } from '../../client/admin/group-settings.ts'
import { groupSettingDefinitions } from '../../protocol/domain/group-settings.ts'
import type { Session } from '../client-session.ts'
import { checkGroupChanges, groupChangeWarnings } from '../../client/admin/settings-without-effect.ts'
import { byName, changesAsText, changesOf, suggesting } from '../setting-flags.ts'
import { printJson, printLine, printNote, printResult, printWarning } from '../terminal/output.ts'
import { Table } from '../terminal/table.ts'
import { type GroupFlags, oneGroup } from './group-commands.ts'

export async function showSettings ({ cluster }: Session, flags: GroupFlags): Promise<void> {
  const group = oneGroup(flags)
  const settings = await groupSettings(cluster, group)
  if (flags.json === true) return printJson({ group, settings })
  if (settings.length === 0) return printLine('this cluster has no settings for groups')
  const table = new Table(['setting', 'value', 'source'])
  for (const { name, value, isDefault } of settings) table.push([name, value, isDefault ? 'default' : 'group'])
  console.log(table.toString())
}

export async function alterGroup ({ cluster }: Session, flags: GroupFlags): Promise<void> {
  const group = oneGroup(flags)
  const changes = changesOf(flags)
  const values = byName(changes)
  const exists = await checkGroupChanges(cluster, group, values)
  await suggesting(changes, [...groupSettingDefinitions.keys()], () => alterGroupSettings(cluster, group, values))
  printResult(flags, `changed group ${group}: ${changesAsText(changes)}`, { group, changes })
  groupChangeWarnings(values).forEach(printWarning)
  if (exists === false) printNote(`note: there is no group ${group} yet; it begins with these settings`)
}
