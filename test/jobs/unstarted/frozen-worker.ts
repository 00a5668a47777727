/** A worker for brokers.integration.test.ts to freeze. It prints the body of each job that it starts. */
import { BrokerStorage, JobQueue, Task } from '../../../src/jobs/index.ts'

const [brokers, topic] = process.argv.slice(2) as [string, string]
const queue = await new JobQueue({ storage: new BrokerStorage({ brokers }) }).start()
new Task(queue, { topic, concurrency: 8, handler: (_, { job }) => console.log(String(job.body)) }).start()
