/** Kafka's tools for operators, against three brokers with two threads each. */
import assert from 'node:assert/strict'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { type kafkaTool, runKafkaTool } from '../../support/programs/kafka.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { type Broker, startBroker } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { RawClient } from '../../support/raw-client.ts'
import { append, batchOf } from '../../broker/requests.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import type { Results } from './results.ts'

interface Scene {
  readonly folder: string
  /** A connection to each broker, by node id. */
  readonly clients: ReadonlyMap<number, RawClient>
  readonly tool: (name: keyof typeof kafkaTool, ...args: string[]) => Promise<string>
}

export async function administration (results: Results): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-administration-'))
  stack.defer(async () => await rm(folder, { recursive: true, force: true }))
  const brokers = await startBrokers(folder, stack)
  const clients = new Map<number, RawClient>()
  for (const { address, port } of brokers) {
    const client = stack.adopt(await RawClient.connect(address), client => client.close())
    await until(async () => {
      const { brokers } = await client.call(apis.metadata, 12, { topics: [] })
      if (brokers.length === 3) clients.set(brokers.find(broker => broker.port === port)!.nodeId, client)
      return brokers.length === 3
    })
  }
  const tool: Scene['tool'] = async (name, ...args) => {
    const words = ['--bootstrap-server', brokers[0]!.address, ...args]
    const { stdout, stderr } = await runKafkaTool(name, words, { javaFlags: lightJavaFlags })
    return stdout + stderr
  }
  for (const check of [logLevels, transactionsByPattern, acls, internalTopics, throttledMove, rollback]) {
    await results.run(`java: ${check.name}`, async () => await check({ folder, clients, tool }))
  }
}

async function startBrokers (folder: string, stack: AsyncDisposableStack): Promise<Broker[]> {
  const addresses = (await Promise.all([freePort(), freePort(), freePort()])).map(port => `127.0.0.1:${port}`)
  return await Promise.all(addresses.map(async (raftAddr, index) =>
    stack.use(
      await startBroker({
        nodeId: `b${index}`,
        port: 0,
        threads: 2,
        dataDir: join(folder, `b${index}`),
        loggingFile: join(folder, 'brokers.log'),
        raftAddr,
        discoveryEndpoints: addresses,
        raftElectionRtt: 40
      })
    )
  ))
}

async function logLevels ({ folder, tool }: Scene): Promise<void> {
  const loggers = ['--entity-type', 'broker-loggers', '--entity-name', '2']
  await tool('configs', ...loggers, '--alter', '--add-config', 'root=DEBUG')
  assert.match(await tool('configs', ...loggers, '--describe'), /root=DEBUG/)
  assert.match(await readFile(join(folder, 'brokers.log'), 'utf8'), /"from":"info","to":"debug"/)
}

async function transactionsByPattern ({ clients, tool }: Scene): Promise<void> {
  for (const transactionalId of ['app-1', 'app-2', 'my-app-1']) {
    await until(async () => {
      const { nodeId } = await clients.get(1)!.call(apis.findCoordinator, 3, { key: transactionalId, keyType: 1 })
      const request = { transactionalId, transactionTimeoutMs: 60_000 }
      return (await clients.get(nodeId)?.call(apis.initProducerId, 2, request))?.errorCode === ErrorCode.NONE
    })
  }
  const listed = await tool('transactions', 'list', '--transactional-id-pattern', 'app-\\d+')
  assert.deepEqual(listed.match(/^\S*app-\d/gm)?.sort(), ['app-1', 'app-2'])
}

async function acls ({ tool }: Scene): Promise<void> {
  await assert.rejects(tool('acls', '--list'), /SecurityDisabledException/)
}

async function internalTopics ({ clients, tool }: Scene): Promise<void> {
  await until(async () =>
    (await clients.get(1)!.call(apis.findCoordinator, 3, { key: 'group', keyType: 0 })).errorCode === ErrorCode.NONE
  )
  const reading = ['--topic', '__consumer_offsets', '--from-beginning', '--timeout-ms', '60000']
  assert.match(await tool('consoleConsumer', ...reading), /Not authorized to access topics: \[__consumer_offsets\]/)
}

