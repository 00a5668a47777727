import fc from '../support/properties.ts'
import { mkdirSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import t from 'tap'
import { pageWithTable } from '../../scripts/configuration-table.ts'
import { loadClient } from '../../src/config/client-config.ts'
import { type ConfigFile, isClientFile } from '../../src/config/config-file.ts'
import {
  brokerConfig,
  ConfigError,
  loadConfig,
  optionWarnings,
  settingFlag,
  settingNames,
  settings,
  settingVariable
} from '../../src/config/config.ts'
import { systemLimits } from '../../src/runtime/actors/system-options.ts'

const file = (text: string): { text: string, name: string } => ({ text, name: 'broker.yaml' })

/** The lines of the error that `run` must throw. */
function problemsOf (run: () => unknown): readonly string[] {
  try {
    run()
  } catch (error) {
    if (error instanceof ConfigError) return error.problems
    throw error
  }
  throw new Error('no error')
}

const clientConfig = (flags: Parameters<typeof loadClient>[0], source: ConfigFile | undefined, environment = {}) =>
  loadClient(flags, source, environment).config

t.test('defaults', async t => {
  const { config, given } = loadConfig({})
  t.match(config, {
    nodeId: 'broker-1',
    bindAddr: '127.0.0.1',
    bindPort: 9092,
    dataDir: './data',
    logFlush: 'always',
    raftRttMs: 50,
    raftHeartbeatRtt: 2,
    raftElectionRtt: 10
  })
  t.equal(given.size, 0)
  t.same(brokerConfig(), config)
})

t.test("the image's defaults yield to the file, and give no consent", async t => {
  const environment = { RINGMQ_DEFAULT_BIND_ADDR: '0.0.0.0', RINGMQ_DEFAULT_DATA_DIR: '/data' }
  const inImage = (text: string) => loadConfig({ file: file(text), environment })
  t.has(inImage('data_dir: /kept\nbind_addr: 127.0.0.1').config, { dataDir: '/kept', bindAddr: '127.0.0.1' })
  t.has(inImage('security.mode: off'), { config: { dataDir: '/data', bindAddr: '0.0.0.0' }, warnings: { length: 0 } })
  t.match(problemsOf(() => inImage('')), [/^security.mode is not set/])
})

t.test('flag over environment over file over default', async t => {
  const environment = { RINGMQ_BIND_PORT: '2', RINGMQ_LOG_FLUSH: 'os', PATH: '/bin' }
  const sources = {
    file: file('bind_port: 1\nlog: {flush: interval}\nthreads: 3\n'),
    environment,
    flags: { bindPort: '3' }
  }
  const { config, given } = loadConfig(sources)
  t.equal(config.bindPort, 3)
  t.equal(config.logFlush, 'os')
  t.equal(config.threads, 3)
  t.same(
    [...given],
    [['bindPort', '--bind-port'], ['logFlush', 'environment RINGMQ_LOG_FLUSH'], ['threads', 'broker.yaml:3']]
  )
})

t.test('a configuration as the original documents it is accepted', async t => {
  const { config } = loadConfig({
    flags: { bindAddr: '127.0.0.1' },
    file: file(`
node_id: "broker-1"
bind_addr: "0.0.0.0"
bind_port: 9092
data_dir: "./data/broker-1"
raft:
  rtt_millisecond: 200
  heartbeat_rtt: 5
  election_rtt: 10
  check_quorum: true
  snapshot_entries: 10000
  compaction_overhead: 5000
  max_in_mem_log_size: 67108864  # 64MB
  controller_group_id: 1
  controller_snapshot_freq: 1000
discovery:
  type: "memory"
  endpoints: []
  timeout: "5s"
performance:
  max_batch_size: 500
  max_batch_bytes: 1048576
  batch_timeout: "10ms"
  write_cache_size: 33554432
  read_cache_size: 67108864
  connection_pool_size: 100
  connection_idle_timeout: "5m"
compression_enabled: true
compression_type: "snappy"
compression_threshold: 1024
deduplication_enabled: true
deduplication_ttl: 24
deduplication_max_size: 100000
logging:
  level: "info"
  file: "./logs/broker.log"
  max_size: 100
  max_backups: 10
  max_age: 30
  compress: true
`)
  })
  t.match(config, {
    raftRttMs: 200,
    connectionIdleTimeoutMs: 300_000,
    performanceWriteCacheBytes: 33_554_432,
    deduplicationTtlMs: 86_400_000,
    loggingMaxBytes: 1e8,
    loggingMaxAgeMs: 30 * 86_400_000
  })
})

t.test('an unknown key names the nearest known one', async t => {
  t.same(problemsOf(() => loadConfig({ file: file('raft:\n  rtt_milisecond: 3\n') })), [
    'raft.rtt_milisecond: unknown key in broker.yaml:2; did you mean raft.rtt_millisecond?'
  ])
  t.same(problemsOf(() => loadConfig({ file: file('port: 1\nqqqqqqqqqqq: 1') })), [
    'port: unknown key in broker.yaml:1; did you mean bind_port?',
    'qqqqqqqqqqq: unknown key in broker.yaml:2'
  ])
  t.same(problemsOf(() => brokerConfig({ bindPrt: 1 } as object)), ['bindPrt: unknown option; did you mean bindPort?'])
})

t.test('an unknown variable is a warning: it may belong to something else', async t => {
  const { warnings, given } = loadConfig({
    environment: { RINGMQ_BROKERS: 'x', RINGMQ_BROKER: 'h:1', RINGMQ_THREADS: '1', OTHER: 'x' }
  })
  t.same(warnings, ['RINGMQ_BROKERS: unknown environment variable; did you mean RINGMQ_BROKER?'])
  t.same([...given.keys()], ['threads'])
  for (const name of 'URL HOST PORT ID ACKS USER CLIENT_ID CA_FILE VERSION TOPIC PROFILE PASSWORD TOKEN'.split(' ')) {
    t.doesNotThrow(() => loadConfig({ environment: { [`RINGMQ_${name}`]: 'x' } }), name)
  }
})

t.test('a variable that nearly matches a setting is refused', async t => {
  const meant = {
    SECURTY: 'SECURITY',
    SECUIRTY_DIR: 'SECURITY_DIR',
    DATADIR: 'DATA_DIR',
    data_dir: 'DATA_DIR',
    RETENTION_MS: 'LOG_RETENTION_MS',
    LOG_RETENTION_HOURS: 'LOG_RETENTION_MS'
  }
  for (const [typed, name] of Object.entries(meant)) {
    t.match(problemsOf(() => loadConfig({ environment: { [`RINGMQ_${typed}`]: 'x' } })), [
      new RegExp(`^RINGMQ_${typed}: unknown .* RINGMQ_${name}\\b`)
    ])
  }
})

t.test('text in a file stays as it is written', async t => {
  const { config } = loadConfig({
    file: file('cluster_name: 1.10\nrack: 001\nnode_id: 0x10\nlogging: {file: 1e3}\nbind_port: 0x10\n')
  })
  t.match(config, { clusterName: '1.10', rack: '001', nodeId: '0x10', loggingFile: '1e3', bindPort: 16 })
  t.equal(
    loadConfig({ file: file('{"rack": 12345678901234567890, "node_id": true}') }).config.rack,
    '12345678901234567890'
  )
  t.equal(clientConfig({}, file('command: {topic: 007}')).topic, '007')
})

t.test('an advertised address is one that clients can use', async t => {
  for (const host of ['broker-1.example.net', '10.0.0.5', 'under_score', 'fe80::1%eth0', '::1', '']) {
    t.equal(loadConfig({ flags: { advertisedAddr: host } }).config.advertisedAddr, host)
  }
  t.equal(loadConfig({ flags: { advertisedAddr: '[::1]', bindAddr: '[::1]' } }).config.advertisedAddr, '::1')
  for (const host of [
    'PLAINTEXT://localhost:9092',
    'PLAINTEXT://localhost',
    'localhost:9092',
    '[::1]:9092',
    '0.0.0.0',
    '::',
    '[::]',
    'a b',
    'a,b',
    'a/b'
  ]) {
    t.match(problemsOf(() => loadConfig({ flags: { advertisedAddr: host } })), [
      /^--advertised-addr: .* without port \(advertised_port has it\) and without PLAINTEXT:/
    ], host)
  }
  t.match(problemsOf(() => loadConfig({ flags: { advertisedRaftAddr: '0.0.0.0:7000' } })), [
    /^--advertised-raft-addr: .* not 0\.0\.0\.0/
  ])
  t.equal(brokerConfig({ advertisedRaftAddr: 'h:7000' }).advertisedRaftAddr, 'h:7000')
  t.match(problemsOf(() => loadConfig({ flags: { bindAddr: '127.0.0.1:9092' } })), [/^--bind-addr: .* without port/])
})

t.test('empty variables', async t => {
  t.equal(loadConfig({ environment: { RINGMQ_LOG_DIR: '' } }).config.logDir, '')
  for (const variable of ['RINGMQ_BIND_ADDR', 'RINGMQ_DATA_DIR']) {
    t.match(problemsOf(() => loadConfig({ environment: { [variable]: '' } })), [`${variable}: "" is not allowed`])
  }
})

t.test('a retention needs a clear unit, from every source', async t => {
  t.match(problemsOf(() => loadConfig({ file: file('log.retention_ms: 7') })), [/^log.retention_ms .*write 7d/])
  for (const flags of [{ logRetentionMs: '6M' }, { logRetentionMs: '2160' }, { logRetentionBytes: '50' }]) {
    t.match(problemsOf(() => loadConfig({ flags })), [/^--log-retention-/])
  }
  t.match(problemsOf(() => optionWarnings({ logRetentionMs: 7 })), [/^logRetentionMs: 7 needs a unit/])
  const { config } = loadConfig({ flags: { logRetentionMs: '7ms' } })
  t.equal(brokerConfig(config).logRetentionMs, 7)
})

t.test('a tilde within a name is no home folder', async t => {
  t.same(loadConfig({ flags: { dataDir: 'data~' } }).warnings, [])
})

t.test('variables of a Kubernetes service or a Docker link named ringmq are no settings', async t => {
  const environment = {
    RINGMQ_SERVICE_HOST: '10.0.0.1',
    RINGMQ_SERVICE_PORT_KAFKA: '9092',
    RINGMQ_PORT: 'tcp://10.0.0.1:9092',
    RINGMQ_PORT_9092_TCP_ADDR: '10.0.0.1',
    RINGMQ_NAME: '/shop/ringmq',
    RINGMQ_ENV_RINGMQ_THREADS: '2'
  }
  t.same(loadConfig({ environment }).config, brokerConfig())
  t.same(loadConfig({ environment }).warnings, [])
  t.equal(loadConfig({ environment: { RINGMQ_PORT: '9092' } }).warnings.length, 1)
})

t.test("a Kubernetes service's address is ignored with a warning if its variable is also a setting", async t => {
  for (const variable of ['RINGMQ_JOBS_PORT', 'RINGMQ_BIND_PORT', 'RINGMQ_ADVERTISED_PORT', 'RINGMQ_THREAD_PORT']) {
    const { config, warnings } = loadConfig({ environment: { [variable]: 'tcp://10.0.0.1:11300' } })
    t.same(config, brokerConfig())
    t.match(warnings, [`${variable}: ignored, because tcp://10.0.0.1:11300 is the address of a Kubernetes service`])
  }
})

t.test('true and false stand for on and off, as Helm writes them', async t => {
  t.equal(loadConfig({ file: file('http.console: true') }).config.httpConsole, 'on')
  t.equal(loadConfig({ file: file('http.console: false') }).config.httpConsole, 'off')
  t.throws(() => loadConfig({ file: file('log.flush: true') }), /log.flush: true .* is not allowed/)
})

t.test('every wrong value is named with where it came from and what is allowed', async t => {
  const problems = problemsOf(() =>
    loadConfig({
      file: file('bind_port: 70000\nlog.segment_bytes: big\n'),
      environment: { RINGMQ_AUTO_CREATE_TOPICS: 'maybe' },
      flags: { logFlush: 'never' }
    })
  )
  t.same(problems, [
    'bind_port: 70000 (from broker.yaml:1) is not allowed; allowed: a whole number from 0 to 65535',
    'RINGMQ_AUTO_CREATE_TOPICS: "maybe" is not allowed; allowed: true or false',
    '--log-flush: "never" is not allowed; allowed: one of always, interval, os',
    'log.segment_bytes: "big" (from broker.yaml:2) is not allowed; allowed: a size from 1KiB to 2147483647B, such as 1MiB (a number without a unit means B)'
  ])
  t.match(problemsOf(() => loadConfig({ flags: { loggingMaxBytes: '0' } })), [
    /allowed: a size from 4KiB to 1TiB, such as 1MiB \(a number without a unit means MB\)$/
  ])
  t.match(problemsOf(() => loadConfig({ flags: { raftElectionRtt: 2 } })), [/more than raft.heartbeat_rtt/])
  t.match(problemsOf(() => loadConfig({ file: file('a: [') })), [/not readable as YAML/])
  t.match(problemsOf(() => loadConfig({ file: file('node_id:\u00a0a\nbind_port: 1') })), [
    /not readable as YAML.*non-breaking spaces/
  ])
  t.equal(
    loadConfig({ environment: { RINGMQ_LOG_FLUSH: 'os ', RINGMQ_AUTO_CREATE_TOPICS: ' no\r' } }).config.logFlush,
    'os'
  )
  t.match(problemsOf(() => loadConfig({ file: file('- 1') })), [/must hold keys and values/])
})

t.test('the largest request that can be allowed crosses between threads, with something to spare', async t => {
  t.equal(problemsOf(() => loadConfig({ flags: { maxRequestBytes: systemLimits.messageBytesMax } })).length, 1)
  const { maxRequestBytes } = loadConfig({ flags: { maxRequestBytes: '127MiB' } }).config
  t.ok(maxRequestBytes + (1 << 20) <= systemLimits.messageBytesMax)
})

t.test('-1 and unlimited lift a limit', async t => {
  for (const value of [-1, '-1', 'unlimited']) {
    t.equal(loadConfig({ flags: { logRetentionMs: value } }).config.logRetentionMs, -1)
  }
  t.equal(problemsOf(() => loadConfig({ flags: { logRetentionMs: -2 } })).length, 1)
})

t.test('inside a program numbers count in the unit of the name, so a checked configuration passes unchanged', async t => {
  const { config } = loadConfig({
    file: file('logging: {max_size: 5, max_age: 2}\ndeduplication_ttl: 1\nlog.retention_ms: -1\n')
  })
  t.same(brokerConfig(config), config)
  t.equal(brokerConfig({ loggingMaxBytes: 5000 }).loggingMaxBytes, 5000)
})

t.test('keys, flags and variables are each one of a kind', async t => {
  for (const nameOf of [settingFlag, settingVariable, (name: (typeof settingNames)[number]) => settings[name].key]) {
    t.equal(new Set(settingNames.map(nameOf)).size, settingNames.length)
  }
})

t.test('no file content makes anything but a configuration or a ConfigError', async t => {
  const key = fc.constantFrom(...settingNames.map(name => settings[name].key as string), 'raft', 'x')
  const content = fc.dictionary(key, fc.jsonValue())
  t.doesNotThrow(() => fc.assert(fc.property(content, tree => {
    try {
      loadConfig({ file: file(JSON.stringify(tree)) })
      return true
    } catch (error) {
      return error instanceof ConfigError && error.problems.length > 0
    }
  })))
})

t.test('the documentation holds the present table', async t => {
  const page = readFileSync('docs/reference/configuration.md', 'utf8')
  t.equal(pageWithTable(page), page, 'run: npm run docs configuration')
})

t.test('client configuration', async t => {
  const text = JSON.stringify({
    broker_addrs: ['localhost:9092', 'localhost:9093'],
    timeout: '10s',
    log_file: 'logs/client.log',
    command: { type: 'produce', topic: 'test-topic', partition: 0, message: 'Hello', offset: 0, count: 5 }
  })
  t.ok(isClientFile(file(text)))
  t.notOk(isClientFile(file('bind_port: 1')))
  const config = clientConfig({ topic: 'other', count: undefined }, file(text))
  t.match(config, {
    brokerAddrs: ['localhost:9092', 'localhost:9093'],
    timeoutMs: 10_000,
    commandType: 'produce',
    topic: 'other',
    partition: 0,
    count: 5,
    offset: '0'
  })
  t.equal(clientConfig({ timeoutMs: '30d' }, undefined).timeoutMs, 2 ** 31 - 1, 'the timeout fits a timer')
  t.match(clientConfig({}, undefined), { brokerAddrs: ['127.0.0.1:9092'], partition: -1, count: -1 })
  t.match(problemsOf(() => clientConfig({ partition: 'x' }, undefined)), [/^--partition: "x" is not allowed/])
  for (const brokerAddrs of ['a b', 'h:99999', 'h:0', '::1']) {
    t.match(
      problemsOf(() => clientConfig({ brokerAddrs }, undefined)),
      [/^--broker: ".*" is not allowed/],
      brokerAddrs
    )
  }
  for (const brokerAddrs of ['h, [::1],[::1]:65535', ['h ', '[::1]', '[::1]:65535']]) {
    t.same(clientConfig({ brokerAddrs }, undefined).brokerAddrs, ['h', '[::1]', '[::1]:65535'])
  }
  t.match(problemsOf(() => clientConfig({}, file('command: {type: send}'))), [
    /allowed: one of create-topic, .*, or empty$/
  ])
  t.match(problemsOf(() => clientConfig({}, file('command: {topik: x}'))), [/did you mean command.topic\?/])
  const environment = { RINGMQ_BROKER: 'a:1,b' }
  t.same(clientConfig({}, file(text), environment).brokerAddrs, ['a:1', 'b'])
  t.same(clientConfig({ brokerAddrs: 'c' }, file(text), environment).brokerAddrs, ['c'])
})

t.test('~ is the home folder, unless a folder of that name holds the data', async t => {
  const before = process.cwd()
  process.chdir(t.testdir())
  try {
    const flags = { dataDir: '~/data', logDir: '~/logs' }
    const logDir = join(homedir(), 'logs')
    t.has(loadConfig({ flags }).config, { dataDir: join(homedir(), 'data'), logDir })
    t.same(loadConfig({ flags }).warnings, [])
    mkdirSync('./~/data', { recursive: true })
    const { config, warnings } = loadConfig({ flags })
    t.has(config, { dataDir: resolve('./~/data'), logDir })
    t.match(warnings, [/^--data-dir: .*~.data is used because it exists; to use .* move it there/])
    t.match(optionWarnings(flags), [/^dataDir: .* is used because it exists/])
  } finally {
    process.chdir(before)
  }
})

t.test('the default session of a broker lasts at least as long as the election timeout', t => {
  const sessionMs = (flags: object): number => loadConfig({ flags }).config.brokerSessionMs
  t.equal(sessionMs({}), 6000)
  t.equal(sessionMs({ raftElectionRtt: 400 }), 20_000)
  t.equal(sessionMs({ raftElectionRtt: 400, brokerSessionMs: '8s' }), 8000)
  t.end()
})

t.test('a key without a value does not bring a default back', async t => {
  const load = (text: string) => loadConfig({ file: { name: 'f', text } })
  t.match(problemsOf(() => load('data_dir:\nlog:\n  retention_ms:')), [/^data_dir .* no value/, /^log.retention_ms /])
  t.equal(load('log_dir:').config.logDir, '')
})

t.test("the limits of coordinators have Kafka's names too, and must leave room for a session", t => {
  const text = 'transaction.max.timeout.ms: 7200000\ngroup.min.session.timeout.ms: 1000\noffsets.retention.minutes: 90'
  t.match(loadConfig({ file: { name: 'f', text } }).config, {
    transactionTimeoutMsMax: 7_200_000,
    groupSessionMsMin: 1000,
    offsetsRetentionMs: 5_400_000
  })
  t.equal(loadConfig({ flags: { offsetsRetentionMs: '-1' } }).config.offsetsRetentionMs, -1)
  t.match(problemsOf(() => loadConfig({ flags: { groupSessionMsMax: '1s' } })), [
    /at least group.min_session_timeout_ms/
  ])
  t.end()
})

t.test('a setting that another would leave without effect is refused', async t => {
  const cases = [
    [{ threadsMin: 8, threads: 2 }, { threads: 0 }, /^min_threads: 8 is more than threads/],
    [{ threadPort: 9100 }, { threadAddresses: true }, /^thread_port needs/],
    [{ threadPlacement: 'packed', threadAddresses: true }, { threadPlacement: undefined }, /^thread_placement: /],
    [{ advertisedRaftAddr: 'a:1' }, { raftAddr: 'localhost:1' }, /^advertised_raft_addr needs/],
    [{ alertsWebhooks: '[{ name: a, url: "http://a" }]', monitorIntervalMs: 0 }, { monitorIntervalMs: 50 }, /^alerts/]
  ] as const
  for (const [flags, remedy, problem] of cases) {
    t.match(problemsOf(() => loadConfig({ flags })), [problem])
    t.strictSame(loadConfig({ flags: { ...flags, ...remedy } }).warnings, [])
  }
})

t.test('a codec turns compression on, unless it is turned off', async t => {
  t.equal(loadConfig({ file: file('performance.compression_type: zstd') }).config.compressionEnabled, true)
  t.equal(brokerConfig({ compressionType: 'zstd', compressionEnabled: false }).compressionEnabled, false)
  t.equal(brokerConfig(brokerConfig()).compressionEnabled, false)
})
