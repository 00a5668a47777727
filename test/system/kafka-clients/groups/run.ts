/**
 * `npm run trial groups`: see trial.ts.
 *
 *   --client A,B      only these clients: java, confluent-kafka, franz-go, platformatic
 *   --deployments N   rolling deployments of each client's consumers; default 50
 *   --kills N         SIGKILLs of brokers, at least 1; default 20
 *   --session-ms N    the groups' session timeout, which an overloaded machine needs longer; default 10000
 *   --seed N          chooses the moments of the kills
 */
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { Results } from '../results.ts'
import { clientNames } from './host.ts'
import { choices, wholeNumber } from './steps.ts'
import { runGroups } from './trial.ts'

const { values } = parseArgs({
  options: {
    client: { type: 'string', default: clientNames.join() },
    deployments: { type: 'string', default: '50' },
    kills: { type: 'string', default: '20' },
    'session-ms': { type: 'string', default: '10000' },
    seed: { type: 'string', default: String(randomInt(1_000_000)) }
  }
})
const size = {
  clients: choices(values.client, clientNames),
  deployments: wholeNumber(values.deployments),
  kills: wholeNumber(values.kills),
  sessionMs: wholeNumber(values['session-ms']),
  seed: wholeNumber(values.seed)
}
assert.ok(size.kills > 0, '--kills must be at least 1')

const results = new Results()
await results.run(`consumer groups, seed ${size.seed}`, async () => await runGroups(size))
results.finish()
