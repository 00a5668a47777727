// own process: it changes the working folder and the home
/** Every setting that names a path or an address, with the values that scripts produce. Nothing is started. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { chooseTarget } from '../../../src/cli/profiles/target.ts'
import { clientSettings, loadClient } from '../../../src/config/client-config.ts'
import * as broker from '../../../src/config/config.ts'
import { checkValues, ConfigError, type Setting } from '../../../src/config/setting.ts'
import { useVariables } from '../environment.ts'
import { listed } from './command-tree.ts'
import { type MistakeName, mistakeNames, mistakes } from './mistakes.ts'

const [home, cwd] = [t.testdir(), process.cwd()]
useVariables(t, { HOME: home, XDG_CONFIG_HOME: home })
process.chdir(home)
t.teardown(() => process.chdir(cwd))

interface Loaded {
  readonly config: Readonly<Record<string, unknown>>
  readonly warnings: readonly string[]
}

const fileOf = ({ key }: Setting, value: string) => ({ name: 'file', text: JSON.stringify({ [key]: value }) })
const flags = { securityMode: 'off' }
const brokerSources = (name: broker.SettingName): Array<(value: string) => Loaded> => [
  value => broker.loadConfig({ flags: { ...flags, [name]: value } }),
  value => broker.loadConfig({ flags, environment: { [broker.settingVariable(name)]: value } }),
  value => broker.loadConfig({ flags, file: fileOf(broker.settings[name], value) })
]
const clientSources = (name: string, setting: Setting): Array<(value: string) => Loaded> => [
  value => loadClient({ [name]: value }, undefined, {}),
  value => loadClient({}, fileOf(setting, value), {}),
  ...name === 'brokerAddrs' ? [(value: string) => loadClient({}, undefined, { RINGMQ_BROKER: value })] : []
]
const all = [
  ...broker.settingNames.map(name => ({
    name,
    setting: broker.settings[name] as Setting,
    sources: brokerSources(name)
  })),
  ...Object.entries<Setting>(clientSettings).map(([name, setting]) => ({
    name,
    setting,
    sources: clientSources(name, setting)
  }))
]

const parse = (setting: Setting, value: string): unknown =>
  checkValues({ setting }, new Map([['setting', { value, from: 'the test' }]]), []).setting

/** Returns the problems, or else the warnings. Some settings are refused because they need others. */
function reportOf (load: () => Loaded): string {
  try {
    return load().warnings.map(warning => `warning: ${warning}`).join('\n')
  } catch (error) {
    if (error instanceof ConfigError) return error.message
    throw error
  }
}

t.test('a setting that takes any text is a place, or is known to be none', async t => {
  const takesText = (setting: Setting) => ['$A', '$A:1', 'https://$A'].some(text => parse(setting, text) !== undefined)
  t.strictSame(
    all.filter(({ setting }) => setting.place === undefined && takesText(setting)).map(({ setting }) => setting.key),
    listed(`
      rack, restore.backup, schema_registry.user, security.principal_mapping_rules, security.oauth.issuer,
      security.oauth.audience, security.oauth.client_id, security.oauth.scopes, discovery.etcd.user, alerts.disabled,
      command.topic, command.message, command.offset`)
  )
})

/** These are other paths, which a user may mean. */
const validPaths: readonly MistakeName[] = ['two with a space', 'two with a comma', 'trailing slash']

for (const { name, setting, sources } of all.filter(({ name, setting }) => setting.place && name !== 'listeners')) {
  t.test(setting.key, async t => {
    const good = ['place', 'mq.invalid:9093', 'https://mq.invalid'].find(text => parse(setting, text) !== undefined)!
    const items = (value: string): string => [...new Set(String(parse(setting, value)).split(','))].join()
    const meant = (value: string): string =>
      setting.place === 'store' ? items(value).trim() : items(value).replace(/\/$/, '')
    const isIntended = (mistake: MistakeName, value: string): boolean =>
      meant(value) === meant(good) || (setting.place !== 'address' && validPaths.includes(mistake)) ||
      // Empty is the way to turn such a setting off.
      (setting.fallback === '' && meant(value) === '')
    for (const load of sources) {
      const usual = reportOf(() => load(good))
      t.strictSame(
        mistakeNames.filter(mistake => {
          const value = mistakes[mistake](good)
          const report = reportOf(() => load(value))
          const isNamed = report !== usual && [setting.key, 'RINGMQ_', '--'].some(word => report.includes(word))
          const mayWarn = value.trim() === '' && name === 'brokerAddrs'
          return !isIntended(mistake, value) && !(isNamed && (mayWarn || !report.startsWith('warning')))
        }),
        []
      )
    }
    if (setting.place !== 'address') t.equal(parse(setting, '~/place'), join(home, 'place'))
  })
}

t.test("a listener's advertised address is checked too", async t => {
  const listeners = '[{name: outside, bind: "127.0.0.1:0", advertised: "$(HOST):9093"}]'
  t.match(reportOf(() => broker.loadConfig({ flags: { listeners } })), /^--listeners: .* contains a variable/)
})

t.test('what may be in use only causes a warning', async t => {
  mkdirSync('"data"')
  t.match(broker.loadConfig({ flags: { dataDir: '"data"' } }).warnings, [/^--data-dir: .* includes its quotes$/])
  t.match(broker.loadConfig({ flags: { logDir: '"data"/logs' } }).warnings, [/includes its quotes$/])
  t.match(broker.loadConfig({ flags: { archiveStore: 's3://bucket/$ENV' } }).warnings, [/contains a variable/])
  t.match(loadClient({ brokerAddrs: 'mq.invalid,undefined' }, undefined, {}).warnings, [/was not set/])
  t.equal(broker.brokerConfig({ dataDir: 'undefined' }).dataDir, 'undefined', 'the option of an embedded broker')
  t.match(broker.optionWarnings({ dataDir: 'undefined' }), [/^dataDir: .* was not set/])
})

t.test('a mistaken profile never leads to the default broker', async t => {
  const named = { list: ['default.invalid'], from: 'default' } as const
  for (const mistake of mistakeNames.filter(name => name !== 'empty')) {
    t.throws(() => chooseTarget({ profile: mistakes[mistake]('prod') }, named), /profile/, mistake)
  }
})
