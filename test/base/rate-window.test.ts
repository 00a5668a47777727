import t from 'tap'
import { admittedStarts, nextStartMs, type RecentStarts, recordStarts } from '../../src/base/rate-window.ts'

for (const limit of [{ rate: 1, perMs: 700 }, { rate: 20, perMs: 400 }, { rate: 900, perMs: 1000 }]) {
  t.test(`no period of ${limit.perMs} ms has more than ${limit.rate} starts, and a backlog gets nearly all`, async t => {
    const starts: RecentStarts = []
    const times: number[] = []
    let entriesMax = 0
    for (let nowMs = 0; nowMs < 20 * limit.perMs; nowMs += Math.max(1, nextStartMs(starts, limit, nowMs))) {
      const count = Math.min(1 + nowMs % 3, admittedStarts(starts, limit, nowMs))
      if (count === 0) t.fail(`the window is still closed at ${nowMs}`)
      recordStarts(starts, limit, nowMs, count)
      times.push(...Array(count).fill(nowMs))
      entriesMax = Math.max(entriesMax, starts.length)
    }
    t.ok(times.slice(limit.rate).every((atMs, index) => atMs - times[index]! >= limit.perMs))
    t.ok(times.length >= 0.98 * 20 * limit.rate)
    t.ok(entriesMax <= 101)
  })
}
