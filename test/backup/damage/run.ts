/**
 * `npm run trial damage`: removes, changes and truncates each file of each scene, and then random pairs of files.
 *
 *   --pairs N               default 2000, shared among the scenes
 *   --seed N                chooses what the clients do, and the damage
 *   --scene NAME            runs only that scene's share
 *   --only PATTERN          runs the cases whose line matches, such as "full 212 " or "repair.*orders"
 *   --release-writes        version 0.3 writes the store and the folders
 *   --release-recovers      version 0.3 also repairs, salvages and restores, which shows its faults
 */
import { parseArgs } from 'node:util'
import { seededRandom } from '../../../src/base/prng.ts'
import { pair, singles } from './damage.ts'
import { faults } from './judge.ts'
import { plans } from './scene.ts'
import { methodsFor, Trial } from './trial.ts'

const { values } = parseArgs({
  options: {
    pairs: { type: 'string', default: '2000' },
    seed: { type: 'string', default: String(Math.floor(Math.random() * 1_000_000)) },
    scene: { type: 'string' },
    only: { type: 'string', default: '' },
    'release-writes': { type: 'boolean', default: false },
    'release-recovers': { type: 'boolean', default: false }
  }
})
const [seed, only] = [Number(values.seed), new RegExp(values.only)]
const releaseRecovers = values['release-recovers']
const parts = { releaseWrites: values['release-writes'] || releaseRecovers, releaseRecovers }
const pairs = Math.ceil(Number(values.pairs) / Object.keys(plans).length)

console.log(`seed=${seed}`)
for (const [index, [name, plan]] of Object.entries(plans).entries()) {
  if (name !== (values.scene ?? name)) continue
  const [trial, random] = [await Trial.open(plan, seed + index, parts), seededRandom(seed + index)]
  const { files } = trial.scene
  const cases = [[], ...singles(files, random), ...Array.from({ length: pairs }, () => pair(files, random))]
  const counts = { repair: 0, salvage: 0, failed: 0 }
  for (const [number, damages] of cases.entries()) {
    for (const method of methodsFor(damages)) {
      const line = `${name} ${number} ${method}: ${trial.describe(damages)}`
      if (!only.test(line)) continue
      counts[method]++
      const found = await trial.faultsOf(method, damages)
      if (found.length === 0) continue
      counts.failed++
      process.exitCode = 1
      console.log(line)
      for (const [kind, alike] of Map.groupBy(found, ([kind]) => kind)) {
        console.log(`  ${faults[kind]}: ${alike[0]![1]}${alike.length > 1 ? `, and ${alike.length - 1} more` : ''}`)
      }
    }
  }
  console.log(
    `${name}: ${files.size} files, ${counts.repair} repairs, ${counts.salvage} salvages, ` +
      `${trial.restores} different backups restored, ${counts.failed} failed`
  )
}
const { user, system } = process.cpuUsage()
console.log(`${Math.round((user + system) / 1e6)} s of CPU time`)
