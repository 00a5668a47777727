import t from 'tap'
import { runTrial } from './trial.ts'

t.test('an overloaded thread gives partitions away, and its producers notice nothing', async t => {
  t.match(await runTrial({ client: 'sdk', machine: 'free' }), /^spread .* messages in order$/)
})
