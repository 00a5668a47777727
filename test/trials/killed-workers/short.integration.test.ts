/** A short round of the trial in run.ts. */
import t from 'tap'
import { runPoison } from './trial.ts'

t.test('a job that ends its process is buried, and no other is, although crashRetries is 1', async t => {
  t.has(await runPoison({ jobs: 40, poisonMs: 0, crashRetries: 1 }), { isPoisonBuried: true, othersBuried: 0 })
})
