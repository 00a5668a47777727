/** A few cases of replicas.ts, and an ordinary sequence that resembles them. */
import t from 'tap'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { deleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import { fromLoop } from '../../sim/microtasks.ts'
import { World } from '../../sim/world.ts'
import { firstSeed } from '../../support/seeds.ts'
import { Cluster } from './cluster.ts'
import { type Case, faultsOf } from './replicas.ts'

const cases: Case[] = [
  { log: 'orders', harm: 'partitionLeaderEpoch', moment: 'killed', victims: 'one of three' },
  { log: '__jobs', harm: 'baseOffset', moment: 'killed', victims: 'one of three' },
  { log: 'orders', harm: 'crc', moment: 'killed without rest', victims: 'two of three' },
  { log: '__consumer_offsets', harm: 'folder', moment: 'stopped', victims: 'the only broker' },
  { log: 'metadata', harm: 'folder', moment: 'killed', victims: 'the only broker' },
  { log: 'metadata', harm: 'meta/identity', moment: 'stopped', victims: 'the only broker' }
]

for (const one of cases) {
  t.test(Object.values(one).join(', '), async t => {
    t.same(await faultsOf(one, firstSeed), [])
  })
}

t.test('a topic that was deleted just before a kill is not taken for a lost one', async t => {
  const errors = await fromLoop(() => {
    const cluster = new Cluster(new World(firstSeed), 1, {}, new MemoryStore(() => 0))
    const [broker, caller] = [cluster.brokers[0]!, cluster.caller('orders')]
    const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1 }]
    cluster.start()
    cluster.complete('the creation', () => caller.insist('any', createTopics, 7, { topics, timeoutMs: 2000 }))
    cluster.pass(3000)
    cluster.complete('the deletion', () => caller.insist('any', deleteTopics, 6, { topics, timeoutMs: 2000 }))
    cluster.pass(100)
    broker.kill()
    cluster.start()
    cluster.pass(3000)
    return cluster.world.noted('error', broker.number)
  })
  t.equal(errors, 0)
})
