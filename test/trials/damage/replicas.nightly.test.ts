/** Every case of replicas.ts. */
import t from 'tap'
import { firstSeed } from '../../support/seeds.ts'
import { faultsOf, harmsOf, logs, moments, victims } from './replicas.ts'

for (const log of logs) {
  for (const where of victims) {
    t.test(`${log} on ${where}`, async t => {
      for (const moment of moments) {
        for (const harm of harmsOf(log)) {
          t.same(await faultsOf({ log, harm, moment, victims: where }, firstSeed), [], `${harm}, ${moment}`)
        }
      }
    })
  }
}
