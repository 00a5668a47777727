/** Results on a disk that fills up. */
import t from 'tap'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { override } from '../../../support/override.ts'
import { setUp } from './kit.ts'
import { complete, countsOf, hourMs, putTree, statuses } from './results-kit.ts'

t.test('results leave the space that reservations need', async t => {
  override(t, spaceLimits, { floorBytesMin: 1 << 20 })
  const jobs = await setUp({ initial: [1], config: { segmentBytesMax: 1 << 18 } })
  const { disk } = jobs.leader
  for (let i = 0; i < 80; i++) await putTree(jobs, { name: 'a', keepMs: hourMs })
  disk.capacity = disk.usedBytes + (2 << 20)
  for (let i = 0; i < 80; i++) {
    await complete(jobs, 'a', 'x'.repeat(40_000))
    await jobs.cluster.run(10)
  }
  t.match(countsOf(jobs), { ready: 0, reserved: 0 })
  t.ok(countsOf(jobs).resultBytes > 1 << 20, 'results were kept while there was space')
  t.same(await statuses(jobs, 80), ['completed dropped'])
  await jobs.done()
})
