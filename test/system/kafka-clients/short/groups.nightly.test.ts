/** A short round of `npm run trial groups`, with sessions that are long enough for a slow machine. */
import t from 'tap'
import { clientNames } from '../groups/host.ts'
import { runGroups } from '../groups/trial.ts'
import { TapResults } from './kit.ts'

await new TapResults(t).run('consumer groups through deployments and a kill', async () => {
  await runGroups({ clients: clientNames, deployments: 1, kills: 1, sessionMs: 30_000, seed: 1 })
})
