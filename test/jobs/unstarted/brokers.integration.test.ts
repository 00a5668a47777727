// own process: it removes the listeners for warnings
/** Workers that are frozen while a broker hands them jobs. */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import t from 'tap'
import { projectRoot } from '../../support/folders.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { JobClient } from '../../../src/client/jobs/job-client.ts'
import { BrokerStorage, JobQueue } from '../../../src/jobs/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'

process.removeAllListeners('warning')
const { address: brokers } = await openBroker(t)

const task = (brokers: string, topic: string): string[] => [
  join(import.meta.dirname, 'frozen-worker.ts'),
  brokers,
  topic
]
const command = (brokers: string, topic: string): string[] => [
  join(projectRoot, 'src/cli/main.ts'),
  'jobs',
  'reserve',
  topic,
  '--count',
  '8',
  '--broker',
  brokers
]

for (const [name, argumentsOf] of [['a task', task], ['`jobs reserve`', command]] as const) {
  t.test(`after SIGSTOP, ${name} starts no job that was cancelled, done or superseded`, async t => {
    const topic = argumentsOf.name
    const storage = new BrokerStorage({ brokers })
    await using queue = await new JobQueue({ storage }).start()
    const cluster = new Cluster(clusterAt({ brokers }))
    t.teardown(() => cluster.close())
    const worker = spawn(process.execPath, argumentsOf(brokers, topic), { stdio: ['ignore', 'pipe', 'ignore'] })
    t.teardown(() => worker.kill('SIGKILL'))
    const started: string[] = []
    createInterface(worker.stdout).on('line', line => started.push(JSON.parse(line)))
    const isWaiting = async (): Promise<boolean> => (await new JobClient(cluster).tubes(topic))[0]?.waiting === 1
    await until(isWaiting)
    worker.kill('SIGSTOP')

    const [cancelled, done] = await queue.putBatch(
      ['cancelled', 'done', 'revision'].map(name => ({ topic, body: `"${name}"`, debounceId: name, ttr: '300ms' }))
    )
    await until(async () => (await queue.stats(topic)).ready === 3)
    await queue.cancel(cancelled!)
    await until(async () => await storage.finish({ id: done!, topic }, undefined, { to: 'deleted', isLate: true }))
    await queue.put(topic, '"last revision"', { debounceId: 'revision' })
    worker.kill('SIGCONT')
    await until(() => started.includes('last revision'))
    t.same(started, ['last revision'])
  })
}
