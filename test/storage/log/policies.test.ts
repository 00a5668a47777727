/** The log's small decisions, on both sides of each bound. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import type { AbortedRange } from '../../../src/storage/log/aborted-range.ts'
import { AbortedRanges } from '../../../src/storage/log/aborted-ranges.ts'
import { inputsIn, mergedCount } from '../../../src/storage/log/compaction/round-plan.ts'
import type { Round } from '../../../src/storage/log/compaction/round.ts'
import { HiddenRuns } from '../../../src/storage/log/hidden-runs.ts'
import { journalIdOf, journalPath } from '../../../src/storage/log/journal/journal-format.ts'
import { ThreadJournals } from '../../../src/storage/log/journal/thread-journals.ts'
import { defaultLogConfig, type LogConfig } from '../../../src/storage/log/log.ts'
import { expiredSegments, isDue, youngestMs } from '../../../src/storage/log/segments/retention.ts'
import { Segment } from '../../../src/storage/log/segments/segment.ts'
import { Padding } from '../../../src/storage/log/writing/padding.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { firstSeed } from '../../support/seeds.ts'

const hourMs = 3_600_000
const segmentOf = (base: number, fields: Partial<Segment> = {}): Segment =>
  Object.assign(new Segment(base as Offset, 0), { size: 100 }, fields)

t.test("a segment is dated by its file if its timestamps are missing, older, or ahead of both clocks' bounds", async t => {
  const wallMs = 10 * hourMs
  const cases = [
    [-1, 5, 'file'],
    [6, 5, 'records'],
    [4, 5, 'file'],
    [wallMs, wallMs - 1, 'records'],
    [wallMs + 1, wallMs + 1 - hourMs, 'file'],
    [wallMs + 1, wallMs - hourMs, 'records'],
    [wallMs + hourMs, 5, 'records'],
    [wallMs + hourMs + 1, 5, 'file']
  ] as const
  for (const [maxTimestamp, writtenMs, by] of cases) {
    t.equal(youngestMs(segmentOf(0, { maxTimestamp, writtenMs }), wallMs), by === 'file' ? writtenMs : maxTimestamp)
  }
})

t.test('a segment expires once it is certainly older than the limit, or the others hold enough', async t => {
  const expires = (fields: Partial<Segment>, retentionMs: number, retentionBytes = -1, more = {}): number[] => {
    const limits = { retentionMs, retentionBytes, hiddenBytes: 0, limit: 10 as Offset, ...more }
    return Object.values(expiredSegments([segmentOf(0, fields), segmentOf(10)], limits, 1000))
  }
  const [stays, isOld, isTooMuch] = [[0, 0], [1, 1], [1, 0]]
  t.same([99, 100].map(writtenMs => expires({ writtenMs }, 900)), [isOld, stays])
  t.same([99, 100].map(maxTimestamp => expires({ maxTimestamp, writtenMs: 0 }, 900)), [isOld, stays])
  t.same([99, 100].map(writtenMs => expires({ maxTimestamp: 0, writtenMs }, 900)), [isOld, stays])
  t.same([99, 100].map(quietMs => expires({ maxTimestamp: 0, writtenMs: 5000, quietMs }, 900)), [isOld, stays])
  const copied = (maxTimestamp: number, more: object) => expires({ maxTimestamp, writtenMs: 1000 }, 900, -1, more)
  t.same([10, 9].map(leaderStart => copied(0, { leaderStart })), [isOld, stays])
  t.same(copied(100, { leaderStart: 10 }), stays, 'a leader that has lost files deletes nothing recent')
  t.same(copied(0, { isArchived: true }), isOld)
  t.same([0, -1].map(retentionMs => expires({ writtenMs: 0 }, retentionMs)), [isOld, stays])
  t.same([0, 100, 101].map(bytes => expires({}, -1, bytes)), [isTooMuch, isTooMuch, stays])
})

t.test('the active segment ends by its age or that of its records, if retention could remove it', async t => {
  const cases: Array<[Partial<Segment>, Partial<LogConfig>, boolean]> = [
    [{ maxTimestamp: 0 }, { segmentMs: 1000 }, false],
    [{ maxTimestamp: 0 }, { segmentMs: 999 }, true],
    [{}, { segmentMs: 999 }, false],
    [{}, { segmentMs: 999, retentionBytes: 101 }, false],
    [{}, { segmentMs: 999, retentionBytes: 100 }, true],
    [{}, { segmentMs: 999, retentionBytes: 0 }, true],
    [{}, { retentionMs: 0 }, true],
    [{ firstMs: 500 }, { retentionMs: 500 }, false],
    [{ firstMs: 500, maxTimestamp: 0 }, { retentionMs: 500 }, false],
    [{ firstMs: 500, maxTimestamp: 0 }, { retentionMs: 499 }, true],
    [{ firstMs: 5000, maxTimestamp: 0 }, { retentionMs: 999 }, true],
    [{ maxTimestamp: 1000 }, { retentionMs: 0 }, false],
    [{ maxTimestamp: 1001 }, { retentionMs: 999 }, true]
  ]
  for (const [fields, config, ends] of cases) {
    const limits = { ...defaultLogConfig, retentionMs: -1, ...config }
    t.equal(isDue(segmentOf(0, fields), limits, 1000), ends, JSON.stringify([fields, config]))
  }
})

t.test('a round reads the segments that overlap it, and merges those without aborted ranges that fit', async t => {
  const segments = [0, 10, 20, 30, 40, 50, 60, 70].map(base => segmentOf(base))
  const inputs = inputsIn(segments, 10, 70, { filed: [0, 10, 40, 50] } as unknown as Round)
  t.same(inputs.map(({ base, hasAborted }) => hasAborted ? `${base}!` : base), [10, 20, 30, '40!', 50, 60])
  t.same([199, 200, 1000].map(bytesMax => mergedCount(inputs, bytesMax, () => true)), [1, 2, 3])
  t.same([3, 4].map(from => mergedCount(inputs.slice(from), 1000, () => true)), [1, 2])
  t.equal(mergedCount(inputs, 1000, index => index === 0), 2)
  const reaching = (end: number): number =>
    mergedCount([inputs[0]!, { ...inputs[1]!, end: end as Offset }], 1000, () => true)
  t.same([2 ** 31 + 9, 2 ** 31 + 10].map(reaching), [2, 1], 'an index holds offsets of 31 bits')
})

t.test('a checkpoint gets the first of the longest hidden runs above the log start, if that is long', async t => {
  const runs = new HiddenRuns()
  for (const [start, end] of [[5, 10_006], [20_000, 30_001]] as const) runs.add(start, end)
  t.same([0, 6, 20_001].map(start => runs.longest(start)?.start), [5, 20_000, undefined])
})

t.test('hidden runs are pruned each time they have doubled, to the newest, the longest and the needed', async t => {
  const runs = new HiddenRuns()
  /** Adds runs at multiples of ten until pruning is due. Every third is longer. */
  const fill = (from: number): number => {
    for (let i = from; !runs.needsPruning; i++) runs.add(10 * i, 10 * i + (i % 3 === 0 ? 2 : 1))
    return runs.count
  }
  t.equal(fill(0), 641)
  runs.prune(0, 1000, [])
  t.same([runs.count, fill(641)], [641, 1283])
  runs.prune(3000, Infinity, [11])
  t.same([runs.count, runs.completeFrom], [64 + 256 + 1, 12_182])
  t.same([10, 2970, 3000, 3010, 12_180, 12_190].map(offset => runs.skip(offset) - offset), [1, 0, 2, 0, 0, 1])
})

