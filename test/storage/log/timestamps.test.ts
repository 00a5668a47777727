/** Searches by time in random logs, against a plain list of their records. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { findTimestamp } from '../../../src/storage/log/reading/timestamp-search.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { testSeeds } from '../../support/seeds.ts'
import { marker } from './compaction-kit.ts'
import { LogHost } from './kit.ts'

t.test('a search finds the first readable record that is late enough, or the first of the latest', async t => {
  const wrong: string[] = []
  for (const seed of testSeeds(6)) {
    const random = seededRandom(seed)
    const below = (end: number): number => Math.floor(random.next() * end)
    const disk = new FaultyDisk()
    const input = { directory: '/d/t-0', disk, config: { segmentBytesMax: 500, indexIntervalBytes: 100 } }
    let host = await LogHost.open(input)
    const records: Array<{ offset: number, timestamp: number }> = []
    const ends: number[] = []
    for (let batch = 0; batch < 24; batch++) {
      const timestamp = batch + below(6)
      const deltas = [0, below(3), below(3)].slice(0, 1 + below(3))
      const base = host.append(
        buildBatch({ records: deltas.map(timestampDelta => ({ value: 'v', timestampDelta })), timestamp })
      )
      records.push(...deltas.map((delta, index) => ({ offset: base + index, timestamp: timestamp + delta })))
      if (below(5) === 0) host.append(marker(1, true))
      ends.push(host.log.logEndOffset)
    }
    await host.flush()
    const start = below(16)
    host.log.deleteBefore(start as Offset, host)
    await host.rest()
    if (seed % 2 === 0) {
      await host.log.close()
      host = await LogHost.open(input)
    }
    for (const [index, end] of ends.entries()) {
      const readable = records.filter(({ offset }) => offset >= start && offset < end)
      const latest = Math.max(...readable.map(({ timestamp }) => timestamp))
      for (const wanted of [0, below(index + 6), latest, Infinity]) {
        // The latest timestamp of a batch that the log start divides may be that of a deleted record.
        if (
          readable.length === 0 ||
          (wanted === Infinity && records.some(one => one.offset < start && one.timestamp >= latest))
        ) continue
        const expected = readable.find(({ timestamp }) => timestamp >= (wanted === Infinity ? latest : wanted))
        const found = await findTimestamp(disk, host.log.timestampPlan(wanted, end as Offset))
        if (found?.offset !== expected?.offset || found?.timestamp !== expected?.timestamp) {
          wrong.push(`seed ${seed}: ${wanted} in ${start}..${end} is at ${expected?.offset}, not ${found?.offset}`)
        }
      }
    }
  }
  t.same(wrong, [])
})
