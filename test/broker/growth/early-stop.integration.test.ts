import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { startBroker } from '../../../src/broker/broker.ts'
import { RingMQ } from '../../../src/client/ringmq.ts'

t.test('a broker can stop cleanly as soon as it serves, without waiting for its partitions', async t => {
  const options = { dataDir: t.testdir(), port: 0, jobsPort: 0, threads: 1, loggingLevel: 'fatal' } as const
  {
    await using broker = await startBroker(options)
    await using client = new RingMQ({ brokers: broker.address, timeout: '120s' })
    await client.admin().createTopic({ name: 'wide', partitions: 100 })
  }
  const stopping = new AbortController()
  const hooks = { signal: stopping.signal, onServing: () => stopping.abort(), onUncleanStop: () => t.fail('unclean') }
  const loggingFile = join(options.dataDir, 'ringmq.log')
  await (await startBroker({ ...options, loggingLevel: 'info', loggingFile }, hooks)).close()
  t.same(readFileSync(loggingFile, 'utf8').match(/RingMQ is \w+/g), ['RingMQ is stopping'], 'it was never ready')
  t.ok(stopping.signal.aborted)
})
