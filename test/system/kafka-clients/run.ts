/**
 * `npm run trial clients`: every client against a broker, those of Kafka first, then those of beanstalkd. It starts
 * brokers of its own.
 *
 *   --broker HOST:PORT   a broker that runs already, for clients of Kafka
 *   --jobs HOST:PORT     for clients of beanstalkd: the jobs port of a broker, or a beanstalkd, which must give the
 *   same answers
 *   --client A,B         only these clients
 *   --check A,B          only these checks
 *   --megabytes N        size of the text file, default 100
 *
 * A client that cannot be had is a failure.
 *
 * The clients' own group and admin tests are not part of this trial. These fail on RingMQ for deliberate differences:
 * - librdkafka 2.15: 0081 changes a Kerberos setting of a running broker. 0173, 0177 and 0180 meet the differences of
 *   share groups in docs/reference/compatibility.md. On overloaded brokers, CreateTopics can time out while it waits
 *   for the first leaders.
 * - franz-go 1.22.2: `Test848RegexBrokerResolves` expects a pattern to match `__consumer_offsets`.
 * - KafkaJS: some tests name broker 0, although ids start at 1. Others expect no warning in `errorMessage` when they
 *   create a topic with two replicas, or expect aborted batches, which the broker leaves out under `read_committed`.
 */
import { parseArgs } from 'node:util'
import { clients } from './clients.ts'
import { jobClients } from './jobs/clients.ts'
import { runJobSuite } from './jobs/suite.ts'
import { Results } from './results.ts'
import { runSuite } from './suite.ts'

const { values } = parseArgs({
  options: {
    broker: { type: 'string' },
    jobs: { type: 'string' },
    client: { type: 'string' },
    check: { type: 'string' },
    megabytes: { type: 'string', default: '100' }
  }
})
const names = values.client?.split(',')
const checks = values.check?.split(',')
const isChosen = ({ name }: { readonly name: string }): boolean => names?.includes(name) ?? true
const chosen = clients.filter(isChosen)
const chosenForJobs = jobClients.filter(isChosen)
const all = [...clients, ...jobClients].map(({ name }) => name)
for (const name of names ?? []) {
  if (!all.includes(name)) throw new Error(`--client ${name}: there are ${all.join(', ')}`)
}

const results = new Results()
if (chosen.length > 0) {
  await runSuite(
    { broker: values.broker, clients: chosen, checks, fileBytes: Number(values.megabytes) * 1_000_000 },
    results
  )
}
if (chosenForJobs.length > 0) await runJobSuite({ server: values.jobs, clients: chosenForJobs, checks }, results)
results.finish()
