/**
 * `npm run trial crowd`: see crowd.ts.
 *
 *   --client A,B      confluent-kafka (the default, which is librdkafka) or java
 *   --type A,B        only these types of group: consumer, share
 *   --consumers N     default 100
 *   --within-ms N     the time in which all consumers must have work; default 15000
 */
import { parseArgs } from 'node:util'
import { Results } from '../results.ts'
import { groupTypes, runCrowd } from './crowd.ts'
import { choices, wholeNumber } from './steps.ts'

const { values } = parseArgs({
  options: {
    client: { type: 'string', default: 'confluent-kafka' },
    type: { type: 'string', default: groupTypes.join() },
    consumers: { type: 'string', default: '100' },
    'within-ms': { type: 'string', default: '15000' }
  }
})
const size = {
  types: choices(values.type, groupTypes),
  consumers: wholeNumber(values.consumers),
  withinMs: wholeNumber(values['within-ms'])
}

const results = new Results()
for (const client of choices(values.client, ['confluent-kafka', 'java'] as const)) {
  await results.run(`consumers of ${client} start at once`, async () => await runCrowd({ ...size, client }))
}
results.finish()
