/**
 * Writes the tables of settings into docs/reference/configuration.md, between their marks, from the settings
 * themselves.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { settingFlag, type SettingName, settingNames, settings, settingVariable } from '../src/config/config.ts'
import { kafkaNames } from '../src/config/kafka-names.ts'
import { type Setting, withoutEffect } from '../src/config/setting.ts'
import { settingGroups } from '../src/config/setting-groups.ts'
import { allowedValues } from '../src/config/setting-value.ts'
import { topicSettings } from '../src/config/topic-config.ts'
import { groupSettingDefault, groupSettingDefinitions } from '../src/domain/group-settings.ts'
import { type Tables, withTables } from './marked-tables.ts'

const page = 'docs/reference/configuration.md'

const settingsTable = (): string =>
  settingGroups().map(([heading, names]) => `### ${heading}\n\n${tableOf(names)}`).join('\n\n')

function tableOf (names: readonly SettingName[]): string {
  const rows = names.map(name => {
    const { key, fallback, allowed, meaning, unused, shownDefault }: Setting = settings[name]
    const note = unused === undefined ? '' : ` *Accepted, but ${withoutEffect(unused)}.*`
    const shown = shownDefault ?? (fallback === '' ? '(empty)' : `\`${fallback}\``)
    return `| \`${key}\` | ${shown} | ${meaning}.${note} | ${allowed} | \`${settingFlag(name)}\` \`${
      settingVariable(name)
    }\` |`
  })
  return ['| key | default | meaning | allowed | flag, variable |', '|---|---|---|---|---|', ...rows].join('\n')
}

export function topicSettingsTable (): string {
  const rows = topicSettings.map(setting => {
    const { name, fallback, doc, idle } = setting
    const value = typeof fallback !== 'string'
      ? `as \`${settings[fallback.setting].key}\``
      : fallback === ''
      ? '(empty)'
      : `\`${fallback}\``
    return `| \`${name}\` | ${value} | ${doc}${idle === true ? ' *Accepted, but has no effect.*' : ''} | ${
      allowedValues(setting)
    } |`
  })
  return ['| setting | default | meaning | allowed |', '|---|---|---|---|', ...rows].join('\n')
}

function groupSettingsTable (): string {
  const rows = Array.from(groupSettingDefinitions, ([name, { fallback, doc, expected }]) => {
    const ordered = groupSettingDefault({ 'ringmq.share.order': 'key' }, name)
    const value = `\`${fallback}\`${ordered === fallback ? '' : `; \`${ordered}\` if ordered`}`
    return `| \`${name}\` | ${value} | ${doc} | ${expected} |`
  })
  return ['| setting | default | meaning | allowed |', '|---|---|---|---|', ...rows].join('\n')
}

function kafkaSettingsTable (): string {
  const rows = kafkaNames().map(([name, key, note = '']) =>
    `| \`${name}\` | ${key === null ? 'none' : `\`${key}\``} | ${note} |`
  )
  return ['| Kafka | RingMQ | note |', '|---|---|---|', ...rows].join('\n')
}

const tables: Tables = {
  'Kafka settings': kafkaSettingsTable,
  settings: settingsTable,
  'topic settings': topicSettingsTable,
  'group settings': groupSettingsTable
}

/** Returns the page's text with the present tables in it. */
export const pageWithTable = (text: string): string => withTables(page, 'npm run docs configuration', tables, text)

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  writeFileSync(page, pageWithTable(readFileSync(page, 'utf8')))
  console.log(`${page} holds ${settingNames.length} settings of brokers and ${topicSettings.length} of topics`)
}
