/** A short round of `npm run trial differential`. */
import t from 'tap'
import { runDifferential } from '../differential/trial.ts'
import { TapResults } from './kit.ts'

await new TapResults(t).run('the same steps in Apache Kafka and RingMQ', async () => {
  await runDifferential({ seed: 1, steps: 32, topics: 8, restarts: 0 })
})
