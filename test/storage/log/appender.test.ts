/** The size of a group write. Recovery relies on the limit on how far apart its batches may begin. */
import t from 'tap'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { Appender, groupBytesMax } from '../../../src/storage/log/writing/appender.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { baseOffsetOf, batchBytesOf } from '../../../src/protocol/record/record-batch.ts'
import { batchOf } from './kit.ts'

const segmentBase = 0 as Offset
const term = 1 as Term

for (
  const [what, sizes] of [
    ['small', Array.from({ length: 9000 }, () => 1000)],
    ['of 100 KB', Array.from({ length: 150 }, () => 100_000)],
    ['larger than a group, among others', [10, 6_000_000, 100_000, 5_000_000, 4_000_000, 300_000, 9_000_000, 10]],
    ['of all sizes', Array.from({ length: 400 }, (_, i) => 100 + (i * 7919) % 90_000)]
  ] as const
) {
  t.test(`all batches of a group begin within its bound: ${what}`, async t => {
    const appender = new Appender(new BlockPool(64 << 20))
    let position = 0
    let offset = 0
    for (const size of sizes) {
      const batch = batchOf(1, size)
      appender.append(batch, segmentBase, position, offset as Offset, term, offset + 1 as Offset)
      position += batch.length
      offset++
    }
    let at = 0
    let next = 0
    let groups = 0
    while (appender.hasUnwritten) {
      groups++
      t.equal(appender.unwrittenPosition, at)
      const bytes = Buffer.concat(appender.takeGroup())
      t.equal(appender.groupEndPosition, at + bytes.length)
      let from = 0
      while (from < bytes.length) {
        if (from >= groupBytesMax) t.fail(`group ${groups} has a batch at ${from}`)
        if (baseOffsetOf(bytes, from) !== next) t.fail(`offset ${next} is missing`)
        from += batchBytesOf(bytes, from)
        next++
      }
      t.equal(from, bytes.length, 'whole batches')
      t.equal(appender.groupEndOffset, next === sizes.length ? -1 : next)
      appender.groupDone()
      at += bytes.length
    }
    t.same([at, next], [position, sizes.length])
    t.ok(groups > 1)
  })
}
