/**
 * `npm run trial client-defaults`: Sarama, aiokafka, kafkajs and librdkafka send with their own defaults to three
 * brokers with theirs. Again and again, a leader loses its links to the other brokers, and is killed 200 to 600 ms
 * later. Its clients still reach it meanwhile. In the end, the topic must have every acknowledged message.
 *
 *   --kills N      default 20
 *   --rate N       messages per second of each producer; default 50
 *   --commit ID    runs the brokers of an earlier commit; those of 0.7.0 lose messages of Sarama and aiokafka
 */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RingMQ } from '../../../../src/index.ts'
import { Cluster } from '../../../support/cluster.ts'
import { checkOut } from '../../../support/earlier-commit.ts'
import { ProxyNetwork } from '../../../support/proxy-network.ts'
import { hang, until } from '../../../support/until.ts'
import { wholeNumber } from '../groups/steps.ts'
import { Results } from '../results.ts'
import { startProducers } from './producers.ts'

const { values } = parseArgs({
  options: {
    kills: { type: 'string', default: '20' },
    rate: { type: 'string', default: '50' },
    commit: { type: 'string' }
  }
})
const [kills, rate] = [wholeNumber(values.kills), wholeNumber(values.rate)]
const [topic, partitions] = ['orders', 3]
const results = new Results()

await using folder = await mkdtempDisposable(join(tmpdir(), 'ringmq-defaults-'))
const network = await ProxyNetwork.open(3)
const cluster = await Cluster.start({ network, folder: folder.path, root: values.commit && checkOut(values.commit) })
const client = new RingMQ({ brokers: cluster.addresses, timeout: hang.ms })
await client.admin().createTopic({ name: topic, partitions })
const producers = await startProducers(cluster.addresses, topic, rate)

/** Waits until each producer has got the acknowledgements for another second of messages. */
async function progress (): Promise<void> {
  await Promise.all(producers.map(async ({ name, program, acknowledged }) => {
    const goal = acknowledged.length + rate
    await until(() => acknowledged.length >= goal || program.failure !== undefined, `${name} goes on`)
    assert.ifError(program.failure)
  }))
}

async function cutOffAndKill (broker: number, cutMs: number): Promise<void> {
  for (const { index } of cluster.nodes) await Promise.all([network.block(broker, index), network.block(index, broker)])
  await sleep(cutMs)
  await cluster.kill(broker)
  // The proxies would otherwise deliver what they have held back.
  network.disconnect(broker)
  await network.heal()
}

await results.run(`the producers go on through ${kills} kills`, async () => {
  for (let kill = 0; kill < kills; kill++) {
    await cluster.isHealthy(topic, hang.ms)
    await progress()
    const leader = await cluster.leaderOf(topic, kill % partitions) ?? assert.fail('no leader')
    await cutOffAndKill(leader, 200 + 100 * (kill % 5))
    await progress()
    await cluster.start(leader)
  }
})
for (const { program } of producers) await program.close()

const stored = await Array.fromAsync(client.reader({ topic, until: 'end' }), ({ value }) => String(value))
for (const { name, acknowledged, errors } of producers) {
  const missing = new Set(acknowledged).difference(new Set(stored))
  await results.run(`${name} misses no acknowledged message`, async () => assert.equal(missing.size, 0))
  const own = stored.filter(value => value.startsWith(name))
  results.note(
    `${acknowledged.length} acknowledged, ${missing.size} missing, ${own.length - new Set(own).size} repeated, ` +
      `${errors.length} failed${errors.length > 0 ? `, such as: ${errors[0]}` : ''}`
  )
}
await client.close()
await cluster.close()
await network.close()
results.finish()
