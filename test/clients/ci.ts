/**
 * For continuous integration, minutes with installs on a fresh machine included: one short produce and consume with
 * each Kafka client, how librdkafka finds topics, and all that a beanstalkd client can do.
 */
import { clients } from './clients.ts'
import { jackd } from './jobs/clients.ts'
import { runJobSuite } from './jobs/suite.ts'
import { Results } from './results.ts'
import { runSuite } from './suite.ts'

const results = new Results()
await runSuite({ broker: undefined, clients, checks: ['quick', 'discovery'], fileBytes: 0 }, results)
await runJobSuite({ server: undefined, clients: [jackd], checks: ['jobs'] }, results)
results.finish()
