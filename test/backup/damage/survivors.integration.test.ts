/** Damage to a survivor that the short random round would seldom meet. */
import t from 'tap'
import { batchesIn } from './batches.ts'
import type { Damage } from './damage.ts'
import { plans } from './scene.ts'
import { Trial } from './trial.ts'

/** A byte of a batch's term, which no checksum covers. */
const termAt = 14

t.setTimeout(300_000)

for (const name of ['chain', 'full'] as const) {
  t.test(`the first survivor of the scene "${name}" is damaged`, async t => {
    const trial = await Trial.open(plans[name], 1)
    const { files, logs } = trial.scene
    const segments = [...files.keys()].filter(path => /^survivor-1.*\.log$/.test(path)).sort()
    const check = async (damage: Damage) =>
      t.same(await trial.faultsOf('salvage', [damage]), [], trial.describe([damage]))
    for (const path of ['survivor-1/meta/identity', ...segments]) await check({ path, kind: 'removed', position: 0 })

    const orders = segments.filter(path => path.includes(logs.find(({ topic }) => topic === 'orders')!.folder))
    for (const path of [orders[0]!, orders.at(-1)!]) {
      const batches = batchesIn(files.get(path)!)
      for (const { position } of [batches[0]!, batches.at(-1)!]) {
        await check({ path, kind: 'changed', position: position + termAt })
      }
    }
  })
}
