/** A backlog in one partition of a retrying consumer holds up neither due retries nor other partitions. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { Stage } from '../share/kit.ts'

t.jobs = 3

const broker = await openBroker(t)
/** It takes over half a minute, and is larger than what a consumer fetches ahead. */
const [backlog, valueBytes, messageMs] = [900, 10_000, 40]

for (const [concurrency, maxMessages] of [[1, 1000], [4, 1000], [1, 2]] as const) {
  t.test(`${concurrency} at a time, in batches of ${maxMessages}`, async t => {
    const stage = new Stage(t, broker.address)
    const { client, name: topic, seen } = stage
    await client.admin().createTopic({ name: topic, partitions: 2 })
    const value = Buffer.alloc(valueBytes)
    await client.producer().sendBatch(Array.from({ length: backlog }, () => ({ topic, partition: 0, value })))
    const offsets: number[] = []
    client.retryingConsumer({ group: topic, topics: [topic], backOff: '10ms', maxMessages }).forEach(async message => {
      if (message.attempt > 1) seen.push('retry')
      else if (message.partition === 1) seen.push('other')
      else if (offsets.push(message.offset) === 1) throw new Error('a passing error')
      else await sleep(messageMs * concurrency)
    }, { concurrency })
    await until(() => offsets.length > 0)
    await stage.send(['a1'], 1)
    await stage.saw('retry', 'other')
    const count = offsets.length
    t.ok(count < backlog - concurrency, 'both have overtaken the backlog')
    await until(() => offsets.length > count + 4, 'the backlog goes on')
    t.equal(new Set(offsets).size, offsets.length, 'no message runs twice')
  })
}
