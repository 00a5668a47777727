/**
 * `npx node bench/job-cancels.ts`: how long it takes from a call of `cancel` on one connection until the handler on
 * another sees its signal, in each shared storage. A hundred handlers run, and 1,000 calls of `waitFor` wait beside
 * them.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { JobQueue, Task } from '../src/jobs/index.ts'
import { until } from '../test/support/until.ts'
import { benchOptions, figure, median, wants } from './harness.ts'
import { starters } from './job-storages.ts'

const options = benchOptions()
const concurrency = 100

console.log('| storage | median ms | slowest ms |\n|---|---|---|')
for (const [name, start] of Object.entries(starters)) {
  if (name === 'memory' || !wants(options.servers, name)) continue
  const { connect, stop } = await start()
  const [web, worker] = [
    await new JobQueue({ storage: connect() }).start(),
    await new JobQueue({ storage: connect() }).start()
  ]
  const signals = new Map<number, AbortSignal>()
  new Task(worker, {
    topic: 'a',
    concurrency,
    handler: async (_, { job, cutoff }) => {
      signals.set(job.id, cutoff)
      await once(cutoff, 'abort')
    }
  }).start()
  for (const id of await web.putBatch(Array(1000).fill({ topic: 'b', body: '', keep: '1h' }))) {
    worker.waitFor(id).catch(() => {})
  }
  await web.putBatch(Array(concurrency).fill({ topic: 'a', body: '' }))
  await until(() => signals.size === concurrency)
  const times = await Promise.all(Array.from(signals, async ([id, signal], index) => {
    await sleep(47 * index)
    const startMs = performance.now()
    await Promise.all([once(signal, 'abort'), web.cancel(id)])
    if (signal.reason.code !== 'CANCELLED') throw signal.reason
    return performance.now() - startMs
  }))
  console.log(`| ${name} | ${figure(median(times))} | ${figure(Math.max(...times))} |`)
  await Promise.all([web.stop(), worker.stop()])
  await stop()
}
process.exit(0)
