/** A short round of `npm run trial half-failures`, with a light load and with time enough for a slow machine. */
import t from 'tap'
import { failOneBroker } from '../half-failures/one-broker.ts'
import { type Settings, Stage } from '../half-failures/stage.ts'
import { TapResults } from './kit.ts'

const results = new TapResults(t)
const settings: Settings = {
  programs: ['librdkafka'],
  rate: 30,
  goalMs: 120_000,
  gapMs: 5000,
  restMs: 5000,
  threads: 1
}

await results.run('all work resumes beside a broker that leads everything and is cut off', async () => {
  await Stage.use(settings, stage => failOneBroker(stage, 'firewall-inbound', 'all', line => results.note(line)))
})
