/**
 * `npm run trial rebalances`: see trial.ts. Partitions that do not move must pause for less than a second.
 *
 *   --deployments N   default 20, of about 20 s each
 *   --kafka           runs against Apache Kafka
 *   --java N          makes this many of the ten consumers Java's; default 0
 *   --classic         uses the classic protocol for comparison, in which partitions are revoked and return
 */
import assert from 'node:assert/strict'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { parseArgs } from 'node:util'
import { listCounts, wholeNumber } from '../groups/steps.ts'
import { Results } from '../results.ts'
import { pauseMsMax } from './pauses.ts'
import { runRebalances } from './trial.ts'

const { values } = parseArgs({
  options: {
    deployments: { type: 'string', default: '20' },
    kafka: { type: 'boolean', default: false },
    java: { type: 'string', default: '0' },
    classic: { type: 'boolean', default: false }
  }
})
const stalls = monitorEventLoopDelay({ resolution: 50 })
stalls.enable()
const results = new Results()
await results.run('ten consumers, one with a handler of 25 s', async () => {
  const { group, longestMs } = await runRebalances({
    broker: values.kafka ? 'kafka' : 'ringmq',
    protocol: values.classic ? 'classic' : 'consumer',
    consumers: 10,
    java: wholeNumber(values.java),
    deployments: wholeNumber(values.deployments),
    slowMs: 25_000
  })
  console.log(`${listCounts(group.counts)}; longest pauses in ms ${JSON.stringify(longestMs)}`)
  console.log(`the longest stall of this process, which runs the SDK's consumers: ${Math.round(stalls.max / 1e6)} ms`)
  const pauseMs = Math.max(longestMs.stayed, longestMs.returned)
  assert.ok(pauseMs < pauseMsMax, `a partition that did not move paused for ${pauseMs} ms`)
})
results.finish()
