/** Kafka's tools print for a tiered topic what they have printed with Apache Kafka in `npm run record tiered-kafka`. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { temporaryFolder } from '../../../broker/kit.ts'
import { startOwnBroker } from '../own-broker.ts'
import { responsesFile, toolResponses } from './tools.ts'
import { quickRetention } from './trial.ts'

/** docs/reference/compatibility.md explains these. */
const differences = {
  'empty: get-offsets --topic t0 --time earliest-pending-upload': 't0:0:0',
  'only the tail is local: get-offsets --topic events --time max-timestamp': 'events:0:20',
  'deleted below 15: get-offsets --topic events --time max-timestamp': 'events:0:20',
  'paused: get-offsets --topic events --time max-timestamp': 'events:0:20'
}

t.test("the responses are Kafka's, apart from the listed differences", async t => {
  const folder = await temporaryFolder(t)
  const broker = await startOwnBroker(folder, ['--threads', '1'], [quickRetention])
  t.teardown(broker.stop)
  const kafka = JSON.parse(readFileSync(responsesFile, 'utf8'))
  t.strictSame(await toolResponses(broker.address, folder), { ...kafka, ...differences })
})
