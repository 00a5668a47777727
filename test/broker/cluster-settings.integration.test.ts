/** What an operator sets up in a cluster of real brokers holds: the settings of topics, and the removal of a broker. */
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { apis } from '../../src/protocol/apis.ts'
import { runHere } from '../cli/in-process.ts'
import { until } from '../support/until.ts'
import { Brokers } from '../support/brokers.ts'
import { RawClient } from '../support/raw-client.ts'
import { append, batchOf } from './requests.ts'

// Raw clients follow no leader, so no stall of the machine may cause an election.
const brokers = await Brokers.three(t, { raftElectionRtt: 100 })
const { address } = brokers.running.get(0)!
const client = await RawClient.connect(address)
t.teardown(() => client.close())
const { brokers: members } = await brokers.status(0)
const brokerIds = ['b0', 'b1'].map(name => members.find(member => member.name === name)!.nodeId)

async function create (name: string, configs: ReadonlyArray<{ name: string, value: string | null }>): Promise<object> {
  const assignments = [{ partitionIndex: 0, brokerIds }]
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  return (await client.call(apis.createTopics, 7, { topics, timeoutMs: 30_000 })).topics[0]!
}

t.test("a batch is replicated if its topic allows it, however far above the broker's limit", async t => {
  await create('large', [{ name: 'max.message.bytes', value: '40000000' }])
  await until(async () => (await append(client, 'large', 0, batchOf(['x']))).errorCode === ErrorCode.NONE)
  t.match(await append(client, 'large', 0, batchOf(['x'.repeat(34_000_000)])), { errorCode: ErrorCode.NONE })
})

t.test('the described settings of a topic can be given to another', async t => {
  const resources = [{ resourceType: 2, resourceName: 'large', configurationKeys: null }]
  const { results } = await client.call(apis.describeConfigs, 4, { resources })
  t.match(await create('copy', results[0]!.configs), { errorCode: ErrorCode.NONE })
})

t.test('`cluster add` admits a removed broker that has started from its folder', async t => {
  const cluster = async (...words: string[]) => await runHere(t, ['cluster', ...words, '--broker', address])
  await brokers.stop(2)
  await until(async () => (await cluster('remove', 'b2')).code === 0, 'its session has ended')
  const rejected = Promise.withResolvers<string>()
  const started = brokers.start(2, 'b2', {}, { onStartNews: rejected.resolve })
  t.match(await rejected.promise, /was removed from the cluster.*ringmq cluster admit/)
  t.match(await cluster('admit', 'b9'), { code: 4 })
  t.match(await cluster('add', 'b2'), { code: 0, stdout: /^admitted broker b2/ })
  await started
  t.match(await cluster('admit', 'b2'), { code: 0, stdout: /is in the cluster already/ })
})
