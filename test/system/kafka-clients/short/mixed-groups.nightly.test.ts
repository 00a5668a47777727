/** One variant of `npm run trial mixed-groups`. */
import t from 'tap'
import { runMixed } from '../groups/mixed.ts'
import { TapResults } from './kit.ts'

await new TapResults(t).run('static members change their group protocol, and back', async () => {
  await runMixed(['static'], 1)
})
