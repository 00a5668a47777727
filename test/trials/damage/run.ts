/**
 * `npm run trial damage`: removes, changes and truncates each file of each scene, and then random pairs of files.
 *
 *   --pairs N               default 2000, shared among the scenes
 *   --seed N                chooses what the clients do, and the damage
 *   --scene NAME            runs only that scene's share
 *   --only PATTERN          runs the cases whose line matches, such as "full 212 " or "repair.*orders"
 *   --release-writes        version 0.3 writes the store and the folders
 *   --release-recovers      version 0.3 also repairs, salvages and restores, which shows its faults
 *
 * The trial in `test/trials/damage` has three simulated brokers leave three backups and two survivors behind, with
 * transactions, compacted topics, delayed messages and jobs. Its four *scenes* differ in how the backups share their
 * chunks, how the survivors end, and whether the cluster was rolled back. Each file is removed, has a bit changed and
 * is truncated in turn, and then random pairs are. After a repair or a salvage, a simulated broker restores the result,
 * and a client reads its committed messages, its jobs and a group's offset.
 *
 * A model that shares no code with the product finds the batches that are still intact, and demands the following:
 *
 * - Every committed message among them returns at its offset. The exceptions are a filler that is unproven or compacted
 *   differently, and a transaction whose outcome is lost. A shorter copy may be chosen only if it has at least as many
 *   offsets.
 * - The manifest lists every other committed message as lost.
 * - No aborted or undone message appears. A deleted key or a finished job returns only if its deletion is listed as
 *   lost.
 * - No object that was in the store has changed.
 *
 * The model does not demand batches that only a journal still has, and the trial does not damage a salvage's own
 * uploads.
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
let tried = 0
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
      tried++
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
if (tried === 0) throw new Error('--scene and --only select no case')
const { user, system } = process.cpuUsage()
console.log(`${Math.round((user + system) / 1e6)} s of CPU time`)
