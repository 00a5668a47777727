/** The SDK and the HTTP API say the same about a limit of the job queue. */
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { jobBounds } from '../../src/protocol/domain/job-bounds.ts'
import { openBroker } from '../broker/kit.ts'
import { apiOf } from '../console/api/kit.ts'
import { override } from '../support/override.ts'

t.test('a refusal names what the call adds, and can be retried', async t => {
  override<{ pausedTubesMax: number }>(t, jobBounds, { pausedTubesMax: 1 })
  const { address } = await openBroker(t, { threads: 1, httpConsole: 'auto' })
  const sdk = new RingMQ({ brokers: address, timeout: '1m' })
  t.teardown(async () => await sdk.close())
  const queue = sdk.jobs()
  await queue.pause('first', { force: true })
  await t.rejects(queue.pause('second', { force: true }), {
    code: 'QUEUE_FULL',
    canRetry: true,
    message: /no more pauses: at most 1/
  })
  t.match(await apiOf(address)('POST /tubes/second/pause?force=true', {}), { status: 409, json: { canRetry: true } })
})
