/** How many files the readers of a broker may keep open. */
import t from 'tap'
import { createShares, fairShare } from '../../src/base/fair-share.ts'
import { sharedFileLimits, shortageMs } from '../../src/broker/reactor/open-reader.ts'
import { keptOpenMax } from '../../src/broker/reactor/thread-budgets.ts'
import { Descriptors } from '../../src/storage/disk/descriptors.ts'

const threads = 2
const lowDescriptor = 50

function open (max: number, memoryBytes = Infinity) {
  const clock = { nowMs: 0, wallMs: () => 0, monotonicMs: (): number => clock.nowMs }
  const descriptors = new Descriptors(max, threads)
  const shares = createShares(threads)
  const of = (thread: number) =>
    sharedFileLimits(descriptors, fairShare(shares, 'read-files', thread), clock, { threads, memoryBytes })
  return { clock, descriptors, first: of(0), second: of(1) }
}

t.test('one thread may use the whole share, until another needs its half', async t => {
  for (const max of [1024, 65_536]) {
    const { first, second } = open(max)
    t.equal(first.keptMax(max / 16, lowDescriptor), max / 16)
    t.equal(second.keptMax(max / 32, lowDescriptor), max / 32)
    t.equal(first.keptMax(max / 16, lowDescriptor), max / 32)
  }
})

t.test('readers give descriptors back before a client is rejected', async t => {
  const { clock, descriptors: { max, kept }, first } = open(65_536)
  t.equal(first.keptMax(1000, max - kept - 1), keptOpenMax(threads, max))
  t.equal(first.keptMax(100, lowDescriptor), keptOpenMax(threads, max), 'they leave the freed ones alone')
  clock.nowMs += shortageMs
  t.equal(first.keptMax(100, lowDescriptor), max / 16)
})

t.test('little memory or an unknown limit allows fewer files', async t => {
  t.equal(open(2 ** 20, 512 * 2 ** 20).first.keptMax(0), 512 * 8)
  t.equal(open(Infinity).first.keptMax(0), keptOpenMax(threads))
})