t.test('a write is padded to whole units if it has at most four, and the last unit took at most 100 ms', async t => {
  const unit = 65_536
  const padded = (start: number, bytes: number, nowMs = 100): number => {
    const padding = new Padding()
    padding.bytesAfter(0, 1, 0)
    return padding.bytesAfter(start, start + bytes, nowMs)
  }
  t.same([padded(unit + 1, unit), padded(unit + 1, unit, 101), padded(unit, unit + 1)], [unit - 1, 0, 0])
  t.same([padded(unit + 1, 4 * unit), padded(unit + 1, 4 * unit + 1), padded(unit + 1, unit - 2)], [unit - 1, 0, 0])
})

t.test('aborted ranges on several pages equal a sorted list, as they are added, forgotten and restored', async t => {
  const random = seededRandom(firstSeed)
  const below = (end: number): number => Math.floor(random.next() * end)
  const rangeAt = (first: number): AbortedRange => ({ producerId: first % 7, first, marker: first + 1 + below(12) })
  // The even offsets fill pages in order, and the odd ones then split them.
  const added = Array.from({ length: 600 }, (_, index) => rangeAt(2 * index))
  added.push(...Array.from({ length: 60 }, (_, index) => rangeAt((index * 37 % 60) * 20 + 11)))
  let ranges = new AbortedRanges()
  for (const range of added) ranges.add(range)
  let list = added.toSorted((a, b) => a.first - b.first)
  for (const forgotten of [0, 300, list[267]!.marker, 700]) {
    ranges.forgetBefore(forgotten)
    list = list.filter(({ marker }) => marker >= forgotten)
    t.equal(ranges.toNumbers().join(), list.flatMap(Object.values).join())
    t.equal(ranges.count, list.length)
    const wrong = Array.from({ length: 1220 - forgotten }, (_, index) => forgotten + index).filter(start => {
      const [end, max] = [start + 1 + below(8), 1 + below(8)]
      const all = list.filter(({ first, marker }) => first < end && marker >= start)
      const omitted = all.find(({ first }, index) => index >= max && first > start)
      const wanted = { ranges: all.filter(({ first }) => first < (omitted?.first ?? end)), end: omitted?.first ?? end }
      return JSON.stringify(ranges.touching(start, end, max)) !== JSON.stringify(wanted)
    })
    t.same(wrong, [])
    if (forgotten === 300) ranges = AbortedRanges.from(ranges.toNumbers())
  }
})

