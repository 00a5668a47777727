/** On which threads a real broker runs its partitions, and what an operator sees of that. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Broker } from '../../src/index.ts'
import { runHere } from '../cli/in-process.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import { append, batchOf, createTopic, messagesOf, whenLed } from './requests.ts'

/** Leaves the setting at its default, which `openBroker` would not. */
const byDefault = { threads: 2, threadPlacement: undefined } as const

async function metric ({ address }: Broker, name: string): Promise<number[]> {
  // On a busy machine, reading the page without a pause is a load that keeps the broker from packing.
  await sleep(250)
  const page = await (await fetch(`http://${address}/metrics`)).text()
  const lines = new RegExp(`^ringmq_${name}(?:\\{thread="\\d+"\\})? (\\S+)$`, 'gm')
  return Array.from(page.matchAll(lines), ([, value]) => Number(value))
}

t.test('a new topic goes to the first thread, unless a setting says otherwise', async t => {
  const cases = [[{}, [4, 0]], [{ threadPlacement: 'spread' }, [2, 2]], [{ threadAddresses: true }, [2, 2]]] as const
  for (const [options, expected] of cases) {
    const broker = await openBroker(t, { ...byDefault, dataDir: await temporaryFolder(t), ...options })
    await createTopic(await openClient(t, broker), 'orders', 4)
    t.strictSame(await metric(broker, 'thread_partitions'), expected)
    await broker.close()
  }
})

t.test('a start spreads the partitions, and those that get work are packed again', async t => {
  const folder = await temporaryFolder(t)
  const loggingFile = join(folder, 'log')
  const options = { ...byDefault, dataDir: join(folder, 'data'), loggingFile, loggingLevel: 'info' } as const
  const first = await openBroker(t, options)
  const admin = await openClient(t, first)
  for (const topic of ['orders', 'idle']) await createTopic(admin, topic, 2)
  await first.close()

  const broker = await openBroker(t, { ...options, monitorIntervalMs: 1000 })
  const client = await openClient(t, broker)
  for (const topic of ['orders', 'idle']) await whenLed(client, topic)
  t.strictSame(await metric(broker, 'thread_partitions'), [2, 2])
  for (const partition of [0, 1]) await append(client, 'orders', partition, batchOf(['a']))
  await until(async () => String(await metric(broker, 'thread_partitions')) === '3,1', 'only orders has moved')
  await until(async () => (await metric(broker, 'active_threads'))[0] === 1)
  await until(async () => /1 active thread$/m.test((await runHere(t, ['top', '--broker', broker.address])).stdout))
  for (const partition of [0, 1]) t.strictSame(await messagesOf(client, 'orders', partition), [[0, 'a']])
  await broker.close()
  t.match(readFileSync(loggingFile, 'utf8'), /active on 2 of 2 threads[^]*active on 1 of 2 threads/)
})
