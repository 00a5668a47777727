/** Thousands of share states may want to read at once, and each read holds a whole batch. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { shareLimits } from '../../src/actors/partition/share/limits.ts'
import { ShareSupport } from '../../src/broker/partitions/share-support.ts'

/** The reader keeps each read open until the test ends it. */
function setUp () {
  const open: Array<(error?: Error) => void> = []
  const reader = { read: (...args: any[]) => open.push(args.at(-1)) }
  const support = new ShareSupport({ reader, memory: { report: () => {} } } as never)
  const read = (topic: string, done: () => void): void => support.readerOf(topic, topic)({} as never, 1024, done)
  return { open, read }
}

t.test("a thread's share states take turns at the disk, also after reads that have failed", async t => {
  const { open, read } = setUp()
  const states = Array.from({ length: 100 }, (_, index) => index)
  const ended: number[] = []
  for (const state of states) read('orders', () => ended.push(state))
  t.equal(open.length, shareLimits.openReadsMax, 'the first reads begin at once')
  let most = 0
  for (; open.length > 0; await nextTurn()) {
    most = Math.max(most, open.length)
    open.shift()!(ended.length % 2 === 0 ? new Error('EIO') : undefined)
  }
  t.equal(most, shareLimits.openReadsMax)
  t.same(ended, states)
  for (const state of states) read('orders', () => ended.push(state))
  t.equal(open.length, shareLimits.openReadsMax, 'every turn was given back')
})

t.test("a read does not wait for all of another topic's reads", async t => {
  const { open, read } = setUp()
  const ended: string[] = []
  for (const topic of [...Array(100).fill('replay'), 'orders']) read(topic, () => ended.push(topic))
  for (; open.length > 0; await nextTurn()) open.shift()!()
  t.equal(ended.indexOf('orders'), shareLimits.openReadsMax + 1)
  t.equal(ended.length, 101)
})
