/** A retrying consumer that may read no further ahead still gives its due retries their turn. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { roundBytesMax } from '../../../src/client/retries/partition-turns.ts'
import { openBroker } from '../../broker/kit.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { Stage } from '../share/kit.ts'

override(t, roundBytesMax, { all: 1 })

const broker = await openBroker(t)
/** It is one batch, and takes a minute unless the retry overtakes it. */
const [backlog, messageMs] = [600, 100]

t.test('only retries overtake the backlog, and all partitions go on after the round', { timeout: 300_000 }, async t => {
  const stage = new Stage(t, broker.address)
  const { client, name: topic, seen } = stage
  await client.admin().createTopic({ name: topic, partitions: 2 })
  await stage.send(Array.from({ length: backlog }, () => 'a'))
  client.retryingConsumer({ group: topic, topics: [topic], backOff: '10ms' }).forEach(async message => {
    if (message.attempt > 1) seen.push('retry')
    else if (message.partition === 1) seen.push('other')
    else if (seen.push('backlog') === 1) {
      // This arrives before the retry, and is larger than what a consumer fetches ahead.
      const value = Buffer.alloc(10_000)
      await client.producer().sendBatch(Array.from({ length: backlog }, () => ({ topic, partition: 1, value })))
      throw new Error('a passing error')
    } else if (!seen.includes('retry')) await sleep(messageMs)
  })
  await stage.saw('retry', 'other')
  t.ok(seen.indexOf('retry') < backlog, 'the retry has overtaken the backlog')
  t.equal(seen.indexOf('other'), backlog + 1, 'the other partition has waited for the end of the round')
  await stage.send(['a'])
  await until(() => seen.length === 2 * backlog + 2, 'both partitions are read to their ends')
})
