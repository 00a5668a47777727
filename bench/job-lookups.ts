/**
 * `npm run bench job-lookups`: what `task.get`, a page of `task.list` and `empty({ key })` cost for a small tenant,
 * while another tenant has 100,000 and then a million jobs in the same tube. Meanwhile jobs pass through another tube.
 */
import { JobQueue, Task } from '../src/jobs/index.ts'
import { benchOptions, figure, median } from './harness.ts'
import { starters } from './job-storages.ts'

const { smoke } = benchOptions()
const [sizes, rounds] = smoke ? [[1000, 2000], 3] : [[100_000, 1_000_000], 21]
const [batchJobs, tenantJobs] = [1000, 100]

async function timed (call: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await call()
  return performance.now() - startMs
}

const { connect, stop } = await starters.ringmq!()
const [queue, otherQueue] = [new JobQueue({ storage: connect() }), new JobQueue({ storage: connect() })]
await Promise.all([queue.start(), otherQueue.start()])
const task = new Task<number>(queue, { topic: 'reports' })
/** Half of the jobs are delayed. */
const put = (key: string, length: number): Promise<number[]> =>
  task.putBatch(Array.from({ length }, (_, value) => ({ value, key, delay: value % 2 === 0 ? 0 : '1d' })))

async function passOtherJob (): Promise<void> {
  await otherQueue.put('mails', '')
  await otherQueue.delete((await otherQueue.reserve('mails'))!)
}

console.log('| jobs | get, ms | page, ms | empty, ms | longest job of another tube, ms |\n|---|---|---|---|---|')
let stored = 0
for (const size of sizes) {
  for (; stored < size; stored += batchJobs) await put('large', batchJobs)
  const times: [get: number[], page: number[], empty: number[]] = [[], [], []]
  const other = { isOver: false, longestMs: 0 }
  const passing = (async () => {
    while (!other.isOver) other.longestMs = Math.max(other.longestMs, await timed(passOtherJob))
  })()
  for (let round = 0; round < rounds; round++) {
    const [id] = await put('small', tenantJobs)
    times[0].push(await timed(() => task.get(id!)))
    times[1].push(await timed(() => Array.fromAsync(task.list({ key: 'small' }))))
    times[2].push(
      await timed(async () => {
        if (await task.empty({ key: 'small' }) !== tenantJobs) throw new Error('the wrong jobs were removed')
      })
    )
  }
  other.isOver = true
  await passing
  console.log(`| ${[size, ...times.map(median), other.longestMs].map(value => figure(value)).join(' | ')} |`)
}
await Promise.all([queue.close(), otherQueue.close()])
await stop()
process.exit(0)
