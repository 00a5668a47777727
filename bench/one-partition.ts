/**
 * `npm run bench one-partition`: one busy partition on a broker of 2 threads and on one of 32. The threads that have
 * nothing to do must not slow the one that has, for instance by taking their share of its budgets.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { benchOptions, figure, type Result, Results, summary, wants } from './harness.ts'
import { runLoad } from './raw-loader.ts'
import { dataFolder, startRingmq } from './subjects.ts'

const options = benchOptions()
const threadCounts = options.smoke ? [1, 2] : [2, 32]
const flushes = options.smoke ? ['os'] as const : ['os', 'always'] as const
const requests = options.smoke ? 64 : 1_000_000
/** The warm-up outlasts the moves that bring new connections and the partition together. */
const length = { warmupRequests: requests, warmupSecondsMax: 3, requests, secondsMax: 1.5 }
/** Each thread collects the garbage of its start in its first idle seconds, which must not fall into a round. */
const restMs = options.smoke ? 0 : 20_000
const works = {
  records: { ...length, connections: 64, inFlight: 5 },
  batches: { ...length, connections: 16, inFlight: 5, recordsPerBatch: 15 }
}

const results = new Results('one-partition', options)
const table = [
  `| row | ${threadCounts.map(n => `messages/s, ${n} threads`).join(' | ')} | ratio |`,
  '|---|---|---|---|'
]

for (const flush of flushes) {
  const rows = Object.entries(works).filter(([work]) => wants(options.rows, `${work}-${flush}`))
  if (rows.length === 0) continue
  await using stack = new AsyncDisposableStack()
  const brokers = []
  for (const threads of threadCounts) {
    const broker = await startRingmq({ flush, threads, dataDir: dataFolder(`one-partition-${threads}`) })
    stack.defer(async () => await broker.stop('SIGKILL'))
    await sleep(restMs)
    // A broker is frozen between its turns, so that its idle threads cost only itself.
    process.kill(broker.server.pid, 'SIGSTOP')
    brokers.push({ threads, port: broker.port, serverPid: broker.server.pid })
  }
  for (const [work, load] of rows) {
    const lines = brokers.map((): Result[] => [])
    for (let round = 0; round < options.rounds; round++) {
      for (const [index, { threads, port, serverPid }] of brokers.entries()) {
        process.kill(serverPid, 'SIGCONT')
        const run = async () =>
          await runLoad({ load: 'produce', valueBytes: 1024, ...load, port, serverPid, topic: `${work}-${round}` })
        lines[index]!.push(await results.measure('one-partition', { work, flush, threads }, run, round))
        process.kill(serverPid, 'SIGSTOP')
      }
    }
    const rates = lines.map(rounds => summary(rounds).messagesPerSecond)
    table.push(`| ${work}-${flush} | ${[...rates, rates[1]! / rates[0]!].map(n => figure(n)).join(' | ')} |`)
  }
}
console.log(table.join('\n'))
process.exit(0)
