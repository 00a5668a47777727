/** One short produce and consume with each Kafka client, all that a beanstalkd client can do, and forced moves. */
import t from 'tap'
import { clients } from '../clients.ts'
import { jackd } from '../jobs/clients.ts'
import { runJobSuite } from '../jobs/suite.ts'
import { runMoves } from '../moves/trial.ts'
import { runSuite } from '../suite.ts'
import { TapResults } from './kit.ts'

const results = new TapResults(t)
await runSuite({ broker: undefined, clients, checks: ['quick', 'discovery'], fileBytes: 0 }, results)
await runJobSuite({ server: undefined, clients: [jackd], checks: ['jobs'] }, results)
await results.run('connections that are forced from thread to thread', async () => await runMoves(100))
