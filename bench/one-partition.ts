/**
 * `npm run bench -- one-partition`: one busy partition on a broker of 2 threads and on one of 32. The threads that have
 * nothing to do must not slow the one that has, for instance by taking their share of its budgets.
 */
import { benchOptions, figure, type Result, Results, summary, wants } from './harness.ts'
import { runLoad } from './raw-loader.ts'
import { dataFolder, startRingmq } from './subjects.ts'

const options = benchOptions()
const threadCounts = options.smoke ? [1, 2] : [2, 32]
const flushes = options.smoke ? ['os'] as const : ['os', 'always'] as const
const size = (count: number): number => options.smoke ? 64 : count
const works = {
  records: { connections: 64, inFlight: 5, warmupRequests: size(100_000), requests: size(150_000) },
  batches: { connections: 16, inFlight: 5, recordsPerBatch: 15, warmupRequests: size(10_000), requests: size(20_000) }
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
    const flags = ['--log-segment-bytes', '256MiB', '--log-retention-bytes', '256MiB']
    const broker = await startRingmq({ flush, threads, flags, dataDir: dataFolder(`one-partition-${threads}`) })
    stack.defer(async () => await broker.stop('SIGKILL'))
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
          await runLoad({
            load: 'produce',
            partitions: 1,
            valueBytes: 1024,
            ...load,
            port,
            serverPid,
            topic: 'busy',
            keepTopic: true
          })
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
