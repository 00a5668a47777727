/**
 * `npm run trial mixed-groups`: see mixed.ts.
 *
 *   --variant A,B   only these: eager, cooperative, static, transactions, released-sdk
 *   --kafka         runs on three brokers of Apache Kafka instead
 *   --seed N        chooses the moments of the kills
 */
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { Results } from '../results.ts'
import { runMixed, variants } from './mixed.ts'
import { choices, wholeNumber } from './steps.ts'

const { values: { variant, kafka, seed } } = parseArgs({
  options: {
    variant: { type: 'string' },
    kafka: { type: 'boolean', default: false },
    seed: { type: 'string', default: String(randomInt(1_000_000)) }
  }
})

// Kafka refuses to upgrade a group whose assignments have user data, as those of librdkafka's cooperative assignor do.
const usual = variants.filter(name => !kafka || name !== 'cooperative').join()
const results = new Results()
await results.run(
  `mixed groups, seed ${seed}`,
  async () => await runMixed(choices(variant ?? usual, variants), wholeNumber(seed), kafka)
)
results.finish()
