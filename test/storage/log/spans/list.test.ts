/** The list of visible spans. */
import t from 'tap'
import { seededRandom } from '../../../../src/base/prng.ts'
import { spanBytesMin, spansMax, VisibleSpans } from '../../../../src/storage/log/visible-spans.ts'
import { firstSeed } from '../../../support/seeds.ts'

t.test('the list agrees with a flag for each offset', async t => {
  const random = seededRandom(firstSeed)
  const spans = new VisibleSpans()
  const flags = Array<boolean>(40).fill(false)
  let wrongCount = 0
  for (let step = 0; step < 1000; step++) {
    const start = random.uint32() % 30
    const end = start + random.uint32() % 8
    const isVisible = random.next() < 0.5
    if (isVisible) spans.add([start, end])
    else spans.forget(start, end)
    flags.fill(isVisible, start, end)
    spans.checkInvariants(flags.length)
    if (flags.some((_, offset) => spans.endOf(offset) !== flags.indexOf(false, offset))) wrongCount++
  }
  t.equal(wrongCount, 0)
})

t.test('a few bytes between hidden batches are not listed', async t => {
  const spans = new VisibleSpans()
  spans.append(0, 1, spanBytesMin - 1)
  spans.append(2, 3, spanBytesMin - 1)
  spans.append(3, 4, 1)
  spans.append(5, 6, 1)
  t.same(spans.longest(), [2, 4, 5, 6])
})

t.test('a full list keeps the longest spans, the newest of equal ones, and the last', async t => {
  const spans = new VisibleSpans([0, 9])
  for (let i = 1; i <= spansMax; i++) spans.append(10 * i, 10 * i + (i < spansMax ? 2 : 1), spanBytesMin)
  const last = 10 * spansMax
  t.equal(spans.count, spansMax / 2)
  t.same(spans.longest(3), [0, 9, last - 10, last - 8, last, last + 1])
})
