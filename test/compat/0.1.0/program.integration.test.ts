/** A program written against 0.1.0: its settings, options, commands, HTTP routes and metrics go on working. `names.json` lists the names of that release. */
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { brokerConfig, loadConfig, type SettingName } from '../../../src/config/config.ts'
import { type Broker, type BrokerOptions, ConfigError, startBroker } from '../../../src/index.ts'
import { ringmq, startRingmq } from '../../cli/kit.ts'

interface Names {
  readonly settings: Readonly<Record<SettingName, { readonly key: string, readonly flag: string, readonly variable: string, readonly fallback: unknown, readonly value: unknown }>>
  readonly metrics: readonly string[]
}

const names = JSON.parse(readFileSync(join(import.meta.dirname, 'names.json'), 'utf8')) as Names
const settings = Object.entries(names.settings) as Array<[SettingName, Names['settings'][SettingName]]>
const values = Object.fromEntries(settings.map(([name, { value }]) => [name, value]))

t.test('each setting keeps its name, its default and its meaning in a file, in variables and as an option', async t => {
  const text = JSON.stringify(Object.fromEntries(settings.map(([, { key, fallback }]) => [key, fallback])))
  t.match(brokerConfig(), values, 'defaults')
  t.match(loadConfig({ file: { name: 'broker.json', text } }).config, values)
  t.match(loadConfig({ environment: Object.fromEntries(settings.map(([, { variable, fallback }]) => [variable, String(fallback)])) }).config, values)
  t.match(brokerConfig(values), values)
})

t.test('a program with a broker inside', async t => {
  const options: BrokerOptions = { dataDir: 'memory', port: 0, loggingLevel: 'fatal', logSegmentBytes: '1MiB', logRetentionMs: 60_000, connectionIdleTimeoutMs: '5m', autoCreateTopics: false }
  const broker: Broker = await startBroker(options)
  t.match(broker, { host: '127.0.0.1', port: Number, address: `127.0.0.1:${broker.port}`, clusterId: /^[\da-f]{32}$/, threads: 1 })
  const socket = connect(broker.port, broker.host)
  await once(socket, 'connect')
  socket.destroy()
  await broker.close()
  await broker.close()
  const error = await startBroker({ dataDir: 'memory', bindPort: 99999 }).catch((error: unknown) => error)
  t.ok(error instanceof ConfigError)
  t.match(error, { name: 'ConfigError', problems: [/^bind_port: 99999 \(from option bindPort\) is not allowed; allowed: /] })
})

t.test('a script with the command line', async t => {
  const folder = t.testdir()
  const file = join(folder, 'broker.yaml')
  writeFileSync(file, 'bind_port: 1\nlog: {flush: os}\nlogging: {level: error}\nnum_partitions: 2\n')
  // Every flag is known; those of a file and of variables give way to them.
  const given = { '--bind-port': '0', '--data-dir': join(folder, 'data'), '--threads': '1', '--log-flush': 'always', '--logging-level': 'error' }
  const flags = Object.entries({ ...Object.fromEntries(settings.map(([, { flag, fallback }]) => [flag, String(fallback)])), ...given }).map(([flag, value]) => `${flag}=${value}`)
  const broker = startRingmq(['broker', '--config', file, ...flags], { env: { RINGMQ_BIND_PORT: '2' } })
  t.teardown(() => broker.child.kill('SIGKILL'))
  const address = /^RingMQ \S+ is ready on (\S+)$/m.exec(await broker.until(/ready on \S+\n/))![1]!

  const run = async (args: string, input = ''): Promise<string> => {
    const { code, stdout, stderr } = await ringmq([...args.split(' '), '--broker', address], { input, cwd: folder })
    t.equal(code, 0, `${args}: ${stderr}`)
    return stdout.toString()
  }
  t.match(await run('create-topic --topic demo --partitions 3 --replicas 1'), /^created topic demo: 3 partitions, 1 replica\n$/)
  t.match(await run('produce --topic demo --partition 1 --key k --compression zstd --acks all --timeout 20s', 'one\ntwo\n'), /^produced 2 messages \(6 B\) to demo in [\d.]+ s: .*; last offset by partition: 1:1\n$/)
  t.match(await run('produce --topic demo --partition 1 --message three --count 1'), /^produced 1 message/)
  t.equal(await run('consume --topic demo --partition 1 --offset 1 --count 2'), 'two\nthree\n')
  t.match(JSON.parse(await run('consume --topic demo --count 1 --json')), { topic: 'demo', partition: 1, offset: 0, timestamp: Number, key: 'k', value: 'one' })
  t.match(await run('list-topics'), /demo +│ 3 +│ 1 /)
  t.match(await run('describe-topic --topic demo'), /^topic demo {2}id \S+ {2}3 partitions\n/)
  t.match(await run('cluster status'), /^cluster [\da-f]{32} {2}1 broker /)
  await run('delete-topic --topic demo')

  const get = async (path: string): Promise<Response> => await fetch(`http://${address}${path}`)
  t.match(await (await get('/health')).json(), { status: 'ok', node: 'broker-1', quarantinedPartitions: 0, refusingPartitions: 0 })
  t.match(await (await get('/cluster/status')).json(), {
    ...{ clusterId: /^[\da-f]{32}$/, nodeId: 1, controller: 1, featureLevel: Number, partitions: 0, leaderless: 0, underReplicated: 0, reassigning: 0, topics: [] },
    brokers: [{ nodeId: 1, name: 'broker-1', host: '127.0.0.1', port: Number, raftHost: '', raftPort: 0, rack: null, state: 'live', replicas: 0, leaders: 0, behind: 0 }]
  })
  const page = await (await get('/metrics')).text()
  for (const metric of names.metrics) t.ok(page.includes(`# TYPE ${metric}\n`), metric)
  t.equal((await get('/')).status, 404)
  t.equal(await broker.end('SIGTERM'), 0)
})
