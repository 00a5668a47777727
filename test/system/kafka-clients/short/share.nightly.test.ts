/**
 * A short round of `npm run trial share`, with locks that are long enough for a slow machine. The simulator's scenario
 * `busy-restarts` limits the wait of a key.
 */
import t from 'tap'
import { runShare } from '../share/trial.ts'
import { TapResults } from './kit.ts'

await new TapResults(t).run('share groups, and order by key through a restart and kills', async () => {
  const size = {
    jvms: 1,
    consumersPerJvm: 3,
    keys: 200,
    kills: 2,
    lockMs: 30_000,
    slowConsumers: 1,
    rounds: 1,
    pollLockMs: 3000
  }
  const restarts = { restarts: 1, partitions: 6, pollMs: 200, keyWaitMsMax: Infinity }
  await runShare(['franz-go', 'confluent-kafka', 'slow-polls', 'restarts', 'kills'], { ...size, ...restarts }, 1)
})
