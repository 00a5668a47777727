/** The rates and holds of fairness keys meet the programs and the broker of version 0.5.0, which knows neither. */
import { join } from 'node:path'
import t from 'tap'
import * as library from '../../src/jobs/index.ts'
import { openBroker } from '../broker/kit.ts'
import { openRelease, withoutRelease } from '../compat/0.5.0/release.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { until } from '../support/until.ts'

const options = { skip: withoutRelease }
const rate = { keyRate: 1, keyPer: 60_000 }
const released = async (): Promise<typeof library> => await import(join(openRelease().root, 'src/jobs/index.ts'))
const queueAt = async ({ JobQueue, BrokerStorage }: typeof library, brokers: string) =>
  await new JobQueue({ storage: new BrokerStorage({ brokers }) }).start()

t.test('an older program sets, reads and removes other limits, and works under a key rate', options, async t => {
  const { address } = await openBroker(t, { clock: 'manual' })
  await using queue = await queueAt(library, address)
  await using old = await queueAt(await released(), address)
  await queue.setLimits('mail', rate)
  await old.setLimits('mail', { concurrency: 5 })
  t.strictSame(await queue.limits('mail'), { ...rate, concurrency: 5 })
  for (const body of ['first', 'second']) await old.put('mail', body, { key: 'anna' })
  await old.delete((await old.reserve('mail'))!)
  t.equal(await old.reserve('mail', { timeout: 0 }), undefined)
  t.strictSame(await old.limits('mail'), { concurrency: 5 })
  await old.setLimits('mail', {})
  t.strictSame(await queue.limits('mail'), rate)
})

t.test('an older program has a SQLite file open when its first key rate is set', options, async t => {
  const file = { path: join(t.testdir(), 'jobs.db'), flush: 'os' } as const
  const { JobQueue, SQLiteStorage } = await released()
  await using old = await new JobQueue({ storage: new SQLiteStorage(file) }).start()
  await using queue = await new library.JobQueue({ storage: new library.SQLiteStorage(file) }).start()
  await queue.setLimits('mail', { concurrency: 5 })
  t.strictSame(await old.limits('mail'), { concurrency: 5 })
  await queue.setLimits('mail', rate)
  await t.rejects(old.setLimits('mail', {}), { code: 'STORAGE_FAILED', message: /newer version/ })
})

t.test('an older broker gets a key rate, and a hold in one batch with a result', options, async t => {
  const broker = await BrokerProcess.start({ dataDir: t.testdir(), root: openRelease().root })
  t.teardown(async () => await broker.kill())
  await using queue = await queueAt(library, broker.address)
  const refusal = (name: string) => ({ code: 'NOT_SUPPORTED', message: `${name} needs feature level 17` })
  await t.rejects(queue.setLimits('mail', rate), refusal('keyRate'))
  await queue.setLimits('mail', { concurrency: 5 })

  const errors: unknown[] = []
  const task = new library.Task<string>(queue, {
    topic: 'mail',
    concurrency: 2,
    onError: error => errors.push(error),
    handler: (text, { postpone }) => {
      if (text === 'held') postpone('1h', { holdKey: true })
      return 'sent'
    }
  })
  const [held, other] = [await task.put('held', { key: 'anna' }), await task.put('other', { keep: '1h' })]
  task.start()
  t.has(await task.waitFor(other), { state: 'done', result: 'sent' })
  await until(async () => (await queue.peek(held))?.state === 'delayed', 'the job is postponed without its hold')
  t.match(errors, [refusal('holdKey')])
})
