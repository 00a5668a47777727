/** Options that programs bring along from Go-Queue: none is unknown, and none is ignored in silence. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { clusterAt } from '../../src/client/cluster/cluster-options.ts'
import { RingMQ } from '../../src/index.ts'
import { resetWarnings } from '../support/warnings.ts'

resetWarnings(t)

/** By type, as that program's documents name them. */
const structs: Readonly<Record<string, readonly string[]>> = {
  ClientConfig: [
    'BrokerAddrs',
    'Timeout',
    'EnableConnectionPool',
    'ConnectionPool',
    'EnableAsyncIO',
    'AsyncIO',
    'BatchSize',
    'BatchTimeout',
    'MaxPendingBatch'
  ],
  ConnectionPool: ['MaxConnections', 'MinConnections', 'ConnectionTimeout', 'IdleTimeout', 'MaxLifetime'],
  AsyncIO: [
    'WorkerCount',
    'SQSize',
    'CQSize',
    'BatchSize',
    'PollTimeout',
    'ReadTimeout',
    'WriteTimeout',
    'MaxConnections'
  ],
  GroupConsumerConfig: ['GroupID', 'ConsumerID', 'Topics', 'SessionTimeout'],
  DLQConfig: ['RetryPolicy', 'MaxRetries', 'InitialDelay', 'BackoffFactor', 'MaxDelay', 'TopicSuffix'],
  DelayedMessageManagerConfig: ['DataDir', 'MaxRetries', 'CleanupInterval'],
  OrderedMessageRouter: ['cleanupInterval', 'groupTTL'],
  TimeWheelTickMs: ['TimeWheelSize', 'MaxDelayTime'],
  RedisConfig: ['Addr', 'Prefix', 'Storage', 'NewSQLiteStorage', 'NewMySQLStorage']
}

const camelCase = (name: string): string => name[0]!.toLowerCase() + name.slice(1)

t.test('each has a row in the documentation', async t => {
  const rows = readFileSync('docs/guides/migration.md', 'utf8').split('\n').filter(line => line.startsWith('| '))
  for (const [struct, names] of Object.entries(structs)) {
    for (const name of names) {
      t.ok(rows.some(row => row.includes(`\`${struct}\``) && row.includes(`\`${name}\``)), `${struct}.${name}`)
    }
  }
})

t.test('the client and its consumers take them all: they use them, or warn once', async t => {
  const warnings: string[] = []
  const note = (warning: Error): void => {
    warnings.push(warning.message)
  }
  process.on('warning', note)
  t.teardown(() => process.off('warning', note))
  const given = {
    ...Object.fromEntries(structs.ClientConfig!.map(name => [camelCase(name), 1])),
    brokerAddrs: ['a', 'b:1'],
    timeout: 5000
  }
  for (let i = 0; i < 2; i++) {
    t.match(clusterAt(given as never), {
      brokers: [{ host: 'a', port: 9092 }, { host: 'b', port: 1 }],
      timeoutMs: 5000
    })
  }
  await using client = new RingMQ({ brokerAddrs: 'a' } as never)
  client.consumer({ groupID: 'g', consumerID: 'c-1', topics: ['t'], sessionTimeout: 30_000 } as never)
  await new Promise(resolve => setImmediate(resolve))
  t.strictSame(
    warnings.map(text => /^option (\w+) has no effect: \w/.exec(text)?.[1]).toSorted(),
    [...structs.ClientConfig!.slice(2).map(camelCase), 'consumerID'].toSorted()
  )
  t.throws(() => new RingMQ({ brokerAdrs: 'a' } as never), {
    code: 'INVALID_ARGUMENT',
    message: /there is no option brokerAdrs/
  })
})
