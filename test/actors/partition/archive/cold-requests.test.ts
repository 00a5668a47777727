/** Which indexes and chunks a partition asks for, from a store that responds in rounds. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { coldLimits } from '../../../../src/actors/partition/archive/cold-cache.ts'
import { ColdFiles } from '../../../../src/actors/partition/archive/cold-files.ts'
import { ColdReads } from '../../../../src/actors/partition/archive/cold-reads.ts'
import type { Offset } from '../../../../src/base/ids.ts'

const MiB = 1 << 20
const chunkOffsets = 10

/** Each message has its offset as its timestamp. */
function open ({ extentCount = 1, extentChunks = 1, chunkBytes = 40_000, hasTransactions = false, isDown = false }) {
  const rangesOf = (first: number, length: number, chunks: number) =>
    Array.from({ length }, (_, at) => {
      const start = first + at * chunks * chunkOffsets
      const [end, name] = [start + chunks * chunkOffsets, String(start)]
      const times = { maxTimestamp: end - 1, newestMs: end - 1 }
      return { start, end, name, index: name, bytes: chunks * chunkBytes, aborting: [], ...times }
    })
  const extents = rangesOf(0, extentCount, extentChunks)
  const end = extents.at(-1)!.end as Offset
  const log = { visibleStart: end, skipHidden: (offset: number) => offset, readableSegments: [{ maxTimestamp: -1 }] }
  const state = { archive: { known: { generation: 1, rows: extents } }, transactions: hasTransactions ? {} : undefined }
  const counts = { index: 0, download: 0, rounds: 0 }
  const held: Array<() => void> = []
  const scan = { index: [], maxTimestamp: -1, maxTimestampOffset: 0, endPosition: chunkBytes }
  const downloaded = { scan, fileId: 1, spans: [], aborted: [], freeBytes: Infinity }
  const run = async (job: 'index' | 'download', { row: extent }: { row: { start: number } }) => {
    counts[job]++
    await new Promise<void>(resolve => held.push(resolve))
    if (isDown) return { failure: { problem: 'unavailable', message: 'down' } }
    return { result: job === 'index' ? rangesOf(extent.start, extentChunks, 1) : downloaded }
  }
  let nowMs = 0
  const ticks = new Set<() => void>()
  const every = (_periodMs: number, tick: () => void) => {
    ticks.add(tick)
    return () => ticks.delete(tick)
  }
  const pass = (ms: number): void => {
    nowMs += ms
    for (const tick of ticks) tick()
  }
  const io = { clock: { monotonicMs: () => nowMs }, every, remove: async () => {}, onSize: () => {} }
  const files = new ColdFiles({ ...io, directory: '/cold', bytesMax: 512 * MiB, thread: 0, threads: 1 } as never)
  const cold = new ColdReads({ topicId: 't', partition: 0, state, replica: { log } } as never, run as never, files)
  const round = async (): Promise<void> => {
    await nextTurn()
    counts.rounds++
    for (const respond of held.splice(0)) respond()
    await nextTurn()
    cold.checkInvariants()
  }
  const read = async (offset: number): Promise<void> => {
    cold.reached(offset)
    while (cold.plan(offset as Offset, MiB, end, false) === undefined) await round()
    await nextTurn()
  }
  const timeOf = async (offset: number) => (await Promise.all([cold.searches.findLatestTime(offset), round()]))[0]
  return { counts, log, end, pass, round, read, timeOf }
}

t.test('many small extents are read in few round trips, and no object twice', async t => {
  const extentCount = 80
  const { counts, end, read } = open({ extentCount })
  for (let offset = 0; offset < end; offset += chunkOffsets) await read(offset)
  t.has(counts, { index: extentCount, download: extentCount })
  const roundsOfTwoExtents = 4
  t.ok(counts.rounds <= roundsOfTwoExtents + Math.ceil(extentCount / coldLimits.aheadChunks), `${counts.rounds} rounds`)
})

t.test('reading ahead stops at a number of bytes, and continues into the next large extent', async t => {
  const [extentChunks, chunkBytes] = [32, 8 * MiB]
  const { counts, round, read } = open({ extentCount: 5, extentChunks, chunkBytes })
  const nearEnd = (extentChunks - 2) * chunkOffsets
  await read(nearEnd)
  await round()
  await read(nearEnd)
  t.has(counts, { index: 2, download: 1 + coldLimits.aheadBytes / chunkBytes })
})

t.test('a slow reader keeps what was read ahead', async t => {
  const extentChunks = 3
  const { counts, pass, round, read } = open({ extentChunks })
  for (let offset = 0; offset < 4; offset++) {
    await read(offset)
    await round()
    pass(coldLimits.idleMs / 2)
  }
  t.equal(counts.download, extentChunks)
})

t.test('what the local log has is not read ahead', async t => {
  const { counts, log, read } = open({ extentCount: 5, extentChunks: 3 })
  log.visibleStart = 2 * chunkOffsets as Offset
  await read(0)
  t.has(counts, { index: 1, download: 2 })
})

t.test("a message's time comes from the index, or from the extent while the store is down", async t => {
  const extentChunks = 3
  const { counts, timeOf } = open({ extentChunks })
  t.equal(await timeOf(chunkOffsets), 2 * chunkOffsets - 1)
  t.equal(counts.download, 0)
  t.equal(await open({ extentChunks, isDown: true }).timeOf(chunkOffsets), extentChunks * chunkOffsets - 1)
})

t.test('no time is given where only the markers of transactions may follow', async t => {
  const { end, log, timeOf } = open({ extentCount: 2, hasTransactions: true })
  t.equal(await timeOf(end - 1), -1)
  t.equal(await timeOf(1), chunkOffsets - 1, 'a later extent has a message')
  log.readableSegments.push({ maxTimestamp: end })
  t.equal(await timeOf(end - 1), end - 1, 'the local log has a message')
})
