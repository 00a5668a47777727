/** One round of `npm run trial threads`, and then a small one, because each thread takes a second of CPU to start. */
import t from 'tap'
import { roundMsMax, runTrial } from './trial.ts'

const timeout = 2 * roundMsMax

t.test('many threads', { timeout, skip: process.platform !== 'linux' && 'it needs /proc' }, async t => {
  await runTrial(t, [{ threads: 16, hasTls: false, isHeavy: true }, { threads: 3, hasTls: true, isHeavy: false }])
})
