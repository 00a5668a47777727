/** A short round of `npm run trial damage`. */
import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { firstSeed } from '../../seeds.ts'
import { pair } from './damage.ts'
import { plans } from './scene.ts'
import { methodsFor, Trial } from './trial.ts'

const pairs = 20

t.setTimeout(300_000)

for (const [index, [name, plan]] of Object.entries(plans).entries()) {
  t.test(`the scene "${name}" returns what is intact, and lists the rest`, async t => {
    const [trial, random] = [await Trial.open(plan, firstSeed + index), seededRandom(firstSeed + index)]
    for (const damages of [[], ...Array.from({ length: pairs }, () => pair(trial.scene.files, random))]) {
      for (const method of methodsFor(damages)) {
        t.same(await trial.faultsOf(method, damages), [], `${method}: ${trial.describe(damages)}`)
      }
    }
  })
}