/** Moves partitions from both threads of two brokers to the third, whose rate is then the limit. */
async function throttledMove ({ folder, clients, tool }: Scene): Promise<void> {
  const topic = 'moved'
  const leaders = [1, 1, 1, 1, 2, 2, 2, 2]
  const [batchBytes, batches, bytesPerSecond] = [100_000, 100, 1_000_000]
  const assignments = leaders.map((leader, partitionIndex) => ({ partitionIndex, brokerIds: [leader] }))
  await clients.get(1)!.call(apis.createTopics, 7, {
    topics: [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments }],
    timeoutMs: 30_000
  })
  const batch = batchOf(['x'.repeat(batchBytes)])
  for (const [partition, leader] of leaders.entries()) {
    for (let i = 0; i < batches; i++) {
      await until(async () => (await append(clients.get(leader)!, topic, partition, batch)).errorCode === 0)
    }
  }
  const plan = join(folder, 'plan.json')
  const partitions = leaders.map((leader, partition) => ({ topic, partition, replicas: [leader, 3] }))
  await writeFile(plan, JSON.stringify({ version: 1, partitions }))
  const reassign = async (...args: string[]): Promise<string> =>
    await tool('reassignPartitions', '--reassignment-json-file', plan, ...args)
  const copiedBytes = async (): Promise<number> => {
    const { results } = await clients.get(3)!.call(apis.describeLogDirs, 4, { topics: null })
    const copied = results[0]!.topics.find(({ name }) => name === topic)?.partitions ?? []
    return copied.reduce((sum, { partitionSize }) => sum + partitionSize, 0)
  }

  await reassign('--execute', '--throttle', String(bytesPerSecond))
  const [fromMs, fromBytes] = [performance.now(), await copiedBytes()]
  assert.ok(fromBytes < 20_000_000, `${fromBytes} bytes were copied at once`)
  let bytes = 0
  await until(async () => (bytes = await copiedBytes() - fromBytes) >= 16_000_000)
  const rate = bytes / (performance.now() - fromMs) * 1000
  console.log(`  ${Math.round(rate)} bytes per second, with a throttle of ${bytesPerSecond}`)
  // Each leader may be ahead of its rate by a message.
  assert.ok(rate < 1.25 * bytesPerSecond && rate > 0.5 * bytesPerSecond, `${rate} bytes per second`)

  await reassign('--execute', '--additional', '--throttle', '1000000000')
  const raisedMs = performance.now()
  await movesEnded(clients)
  assert.ok(performance.now() - raisedMs < 25_000, 'the higher rate applies to the move in progress')
  const throttles = async (): Promise<string[]> => {
    const resources = [{ resourceType: 4, resourceName: '3' }, { resourceType: 2, resourceName: topic }]
    const { results } = await clients.get(3)!.call(apis.describeConfigs, 4, {
      resources: resources.map(resource => ({ ...resource, configurationKeys: null }))
    })
    return results.flatMap(({ configs }) => configs)
      .filter(({ name, value }) => name.includes('throttled') && value !== '').map(({ name }) => name)
  }
  assert.equal((await throttles()).length, 4)
  assert.match(await reassign('--verify'), /Clearing broker-level throttles/)
  await until(async () => (await throttles()).length === 0)
}

async function movesEnded (clients: Scene['clients']): Promise<void> {
  await until(async () =>
    (await clients.get(1)!.call(apis.listPartitionReassignments, 0, { topics: null, timeoutMs: 30_000 })).topics
      .length === 0
  )
}

/** The rollback file that the tool prints names the folder of each replica, which differs between the brokers. */
async function rollback ({ folder, clients, tool }: Scene): Promise<void> {
  const topic = 'rolled-back'
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }]
  await clients.get(1)!.call(apis.createTopics, 7, {
    topics: [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments }],
    timeoutMs: 30_000
  })
  const file = join(folder, 'rollback.json')
  const execute = async (plan: string): Promise<string> => {
    await writeFile(file, plan)
    const throttle = ['--replica-alter-log-dirs-throttle', '1000000']
    const output = await tool('reassignPartitions', '--reassignment-json-file', file, '--execute', ...throttle)
    await movesEnded(clients)
    return output
  }
  const output = await execute(JSON.stringify({ version: 1, partitions: [{ topic, partition: 0, replicas: [2, 3] }] }))
  const [printed] = /^\{"version".*/m.exec(output)!
  assert.equal(new Set(JSON.parse(printed).partitions[0].log_dirs).size, 2)
  await execute(printed)
  const verified = await tool('reassignPartitions', '--reassignment-json-file', file, '--verify')
  assert.equal(verified.match(/is completed|completed successfully/g)?.length, 3, verified)
}
