/**
 * For continuous integration, minutes with installs on a fresh machine included: one short produce and consume with
 * each Kafka client, also with one login over TLS, how librdkafka finds topics, all that a beanstalkd client can do,
 * and a short round of forced connection moves, of the comparison with Kafka, and of the trials of Kafka's ecosystem,
 * consumer groups and share groups. Debezium, Flink and Spark are left out, because they need large downloads and
 * minutes of CPU.
 */
import { runTrials } from '../ecosystem/trials.ts'
import { clients } from './clients.ts'
import { runDifferential } from './differential/trial.ts'
import { clientNames } from './groups/host.ts'
import { runGroups } from './groups/trial.ts'
import { runShare } from './share/trial.ts'
import { jackd } from './jobs/clients.ts'
import { runJobSuite } from './jobs/suite.ts'
import { runMoves } from './moves/trial.ts'
import { Results } from './results.ts'
import { runSecuredSuite, shortRounds } from './secured/suite.ts'
import { runSuite } from './suite.ts'

const results = new Results()
await runSuite({ broker: undefined, clients, checks: ['quick', 'discovery'], fileBytes: 0 }, results)
await runSecuredSuite(shortRounds, false, results)
await runJobSuite({ server: undefined, clients: [jackd], checks: ['jobs'] }, results)
await results.run('connections that are forced from thread to thread', async () => await runMoves(100))
await results.run('the same steps in Apache Kafka and RingMQ', async () => {
  await runDifferential({ seed: 1, steps: 32, topics: 8, restarts: 0 })
})
// The trials without a JVM mostly wait, so they run beside the others.
const short = { kills: 2, leaderChanges: 1, workers: 1, seed: 1 }
await Promise.all([
  runTrials(['streams', 'connect', 'mirror'], short, results),
  runTrials(['quix', 'faust', 'kafka-go', 'kafka-python-2'], short, results)
])
// Sessions and locks are long enough for a slow machine. Both trials wait for them to end, so they run side by side.
await Promise.all([
  results.run('consumer groups through deployments and a kill', async () => {
    await runGroups({ clients: clientNames, deployments: 1, kills: 1, sessionMs: 30_000, seed: 1 })
  }),
  results.run('share groups, and order by key through kills', async () => {
    const size = { jvms: 1, consumersPerJvm: 3, keys: 200, kills: 2, lockMs: 30_000 }
    await runShare(['franz-go', 'confluent-kafka', 'kills'], size, 1)
  })
])
results.finish()
