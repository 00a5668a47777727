/** A slow key rate in real brokers. */
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { openBroker, temporaryFolder } from '../broker/kit.ts'
import { ringmq } from '../cli/kit.ts'

const daily = { keyRate: 1, keyPer: '1d' } as const

/** Returns the key of the next job that may start, and completes that job. */
async function runNext (client: RingMQ): Promise<string | undefined> {
  const job = await client.jobs().reserve('mail', { timeout: 0 })
  if (job) await client.jobs().complete(job)
  return job?.key
}

t.test('a manual clock advances by exactly one interval', async t => {
  const broker = await openBroker(t, { dataDir: 'memory', clock: 'manual' })
  await using client = new RingMQ({ brokers: broker.address })
  await client.jobs().setLimits('mail', daily)
  for (const text of ['first', 'next']) await client.jobs().put('mail', text, { key: 'anna' })
  t.equal(await runNext(client), 'anna')
  await broker.clock.advance(24 * 3_600_000 - 1)
  t.equal(await runNext(client), undefined)
  await broker.clock.advance(1)
  t.equal(await runNext(client), 'anna')
})

t.test('a key has had its job of the day before a backup, which another broker restores', async t => {
  const folder = await temporaryFolder(t)
  const restoreFrom = join(folder, 'store')
  const first = await openBroker(t, { dataDir: join(folder, 'first') })
  await using before = new RingMQ({ brokers: first.address })
  await before.jobs().setLimits('mail', daily)
  await before.jobs().put('mail', 'first', { key: 'anna' })
  t.equal(await runNext(before), 'anna')
  const { stdout } = await ringmq(['backup', 'create', '--store', restoreFrom, '--broker', first.address, '--json'])

  const restoreBackup = JSON.parse(String(stdout)).id as string
  const second = await openBroker(t, { dataDir: join(folder, 'second'), restoreFrom, restoreBackup })
  await using after = new RingMQ({ brokers: second.address })
  for (const key of ['anna', 'ben']) await after.jobs().put('mail', 'next', { key })
  t.equal(await runNext(after), 'ben')
  t.equal(await runNext(after), undefined)
})
