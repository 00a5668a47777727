/** What an operator sees of a broker whose syncs fail for a while: its log, its health and its exit code. */
import t from 'tap'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RingMQ } from '../../src/index.ts'
import { type Running, startRingmq } from '../cli/kit.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'

t.test('a failed sync is reported and repaired, and a stop before the repair is not clean', async t => {
  const folder = t.testdir()
  const [flag, dataDir, port] = [join(folder, 'fails'), join(folder, 'data'), await freePort()]
  const start = async (): Promise<Running> => {
    const flags = `--bind-port ${port} --jobs-port 0 --threads 1 --log-flush interval`.split(' ')
    const env = { NODE_OPTIONS: `--require "${join(import.meta.dirname, 'failing-syncs.cjs')}"`, FAILING_SYNCS: flag }
    const broker = startRingmq(['broker', '--data-dir', dataDir, ...flags], { env })
    t.teardown(() => {
      broker.child.kill('SIGKILL')
    })
    await broker.until(/is ready on/)
    return broker
  }
  const health = async (status: number): Promise<void> =>
    await until(async () => (await fetch(`http://127.0.0.1:${port}/health`)).status === status)
  const broker = await start()
  await using client = new RingMQ({ brokers: [`127.0.0.1:${port}`] })
  await client.admin().createTopic({ name: 't', partitions: 1 })
  const producer = client.producer()
  const sendToFailingDisk = async (value: string): Promise<void> => {
    writeFileSync(flag, '')
    await producer.send({ topic: 't', value })
    await health(503)
  }
  await client.reader({ topic: 't' }).fetch({ partition: 0, offset: 0 })

  await sendToFailingDisk('a')
  rmSync(flag)
  await health(200)
  await sendToFailingDisk('b')
  t.equal(await broker.end('SIGTERM'), 1)
  t.ok(existsSync(join(dataDir, 'meta/running')))
  const log = broker.stderr() + await broker.until(/$/)
  t.match(log, /"error".*"operation":"sync".*0\.log","code":"EIO".*a disk operation failed/)
  t.match(log, /"topic":"t".*replaced the files of a log/)
  t.match(log, /"error".*not all logs could be closed/)

  rmSync(flag)
  const again = await start()
  const { messages } = await client.reader({ topic: 't' }).fetch({ partition: 0, offset: 0 })
  t.same(messages.map(({ value }) => String(value)), ['a', 'b'])
  t.equal(await again.end('SIGTERM'), 0)
})
