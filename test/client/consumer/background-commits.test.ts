/** Tests the order of background commits and the bound on uncommitted work, with responses that the test controls. */
import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import { BackgroundCommits, backgroundLimits } from '../../../src/client/consumer/batches/background-commits.ts'
import type { NextOffset } from '../../../src/client/consumer/consumed-message.ts'
import { FinishedOffsets } from '../../../src/client/consumer/finished-offsets.ts'
import type { Reading } from '../../../src/client/consumer/reading.ts'
import { BrokerError } from '../../../src/client/errors/broker-error.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'

const lagMsMax = 1000
const at = (offset: number): NextOffset[] => [{ topic: 'numbers', partition: 0, offset }]

/** Returns a pass that has waited for the commit of offset 1, and whose request for offset 2 is in flight. */
async function open (t: Test) {
  const clock = { ms: systemClock.monotonicMs() }
  override(t, systemClock, { monotonicMs: () => clock.ms })
  override(t, backgroundLimits, { gatherMs: 0, lagMsMax })
  const requests: Array<PromiseWithResolvers<void> & { offset: number }> = []
  const failures: unknown[] = []
  const commit = async (_generation: unknown, [next]: NextOffset[]): Promise<void> => {
    requests.push({ ...Promise.withResolvers<void>(), offset: next!.offset })
    await requests.at(-1)!.promise
  }
  const offsets = { finished: new FinishedOffsets(), giveUp: new AbortController().signal }
  const reading = { member: { commit }, offsets, feed: { fail: (error: unknown) => failures.push(error) } }
  const commits = new BackgroundCommits(reading as unknown as Reading, Infinity, () => {})
  const done = async (offset: number): Promise<void> => await commits.advance(at(offset), clock.ms)
  const nextRequest = async () => await until(() => requests.length > 0).then(() => requests.shift()!)
  await Promise.all([done(1), nextRequest().then(({ resolve }) => resolve())])
  await done(2)
  return { commits, clock, requests, failures, done, nextRequest, inFlight: await nextRequest() }
}

t.test('the retry after an outage has the latest offset', async t => {
  const { done, inFlight, nextRequest } = await open(t)
  await done(3)
  await done(4)
  inFlight.reject(new BrokerError(ErrorCode.COORDINATOR_NOT_AVAILABLE))
  t.equal((await nextRequest()).offset, 4)
})

t.test("the program's commit follows the request in flight, and no earlier batch follows it", async t => {
  const { commits, done, inFlight, nextRequest, requests } = await open(t)
  await done(3)
  const own = commits.replace(at(0))
  await setImmediate()
  t.equal(requests.length, 0)
  inFlight.resolve()
  const request = await nextRequest()
  t.equal(request.offset, 0)
  request.resolve()
  await Promise.all([own, commits.finish()])
  t.equal(requests.length, 0)
})

t.test('batches wait while a commit is overdue, and go on after it', async t => {
  const { clock, done, inFlight, nextRequest } = await open(t)
  clock.ms += lagMsMax + 1
  const third = done(3)
  t.equal(await Promise.race([third, setImmediate('waits')]), 'waits')
  inFlight.resolve()
  const request = await nextRequest()
  t.equal(request.offset, 3)
  request.resolve()
  await third
  await done(4)
  t.equal((await nextRequest()).offset, 4)
})

t.test("a batch that waits for its commit does not overwrite the program's later one", async t => {
  const { commits, clock, done, inFlight, nextRequest, requests } = await open(t)
  clock.ms += lagMsMax + 1
  const both = Promise.all([done(3), commits.replace(at(0))])
  inFlight.resolve()
  const request = await nextRequest()
  t.equal(request.offset, 0)
  request.resolve()
  await both
  t.equal(requests.length, 0)
})

t.test('a refusal ends the pass, and leaves nothing for the next one', async t => {
  const { commits, done, inFlight, failures } = await open(t)
  const refusal = { code: 'ILLEGAL_GENERATION' }
  inFlight.reject(new BrokerError(ErrorCode.ILLEGAL_GENERATION))
  await t.rejects(commits.finish(), refusal)
  t.match(failures, [refusal], 'an idle consumer learns of it')
  await t.rejects(done(3), refusal)
  t.equal(commits.overlaps(at(3)), false)
})
