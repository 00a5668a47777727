/** A replica of version 0.5.0 follows a leader of today whose clock has jumped. */
import { join } from 'node:path'
import t from 'tap'
import { jump } from '../../actors/partition/pending/clock-jumps.ts'
import { done, later, put, setUp } from '../../actors/partition/pending/kit.ts'
import { openRelease, withoutRelease } from '../../compat/0.5.0/release.ts'

t.test(
  'until the upgrade, a clock jump stores nothing that the release cannot read',
  { skip: withoutRelease },
  async t => {
    const { root, level } = openRelease()
    const { options, begin, end } = jump(720, 0)
    const { cluster, leader } = await setUp({ initial: [1], featureLevel: level, ...options })
    begin(cluster)
    await put(cluster, leader, later('short', 30_000), later('long', 90_000))
    end(cluster)
    await cluster.run(2000)
    const { PendingStore } = await import(join(root, 'src/pending/store.ts'))
    const store = new PendingStore(0)
    for (const { bytes } of leader.batches()) store.apply(bytes, 0, 0)
    t.equal(store.rows.count, 2)
    await done(cluster)
  }
)
