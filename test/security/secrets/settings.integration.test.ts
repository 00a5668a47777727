/** A password in any setting appears in no error, warning or dump. The places come from the settings' definitions. */
import { join } from 'node:path'
import t from 'tap'
import { changedSettings } from '../../../src/broker/log-lines/start.ts'
import { readKafkaProperties } from '../../../src/cli/profiles/kafka-properties.ts'
import { profileSettings, readProfileFile } from '../../../src/cli/profiles/profile-file.ts'
import { optionNames } from '../../../src/client/cluster/cluster-options.ts'
import { clientSettings, loadClient } from '../../../src/config/client-config.ts'
import {
  brokerConfig,
  type ConfigSources,
  loadConfig,
  optionWarnings,
  settingNames,
  settings,
  settingVariable
} from '../../../src/config/config.ts'
import { listenerFields, listenersOf } from '../../../src/config/listeners.ts'
import { shownSettings } from '../../../src/config/shown-settings.ts'
import { RingMQ } from '../../../src/index.ts'
import { jaasWith, passwords, Search, valuesAt } from './planted.ts'

// Nothing here connects.
const values = valuesAt('127.0.0.1:1')
const defaults = brokerConfig()
const fileOf = (text: string) => ({ name: 'file.yaml', text })

function dumpsOf (sources: ConfigSources): string {
  const { config, given, warnings } = loadConfig({ ...sources, flags: { securityMode: 'off', ...sources.flags } })
  listenersOf(config)
  return JSON.stringify([warnings, changedSettings(config, defaults), shownSettings(config, given, defaults)])
}

t.test("every setting of a broker, from each source and in each of a listener's fields", async t => {
  const search = new Search()
  for (const [index, name] of settingNames.entries()) {
    const { key, fallback, unit } = settings[name]
    const sources = [
      (value: string) => dumpsOf({ flags: { [name]: value } }),
      (value: string) => dumpsOf({ environment: { [settingVariable(name)]: value } }),
      (value: string) => dumpsOf({ file: fileOf(`${key}: ${JSON.stringify(value)}`) }),
      (value: string) => [optionWarnings({ [name]: value }), changedSettings(brokerConfig({ [name]: value }), defaults)]
    ]
    // The sources share their validation, so they take turns. A number or a switch needs only a few of the forms.
    const isText = typeof fallback === 'string' && unit === undefined
    for (const [turn, value] of values.slice(0, isText ? undefined : sources.length).entries()) {
      await search.after(key, () => sources[(index + turn) % sources.length]!(value))
    }
    for (const value of [{ password: passwords[0] }, [{ url: values[3] }]]) {
      await search.after(key, () => changedSettings(brokerConfig({ [name]: value }), defaults))
    }
  }
  for (const value of values) {
    await search.after('restore', () => dumpsOf({ flags: { restoreFrom: value, restoreBackup: 'a' } }))
    await search.after('restore', () => dumpsOf({ flags: { restoreFrom: 'a', restoreBackup: value } }))
    await search.after(
      'twice',
      () => dumpsOf({ file: fileOf(JSON.stringify({ restore: { from: value }, 'restore.from': 'a' })) })
    )
    for (const field of [...Object.keys(listenerFields), 'password']) {
      const listeners = [{ name: 'a', bind: '127.0.0.1:1', [field]: value }]
      await search.after(`listeners.${field}`, () => dumpsOf({ flags: { listeners } }))
    }
    for (const field of ['name', 'format', 'url', 'secret', 'other']) {
      const alertsWebhooks = [{ name: 'a', url: 'https://127.0.0.1:1', [field]: value }]
      await search.after(`alerts.webhooks.${field}`, () => dumpsOf({ flags: { alertsWebhooks } }))
    }
  }
  search.end(t, 2000)
})

