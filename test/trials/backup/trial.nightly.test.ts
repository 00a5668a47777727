/** A short round of `npm run trial backup`. */
import t from 'tap'
import { Report } from './report.ts'
import { runTrial } from './trial.ts'

t.test('a backup under load restores what the clients were told', async t => {
  const report = new Report(line => t.comment(line))
  await runTrial({
    seed: 1,
    threads: 1,
    // Other tests load the machine, and can cause elections. Only the counted trial can demand that no request fails.
    calmBackups: 0,
    faults: ['none'],
    targets: [{ brokers: 1, threads: 1, isKilled: true }]
  }, report)
  t.has(report.counts, { 'restores into 1 broker': 1 })
})
