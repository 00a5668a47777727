/** A short round of `npm run trial rebalances`, as a test of the clients. test/sim/steady judges the pauses. */
import t from 'tap'
import { runRebalances } from '../rebalances/trial.ts'
import { TapResults } from './kit.ts'

await new TapResults(t).run("the SDK's consumers share a group with Java's through a deployment", async () => {
  await runRebalances({ broker: 'ringmq', protocol: 'consumer', consumers: 3, java: 1, deployments: 1, slowMs: 500 })
})
