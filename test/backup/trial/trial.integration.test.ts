/** A short round of `npm run trial backup`. */
import t from 'tap'
import { Report } from './report.ts'
import { runTrial } from './trial.ts'

t.test('a backup under load fails no request, and restores what the clients were told', async t => {
  const report = new Report(line => t.comment(line))
  await runTrial({
    seed: 1,
    threads: 1,
    calmBackups: 1,
    faults: [],
    targets: [{ brokers: 1, threads: 1, isKilled: true }]
  }, report)
  t.has(report.counts, { 'restores into 1 broker': 1 })
})
