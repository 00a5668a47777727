/** Clients of beanstalkd's protocol on all brokers of a cluster, one of which leads the jobs. */
import t from 'tap'
import { play } from '../net/beanstalk/play.ts'
import { until } from '../support/until.ts'
import { Brokers } from '../support/brokers.ts'

/** A worker that waits for a job of this tube, which has none; it has its job when the promise inside resolves. */
async function waitFor (tube: string, port: number): Promise<{ readonly job: Promise<string> }> {
  const job = play(port, `a watch ${tube}\na ignore default\na reserve`)
  await until(async () => (await play(port, `a stats-tube ${tube}`)).includes('current-waiting: 1'), 'the worker waits')
  return { job }
}

t.test('jobs are put, reserved and deleted through any broker', async t => {
  const brokers = await Brokers.three(t, { logFlush: 'os' })
  const ports = [0, 1, 2].map(index => brokers.running.get(index)!.jobsPort)
  for (const [i, port] of ports.entries()) {
    const id = i + 1
    t.equal(
      await play(port, `a put 0 0 60 5~job-${id}\na reserve\na delete ${id}`),
      `a put 0 0 60 5~job-${id}\n  "INSERTED ${id}\\r\\n"\na reserve\n  "RESERVED ${id} 5\\r\\njob-${id}\\r\\n"\na delete ${id}\n  "DELETED\\r\\n"\na ends\n  "(end)"\n`
    )
  }
  for (const [i, port] of ports.entries()) {
    const worker = await waitFor(`tube-${i}`, port)
    await play(ports[(i + 1) % 3]!, `a use tube-${i}\na put 0 0 60 1~x`)
    t.match(await worker.job, /RESERVED \d+ 1/, 'a worker waits at one broker, and the job comes through another')
  }
})

t.test('a worker waits on while the leader of the jobs changes', async t => {
  const brokers = await Brokers.three(t, { logFlush: 'os' })
  const portOf = (index: number): number => brokers.running.get(index % 3)!.jobsPort
  // One of them leads.
  for (const index of [0, 1, 2]) {
    const worker = await waitFor(`tube-${index}`, portOf(index + 1))
    await brokers.stop(index)
    await play(portOf(index + 2), `a use tube-${index}\na put 0 0 60 1~x`)
    t.match(await worker.job, /RESERVED \d+ 1/)
    await brokers.start(index)
    await brokers.live()
  }
})
