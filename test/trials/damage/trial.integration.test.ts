/** A short round of `npm run trial damage`. */
import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { firstSeed } from '../../support/seeds.ts'
import { batchesIn } from './batches.ts'
import { type Damage, pair } from './damage.ts'
import { plans, purgedTopic, type Scene } from './scene.ts'
import { methodsFor, Trial } from './trial.ts'

const pairs = 15
/** A byte of a batch's term, which no checksum covers. */
const termAt = 14

for (const [index, [name, plan]] of Object.entries(plans).entries()) {
  t.test(`the scene "${name}" returns what is intact, and lists the rest`, async t => {
    const [trial, random] = [await Trial.open(plan, firstSeed + index), seededRandom(firstSeed + index)]
    const drawn = Array.from({ length: pairs }, () => pair(trial.scene.files, random))
    for (const damages of [[], ...drawn, ...index < 2 ? rareDamage(trial.scene) : []]) {
      for (const method of methodsFor(damages)) {
        t.same(await trial.faultsOf(method, damages), [], `${method}: ${trial.describe(damages)}`)
      }
    }
  })
}

/** Returns damage to the survivors that a few random pairs would seldom meet. */
function rareDamage ({ files, logs }: Scene): Damage[][] {
  const segmentsOf = (survivor: number, topic?: string): string[] => {
    const prefix = `survivor-${survivor}/topics/${logs.find(log => log.topic === topic)?.folder ?? ''}`
    return [...files.keys()].filter(path => path.startsWith(prefix) && path.endsWith('.log')).sort()
  }
  const removed = (...paths: string[]): Damage[] => paths.map(path => ({ path, kind: 'removed', position: 0 }))
  const terms = segmentsOf(1, 'orders').flatMap(path =>
    batchesIn(files.get(path)!).map((
      { position }
    ): Damage[] => [{ path, kind: 'changed', position: position + termAt }])
  )
  return [
    ...['survivor-1/meta/identity', ...segmentsOf(1)].map(path => removed(path)),
    ...[0, 1, -2, -1].map(index => terms.at(index)!),
    removed(segmentsOf(1, purgedTopic)[0]!, segmentsOf(2, purgedTopic).at(-1)!)
  ]
}
