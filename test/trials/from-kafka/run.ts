/**
 * `npm run trial from-kafka`: moves from a real Apache Kafka with TLS, SCRAM and ACLs to three brokers of RingMQ. It
 * needs a JDK, Maven and kcat. A trial that fails keeps its folder, where store.log has the output of every import.
 *
 *   --trial A,B   only these trials: cluster, kafka-3, zookeeper, streams, streams-protocol, spark
 *   --runs N      imports before the final one, in the first two trials; default 10
 *
 * The import uses a login that may only read. The trial restores the final import into three brokers, and runs `backup
 * compare`. Kafka's own Java client then reads both clusters, and must find the same topic ids, bounds, group offsets,
 * lag, ACLs and quotas. Every committed message must have the same offset, key, value, headers and time; in a compacted
 * topic, this holds for each key's last message. A topic setting must be equal or named in a warning, unless it is a
 * default of Kafka 3 that RingMQ does not know.
 *
 * - **`cluster`:** Java clients use plain, compacted and transactional topics on three brokers during ten imports. The
 *   import is killed four times, and each broker once. Between runs, records are deleted and a topic is recreated. Nine
 *   logins that each lack a right are refused, and so is `--final` beside a writer, a group member or an open
 *   transaction. The clients continue on RingMQ without a reset.
 * - **`kafka-3`:** One broker of Kafka 3.9 gets the same load and kills. Two of those logins and the writer are
 *   refused.
 * - **`zookeeper`:** Kafka 3.9 with ZooKeeper writes the message formats 0 and 1, and is then upgraded. Each format is
 *   refused, and the move succeeds once the old messages are deleted.
 * - **`streams`, `streams-protocol`:** Kafka Streams counts words exactly once, and moves with unread input. The second
 *   trial uses `group.protocol=streams` on Kafka. Streams restores nothing while it has its state folder. Every count
 *   is exact, also after that folder is deleted.
 * - **`spark`:** A structured query moves with its checkpoint and unread input. It copies every message once.
 *
 * Kafka has one controller, and the load is a few megabytes. CI moves one broker of the current Kafka to one of RingMQ,
 * with one killed import and two refusals.
 */
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { initSecurity } from '../../../src/cli/security/security-folder.ts'
import { Results } from '../../system/kafka-clients/results.ts'
import type { Rig } from '../../system/stream-processors/rig.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { KafkaCluster, type KafkaClusterOptions } from './kafka-cluster.ts'
import { Move } from './move.ts'
import { moveSpark, moveStreams } from './processors.ts'
import * as refusals from './refusals.ts'
import { moveShop, shopSettings } from './shop.ts'

const { values } = parseArgs({ options: { trial: { type: 'string' }, runs: { type: 'string', default: '10' } } })
if (!/^[1-9]\d?$/.test(values.runs)) throw new Error(`--runs ${values.runs}: expected 1 to 99`)
const faults = Array.from(
  { length: Number(values.runs) },
  (_, run) => (['import', 'broker', 'none'] as const)[run % 3]!
)

const trials: Readonly<Record<string, readonly [KafkaClusterOptions, (move: Move) => Promise<string>]>> = {
  cluster: [{ brokers: 3 }, async move =>
    await moveShop(move, faults, async () => {
      await refusals.refusesPartialLogins(move)
      await refusals.refusesWriter(move)
      await refusals.refusesIdleClients(move)
    })],
  'kafka-3': [{ older: 'kraft' }, async move =>
    await moveShop(move, faults, async () => {
      await refusals.refusesPartialLogins(move, 2)
      await refusals.refusesWriter(move)
    })],
  zookeeper: [{ older: 'zookeeper', settings: refusals.oldFormatSettings }, async move => {
    await refusals.writeOldFormats(move, shopSettings)
    await refusals.refusesOldFormats(move)
    return await moveShop(move, ['none'])
  }],
  streams: [{}, async move => await moveStreams(move, 'classic')],
  'streams-protocol': [{}, async move => await moveStreams(move, 'streams')],
  spark: [{}, moveSpark]
}

/** Kafka has another CA and other passwords than RingMQ. */
async function startKafka (rig: Rig, options: KafkaClusterOptions): Promise<KafkaCluster> {
  const dir = join(rig.folder, 'kafka-security')
  await initSecurity(dir, ['127.0.0.1'])
  const kafka = await KafkaCluster.start(rig.folder, new SecurityFolder(dir), { settings: shopSettings, ...options })
  rig.atEnd(async () => await kafka.close())
  return kafka
}

const names = values.trial?.split(',') ?? Object.keys(trials)
const unknown = names.find(name => !Object.hasOwn(trials, name))
if (unknown !== undefined) throw new Error(`--trial ${unknown}: there are ${Object.keys(trials).join(', ')}`)
const results = new Results()
for (const name of names) {
  const [options, trial] = trials[name]!
  await results.run(
    name,
    async () => console.log(await Move.run(3, async rig => await startKafka(rig, options), trial))
  )
}
results.finish()