t.test('a thread shares syncs after three logs met, for eight groups, and larger ones in a crowd of 16', async t => {
  const journals = journalsOn(new FaultyDisk(), 1, 0, 8)
  const together = (count: number): boolean => {
    const isShared = Array.from({ length: count }, () => journals.groupBegan()).at(-1)!
    for (let i = 0; i < count; i++) journals.groupEnded()
    return isShared
  }
  t.equal([2, 3, 1, 1, 1, 1, 1, 2, 1].map(together).map(Number).join(''), '011111110')
  const kibAfter = (count: number): number => {
    if (count > 0) together(count)
    else journals.tick()
    return journals.groupBytesMax / 1024
  }
  t.same([15, 16, 0, 0].map(kibAfter), [80, 320, 320, 80])
})

t.test('a thread removes its own ended journals, and the first thread those of earlier runs', async t => {
  const leftBy = async (thread: number): Promise<string> => {
    const disk = new FaultyDisk()
    const owners = [{ run: 1, thread: 1 }, { run: 2, thread: 0 }, { run: 2, thread: 1 }]
    const paths = owners.map(owner => journalPath('/d/meta', journalIdOf(owner, 7), 0))
    for (const path of paths) disk.poke(path, new Uint8Array(1))
    await journalsOn(disk, 2, thread).close()
    return paths.map(path => Number(disk.sizes.has(path))).join('')
  }
  t.same([await leftBy(0), await leftBy(1)], ['001', '110'])
})

function journalsOn (disk: FaultyDisk, run: number, thread: number, burstFactor = 1): ThreadJournals {
  const hooks = { onRecord: () => {}, onFailure: () => {} }
  return new ThreadJournals({
    disk,
    dataDir: '/d',
    run,
    thread,
    threads: 2,
    burstFactor,
    random: seededRandom(1),
    ...hooks
  })
}
