/** A short round of `npm run trial crowd`, as a test of the client. test/sim/steady has the limit on time. */
import t from 'tap'
import { runCrowd } from '../groups/crowd.ts'
import { TapResults } from './kit.ts'

await new TapResults(t).run('consumers that start at once all get work', async () => {
  await runCrowd({ client: 'confluent-kafka', types: ['consumer'], consumers: 12, withinMs: Infinity })
})
