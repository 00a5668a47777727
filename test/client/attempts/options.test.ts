/** The options of the failure policy, and the waits that follow from them. */
import t from 'tap'
import { checkedBackOff, waitMsAfter } from '../../../src/client/attempts/retry-rules.ts'
import { type Duration, PermanentError, RingMQ } from '../../../src/index.ts'
import { JobQueue, PermanentError as JobsPermanentError, Task } from '../../../src/jobs/index.ts'

const client = new RingMQ({ brokers: '127.0.0.1:1' })
t.teardown(async () => await client.close())
const random = (chance: number) => ({ next: () => chance, uint32: () => chance * 0xffff_ffff })
const group = { group: 'billing', topics: ['orders'] }
const workers = {
  plain: (options: object) => client.consumer({ ...group, ...options }),
  retrying: (options: object) => client.retryingConsumer({ ...group, ...options }),
  share: (options: object) => client.shareConsumer({ ...group, ...options }),
  task: (options: object) => new Task(new JobQueue(), { topic: 'mail', ...options })
}

t.test('a wait doubles, and no maximum or jitter undercuts the first one', async t => {
  const minutes = (backOff: Duration, failures: number, daysMax = 30): number[] =>
    [1, 0].map(chance =>
      waitMsAfter({ retries: 99, waits: checkedBackOff(backOff, daysMax) }, failures, 'no', random(chance))! /
      60_000
    )
  t.same([1, 2, 9].map(failures => minutes('4m', failures)), [[4, 5], [8, 10], [48, 60]])
  t.same([minutes('1h', 1), minutes('2h', 9), minutes('1d', 1, 1)], [[60, 75], [120, 150], [1440, 1440]])
})

t.test('bad data ends even endless retries', async t => {
  t.equal(
    waitMsAfter({ retries: Infinity, waits: checkedBackOff(0, 30) }, 1, new PermanentError(), random(0)),
    undefined
  )
  t.equal(PermanentError, JobsPermanentError)
})

t.test('a refusal says what to use instead', async t => {
  const refusals: Array<[keyof typeof workers, object, RegExp]> = [
    ['share', { retries: 1001 }, /^retries: 1001/],
    ['share', { backOff: '31d' }, /^backOff: .* to 30d/],
    ['retrying', { backOff: '31d' }, /^backOff: .* to 30d/],
    ['retrying', { backOff: '1s', retry: { initialDelay: '1s' } }, /^backOff replaces retry.initialDelay/],
    ['retrying', { backOff: () => 1, retry: { maxDelay: '1s' } }, /^backOff replaces retry.maxDelay/],
    ['retrying', { backOff: { type: 'fixed' } }, /or a function/],
    ['retrying', { retries: 7, retry: { maxRetries: 8 } }, /^retries replaces retry.maxRetries/],
    ['retrying', { retry: { initialDelay: '7m', maxDelay: '1m' } }, /^initialDelay: .*maxDelay of 1m/],
    ['retrying', { timeout: 0 }, /^timeout: 0/],
    ['retrying', { retryDelay: '1s' }, /takes backOff$/],
    ['retrying', { maxRetries: 1 }, /use retries$/],
    ['retrying', { retries: Infinity }, /only a share consumer takes Infinity.*postpone/],
    ['task', { retries: Infinity }, /only a share consumer takes Infinity.*postpone/],
    ['task', { retryDelay: '1s' }, /a Task takes backOff$/],
    ['plain', { timeout: '1s' }, /only a retrying consumer or a share consumer limits/],
    ['plain', { backOff: '1s' }, /takes backOff$/]
  ]
  for (const [kind, options, message] of refusals) {
    t.throws(() => workers[kind](options), { code: 'INVALID_ARGUMENT', message }, `${kind} ${message}`)
  }
})
