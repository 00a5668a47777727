/**
 * `npm run trial reminders`: the SDK, its transactions and Java send reminders to a default topic. Half of them are
 * cancelled by the SDK, in transactions, by Java and by librdkafka, which always chooses the first partition. Each step
 * of that meets a killed leader, a paused one, or added partitions. Some cancelled names are used again at once.
 *
 * In the end, no reminder may have arrived that was reported as cancelled, and every other must have arrived once.
 *
 *   --reminders N  default 100000
 *   --steps N      default 12
 *   --seconds N    when the reminders are due; default 300. A later cancellation promises nothing
 */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RingMQ } from '../../../../src/index.ts'
import { Cluster } from '../../../support/cluster.ts'
import { openNetwork } from '../../../support/network.ts'
import { hang, until } from '../../../support/until.ts'
import { wholeNumber } from '../groups/steps.ts'
import { Results } from '../results.ts'
import { Reminders, topic } from './reminders.ts'

const { values } = parseArgs({
  options: {
    reminders: { type: 'string', default: '100000' },
    steps: { type: 'string', default: '12' },
    seconds: { type: 'string', default: '300' }
  }
})
const [count, steps] = [wholeNumber(values.reminders), wholeNumber(values.steps)]
const results = new Results()

await using folder = await mkdtempDisposable(join(tmpdir(), 'ringmq-reminders-'))
const network = await openNetwork('plain', 3)
const cluster = await Cluster.start({ network, folder: folder.path, flags: ['--threads', '1'] })
const client = new RingMQ({ brokers: cluster.addresses, timeout: hang.ms })
let partitions = 4
await client.admin().createTopic({ name: topic, partitions })
const reminders = await Reminders.open(client, cluster.addresses.join(), 1000 * wholeNumber(values.seconds))

const faults: ReadonlyArray<(leader: number) => Promise<void>> = [
  async () => {
    partitions += 2
    await client.admin().addPartitions(topic, partitions, { force: true })
  },
  async leader => {
    await cluster.kill(leader)
    await sleep(2000)
    await cluster.start(leader)
  },
  async leader => {
    cluster.pause(leader)
    await sleep(4000)
    cluster.resume(leader)
  }
]

const names = Array.from({ length: count }, (_, index) => `order-${index}`)
await results.run(`${count} reminders are sent`, async () => await reminders.send(names))
const isDone = await results.run(`half of them are cancelled through ${steps} faults`, async () => {
  const paid = names.filter((_, index) => index % 2 === 0)
  for (let step = 0; step < steps; step++) {
    await cluster.isHealthy(topic, hang.ms)
    const leader = await cluster.leaderOf(topic, step % 4) ?? assert.fail('no leader')
    const size = Math.ceil(paid.length / steps)
    // The clients start at different speeds, so the fault's moment varies.
    const fault = sleep(700 * (step % 5)).then(async () => await faults[step % faults.length]!(leader))
    await Promise.all([reminders.cancel(paid.slice(step * size, (step + 1) * size)), fault])
  }
})
if (!isDone) process.exit(1)
await sleep(Math.max(0, reminders.dueMs - Date.now()))
await until(async () => (await client.delayedProducer().stats({ topic })).pendingBytes === 0, 'nothing waits')

const arrived = (await Array.fromAsync(client.reader({ topic, until: 'end' }), ({ value }) => String(value)))
  .filter(value => value !== 'paid')
const { cancelled, expected, counts } = reminders
const none = async (found: Set<string>): Promise<void> => assert.deepEqual([...found].slice(0, 10), [])
await results.run('none arrives that was cancelled', async () => await none(cancelled.intersection(new Set(arrived))))
await results.run('no other is lost', async () => await none(expected.difference(new Set(arrived))))
await results.run('none arrives twice', async () => assert.equal(new Set(arrived).size, arrived.length))
await results.run('no cancellation misses a reminder that is not due', async () => await none(reminders.missed))
results.note(`${arrived.length} arrived, ${expected.size} had to, ${cancelled.size} must not`)
for (const [outcome, number] of [...counts].sort()) results.note(`${outcome}: ${number}`)
await client.close()
await cluster.close()
await network.close()
results.finish()
