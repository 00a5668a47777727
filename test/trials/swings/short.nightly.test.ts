/** A short round of `npm run trial swings -- --forced`, which asserts nothing about time. */
import t from 'tap'
import { openRelease, withoutRelease } from '../last-release.ts'
import { runTrial } from './trial.ts'

t.test('replicas move between threads beside a broker of the last release', { skip: withoutRelease }, async t => {
  const outcome = await runTrial({
    swings: 3,
    swingMs: 0,
    warmUpMs: 0,
    partitions: 12,
    perSecond: 100,
    threads: 2,
    turnMs: 0,
    forced: { atOnce: 4, pauseMs: 100 },
    earlierRoot: openRelease().root,
    // A busy machine must not cause elections by itself.
    flags: ['--raft-heartbeat-rtt', '8', '--raft-election-rtt', '80']
  })
  t.equal(outcome.movesMs.length, 3 * 2 * 12, 'two brokers have moved all replicas three times')
  t.ok(outcome.sent > 0)
  t.equal(outcome.changedLeaders, 0)
  t.same(outcome.swings.map(({ elections }) => elections), [0, 0, 0])
})
