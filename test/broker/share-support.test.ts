/** Thousands of share states may want to read at once, and each read holds a whole batch. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { shareLimits } from '../../src/actors/partition/share/limits.ts'
import { ShareSupport } from '../../src/broker/partitions/share-support.ts'

t.test("a thread's share states take turns at the disk, also after reads that have failed", async t => {
  type Done = (error?: Error) => void
  const open: Done[] = []
  const reader = { read: (...args: unknown[]) => open.push(args.at(-1) as Done) }
  const support = new ShareSupport({ reader } as never)
  const states = Array.from({ length: 100 }, (_, index) => index)
  const ended: number[] = []
  for (const state of states) support.readerOf(`orders-${state % 12}`)({} as never, 1024, () => ended.push(state))
  t.equal(open.length, shareLimits.openReadsMax, 'the first reads begin at once')
  let most = 0
  for (; open.length > 0; await nextTurn()) {
    most = Math.max(most, open.length)
    open.shift()!(ended.length % 2 === 0 ? new Error('EIO') : undefined)
  }
  t.equal(most, shareLimits.openReadsMax)
  t.same(ended, states)
})
