/** Tests which waits count as latency at a fixed rate, in virtual time. */
import t from 'tap'
import { sharedCounts, ThreadCounts } from '../../../src/cli/bench/counts.ts'
import { LoadThrottle } from '../../../src/cli/bench/load-throttle.ts'

const everyMs = 10

/** Returns the latencies of a sender whose requests take these times. */
async function latenciesOf (responsesMs: readonly number[], timerLateMs: number): Promise<number[]> {
  let nowMs = 0
  const sleep = async (ms: number): Promise<void> => {
    nowMs += ms + timerLateMs
  }
  const turn = new LoadThrottle(1000 / everyMs, new ThreadCounts(sharedCounts(1), 0), { nowMs: () => nowMs, sleep })
    .sender()
  const latencies = []
  for (const responseMs of responsesMs) {
    const sinceMs = await turn()
    nowMs += responseMs
    latencies.push(Math.round(nowMs - sinceMs!))
  }
  return latencies
}

for (const lateMs of [0, everyMs / 2, 3 * everyMs]) {
  t.test(`with a timer that is ${lateMs} ms late`, async t => {
    t.strictSame(await latenciesOf([2, 2, 2, 2], lateMs), [2, 2, 2, 2], 'a fast broker shows its own time')
    t.strictSame(await latenciesOf([30, 2, 2, 2, 2], lateMs), [30, 22, 14, 6, 2], 'a stall shows in what it delays')
    t.strictSame(await latenciesOf([15, 15, 15], lateMs), [15, 20, 25], 'the backlog of a slow broker grows')
  })
}
