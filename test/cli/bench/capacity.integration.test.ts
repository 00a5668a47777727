/** `ringmq bench capacity`, and how a benchmark names its limit. */
import { readdirSync } from 'node:fs'
import t from 'tap'
import { saturating } from '../../../src/cli/bench/scaling/capacity-command.ts'
import { runLimitOf, type Usage } from '../../../src/cli/bench/scaling/limit.ts'
import { planScaling } from '../../../src/cli/bench/scaling/plan.ts'
import { headingOf } from '../../../src/cli/bench/scaling/report.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../in-process.ts'

t.test('it prints three workloads, each per core and with its limit, and leaves no files', async t => {
  const dir = await temporaryFolder(t)
  const line = `bench capacity --json --duration 1s --rounds 1 --disk-space 512MiB --dir ${dir}`
  const { flush, results } = JSON.parse((await runHere(t, line.split(' '))).stdout)
  t.equal(flush, 'always')
  t.same(results.map(({ workload }: any) => workload), ['small messages', 'batches', 'reads'])
  for (const { messagesPerSecond, messagesPerCore, cores, limit, flush } of results) {
    t.ok(messagesPerSecond > 0 && messagesPerCore === messagesPerSecond / cores && flush === 'always')
    t.match(limit, /^[a-z]+$/)
  }
  t.same(readdirSync(dir), [])
})

t.test('the fewest connections with nearly the highest rate are chosen, also after a disturbed trial', async t => {
  const chosen = async (...rates: number[]): Promise<number> =>
    await saturating([0, 1, 2], async index => ({ messagesPerSecond: rates[index]! }))
  t.same([await chosen(10, 11, 9), await chosen(10, 20, 21), await chosen(10, 20, 40)], [0, 1, 2])
  t.equal(await chosen(10, 8, 30), 2)
})

t.test('a run against a running broker is a capacity only if one of its threads was saturated', async t => {
  const limit = (usage: Partial<Usage>, rate = 0): string =>
    runLimitOf(
      { busyShares: [0.3, 0], clientCores: 0.2, idleCores: 1, diskWaitCores: 0, ...usage },
      { rate, threads: 1 }
    )
  t.same(
    [limit({ busyShares: [1, 0] }), limit({ clientCores: 1 }), limit({ idleCores: 0 }), limit({}, 9), limit({})],
    ['thread', 'client', 'cores', 'rate', 'load']
  )
  t.equal(limit({ busyShares: [] }), 'unknown')
})

t.test('the heading lists the threads of all runs in words', async t => {
  t.match(headingOf(planScaling({ threads: '1,2' }, 2)).join(), /1 and 2 threads.*32 and 64 connections/)
})
