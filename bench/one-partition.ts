/**
 * `npm run bench one-partition`: one busy partition on a broker of 2 threads and on one of 32. The threads that have
 * nothing to do must not slow the one that has, for instance by taking their share of its budgets.
 *
 * The partition and its connections last through all rounds. A new partition would land on a thread that has compiled
 * nothing yet, which says little about a broker that has been running for a minute.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { appendCase } from './compare/append-turns.ts'
import type { Target } from './compare/case.ts'
import { benchOptions, figure, median, wants, warmMemory } from './harness.ts'
import { dataFolder, startRingmq } from '../test/support/programs/subjects.ts'

const options = benchOptions()
const threadCounts = options.smoke ? [1, 2] : [2, 32]
const flushes = options.smoke ? ['os'] as const : ['os', 'always'] as const
const messages = options.smoke ? 960 : 60_000
const warmUpRounds = options.smoke ? 0 : 20
/** Each thread collects the garbage of its start in its first idle seconds, which must not fall into a round. */
const restMs = options.smoke ? 0 : 20_000
const works = { records: { connections: 64, recordsPerBatch: 1 }, batches: { connections: 16, recordsPerBatch: 15 } }

/** A broker is frozen between its turns, so that its idle threads cost only itself. */
async function whileRunning<T> ({ pids }: Target, act: () => T | Promise<T>): Promise<T> {
  process.kill(pids[0]!, 'SIGCONT')
  const result = await act()
  process.kill(pids[0]!, 'SIGSTOP')
  return result
}

console.log(`| row | ${threadCounts.map(n => `messages/s, ${n} threads`).join(' | ')} | ratio | of each round |`)
console.log('|---|---|---|---|---|')
for (const flush of flushes) {
  const cases = Object.entries(works).filter(([work]) => wants(options.rows, `${work}-${flush}`))
  if (cases.length === 0) continue
  await using stack = new AsyncDisposableStack()
  const targets: Target[] = []
  for (const threads of threadCounts) {
    const { port, server, stop } = await startRingmq({
      flush,
      threads,
      dataDir: dataFolder(`one-partition-${threads}`)
    })
    const target = {
      port,
      addresses: [`127.0.0.1:${port}`],
      pids: [server.pid],
      stop: async () => await stop('SIGKILL')
    }
    stack.defer(target.stop)
    targets.push(target)
  }
  await Promise.all(targets.map(async target => await whileRunning(target, async () => await sleep(restMs))))
  for (const [name, load] of cases) {
    const benchCase = appendCase(`${name}-${flush}`, {
      ...load,
      inFlight: 5,
      requests: messages / load.recordsPerBatch
    })
    const brokers = await Promise.all(targets.map(async target => ({
      target,
      work: await whileRunning(target, async () => await benchCase.open(target)),
      rates: [] as number[]
    })))
    for (let round = -warmUpRounds; round < options.rounds; round++) {
      for (const { target, work, rates } of brokers) {
        if (round >= 0) warmMemory(2 * benchCase.bytes!)
        const { count, seconds } = await whileRunning(target, work.turn)
        if (round >= 0) rates.push(count * load.recordsPerBatch / seconds)
      }
    }
    for (const { target, work } of brokers) await whileRunning(target, work.close!)
    const [few, many] = brokers.map(({ rates }) => rates) as [number[], number[]]
    const ratios = many.map((rate, round) => rate / few[round]!)
    const medians = [few, many, ratios].map(values => figure(median(values)))
    console.log(`| ${benchCase.name} | ${medians.join(' | ')} | ${ratios.map(ratio => ratio.toFixed(2)).join(' ')} |`)
  }
}
process.exit(0)
