/** A short round of `npm run trial backup`. */
import t from 'tap'
import { Report } from './report.ts'
import { runTrial } from './trial.ts'

t.test('backups that were made under load and faults restore what the clients were told', async t => {
  const report = new Report(line => t.comment(line))
  await runTrial({
    seed: 1,
    threads: 1,
    calmBackups: 1,
    faults: ['broker killed'],
    targets: [{ brokers: 1, threads: 1, isKilled: true }, { brokers: 2, threads: 1, isKilled: false }]
  }, report)
  t.has(report.counts, { 'restores into 1 broker': 1, 'restores into 2 brokers': 1 })
})