t.test("every key of a client's file and of a profile, and every option of the SDK", async t => {
  const search = new Search()
  const path = join(t.testdir(), 'profile.yaml')
  for (const value of values) {
    for (const [name, { key }] of Object.entries(clientSettings)) {
      await search.after(key, () => loadClient({ [name]: value }, undefined, {}).warnings)
      await search.after(key, () => loadClient({}, fileOf(JSON.stringify({ [key]: value })), {}).warnings)
    }
    await search.after('RINGMQ_BROKER', () => loadClient({}, undefined, { RINGMQ_BROKER: value }))
    for (const key of [...Object.values(profileSettings).map(({ key }) => key), 'sasl.password']) {
      await search.after(key, () => readProfileFile(path, JSON.stringify({ broker_addrs: 'a', [key]: value })).brokers)
    }
    const options = [
      ...[...optionNames, 'other'].flatMap(name => [{ [name]: value }, { [name]: [value] }]),
      ...['ca', 'cert', 'key', 'pfx', 'passphrase', 'ciphers'].map(name => ({ tls: { [name]: value } })),
      ...['mechanism', 'username', 'password', 'token'].map(name => ({ sasl: { username: 'a', [name]: value } }))
    ]
    for (const option of options) {
      await search.after(`SDK ${Object.keys(option)}`, () => new RingMQ({ brokers: '127.0.0.1:1', ...option } as never))
    }
    await search.after('SDK', () => new RingMQ(value as never))
  }
  search.end(t, 2000)
})

t.test('mistakes in the syntax of YAML and JSON', async t => {
  const search = new Search()
  const signed = [...'*|>!&%@`[]{}"\'?-,'].flatMap(sign => [`${sign}Xq7Zk9`, `${sign}Xq7${sign}Zk9`, `"a"${sign}Xq7`])
  for (const password of [...passwords, ...signed, '"\\UXq7Zk9ab"', '!!Xq7', '!<Xq7', 'Xq7: Zk9', 'Xq7 #Zk9']) {
    const url = `https://user:${password}@127.0.0.1:1`
    for (const text of [
      `alerts:\n  webhooks:\n    - name: a\n      url: https://127.0.0.1:1\n      secret: ${password}\n`,
      `alerts: { webhooks: [{ name: a, url: ${url}, secret: ${password} }] }`,
      `{ "alerts": { "webhooks": [{ "name": "a", "secret": "${password}" "url": "${url}" }] } }`,
      `schema_registry:\n  url: ${url}\n  password: ${password}\n`,
      `schema_registry: { url: ${url} }`,
      `schema_registry: { password:${password.replace(': ', '')} }`,
      `discovery:\n  endpoints: [${url}]\n`,
      `threads: 1\n${jaasWith(password)}\n`
    ]) {
      await search.after(text, () => dumpsOf({ file: fileOf(text) }))
    }
    await search.after('flag', () => dumpsOf({ flags: { alertsWebhooks: `[{ name: a, secret: ${password} }]` } }))
  }
  search.end(t, 600)
})

t.test("Kafka's client.properties", async t => {
  const search = new Search()
  const notes = t.capture(console, 'error')
  const keys = [
    ...['bootstrap.servers', 'security.protocol', 'sasl.mechanism', 'sasl.jaas.config', 'sasl.password'],
    ...['ssl.key.password', 'ssl.keystore.password', 'ssl.keystore.type', 'ssl.keystore.key', 'ssl.truststore.type'],
    ...['sasl.oauthbearer.token.endpoint.url', 'schema.registry.url']
  ]
  const malformed = passwords.flatMap(
    password => [jaasWith(password).slice(0, -2), jaasWith(password).replaceAll('"', '')]
  )
  for (const mechanism of ['PLAIN', 'OAUTHBEARER']) {
    const start = `bootstrap.servers=127.0.0.1:1\nsecurity.protocol=SASL_SSL\nsasl.mechanism=${mechanism}\n`
    for (const value of [...values, ...malformed, 'file://user:Xq7Zk9@127.0.0.1/token']) {
      for (const key of keys) {
        await search.after(key, () => readKafkaProperties('client.properties', `${start}${key}=${value}`).brokers)
        search.add(key, notes().map(({ args }) => args))
      }
    }
  }
  search.end(t, 1000)
})

t.test('values without a secret are shown as they are', async t => {
  const given = {
    restoreFrom: 's3://bucket/a@b?credentials=auto&addressing=path',
    restoreBackup: 'a',
    dataDir: '/srv/a@b:c#1',
    securitySuperUsers: ['User:anna@example.com'],
    securityMappingRules: 'RULE:^CN=(.*?)@example.com$/$1/L',
    schemaRegistryUrl: 'https://[::1]:8081/registry',
    etcdUser: 'anna@example.com'
  }
  t.same(Object.values(changedSettings({ ...defaults, ...given })).sort(), Object.values(given).sort())
})
