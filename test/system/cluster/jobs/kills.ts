/** Brokers die while many workers take jobs: no job is lost, held by two workers at a time, or deleted twice. */
import { until } from '../../../support/until.ts'
import { Killer } from '../delayed/killer.ts'
import type { Stage } from '../delayed/stage.ts'
import { JobClients, type JobState } from './clients.ts'
import { JobHistory } from './history.ts'

const jobsPerWorker = 200
const workersMin = 20
const workersPerProducer = 10
/** With fewer jobs, brokers die more often. */
const defaultJobs = 2000

export async function killAmongWorkers (stage: Stage): Promise<string> {
  const { messages: count } = stage.options
  const history = new JobHistory()
  const clients = new JobClients(stage, history)
  const workers = Math.max(workersMin, Math.ceil(count / jobsPerWorker))
  await using killer = new Killer(
    stage,
    async () => stage.below(stage.cluster.nodes.length),
    Math.min(1, count / defaultJobs)
  )
  const began = performance.now()
  const working = Promise.all(Array.from({ length: workers }, async () => await clients.work()))
  try {
    await Promise.all(
      Array.from({ length: Math.ceil(workers / workersPerProducer) }, async () => await clients.produce(count))
    )
    await drained(clients, ['ready', 'delayed'])
    // The jobs of a dead broker's workers return sooner once the leader stays.
    await killer.end()
    await drained(clients, ['ready', 'delayed', 'reserved', 'buried'])
  } finally {
    clients.stop()
    await working
  }
  const perSecond = Math.round(1000 * history.stored / (performance.now() - began))
  const problems = history.problems()
  if (problems.length > 0) throw new Error(`of ${history.stored} jobs:\n${problems.join('\n')}`)
  return `${history.stored} jobs stored, each done by one of ${workers} workers, ${perSecond} a second; errors of clients: ${clients.errors}`
}

/** Waits until no job is in one of these states. As long as they become fewer, it may take its time. */
async function drained (clients: JobClients, states: readonly JobState[]): Promise<void> {
  for (let left = Infinity; left > 0;) {
    const before = left
    await until(
      async () => (left = await clients.count(states)) < before,
      `fewer than ${before} jobs are ${states.join(' or ')}`
    )
  }
}
