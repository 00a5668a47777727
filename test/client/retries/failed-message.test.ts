/** Which clock decides when a failed message is due. */
import t from 'tap'
import { programClock } from '../../../src/base/host/program-time.ts'
import { type Failure, messageOf } from '../../../src/client/retries/failed-message.ts'
import { retryNames } from '../../../src/client/retries/retry-names.ts'

const position = { topic: 'mail', partition: 0, offset: 0, timestamp: 0 }
const message = { ...position, key: null, value: null, headers: {}, attempt: 1, firstFailure: null }
const [atMs, waitMs, passedMs] = [Date.UTC(2001, 0), 30_000, 700]
const failure: Failure = { message, names: retryNames('mail', 'senders'), error: 'no', atMs, monotonicMs: 0, waitMs }

t.test("a retry names the rest of its wait, and a date only for a test's clock", async t => {
  t.capture(programClock, 'monotonicMs', () => passedMs)
  const delayOf = (isPostponed: boolean, hasTestClock: boolean): unknown =>
    Object.entries(messageOf({ ...failure, isPostponed }, { aheadMs: 0, hasTestClock }).headers!)
      .filter(([name]) => name.startsWith('ringmq-de'))
  const rest = [['ringmq-delay-ms', String(waitMs - passedMs)]]
  t.same(delayOf(false, false), rest)
  t.same(delayOf(true, true), rest)
  t.same(delayOf(false, true), [['ringmq-deliver-at', String(atMs + waitMs)]])
})
