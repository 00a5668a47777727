/** Consumers that meet an internal topic, by a pattern or by its name. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { groupsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { apis } from '../../src/protocol/apis.ts'
import { quietKafka } from '../system/kafka-clients/checks.ts'
import { until } from '../support/until.ts'
import { openBroker, openClient, temporaryFolder } from './kit.ts'
import type { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic, fetchFrom, partitionsOf } from './requests.ts'

async function createGroupsTopic (client: RawClient): Promise<void> {
  await until(async () =>
    (await client.call(apis.findCoordinator, 3, { key: 'group', keyType: 0 })).errorCode === ErrorCode.NONE
  )
}

t.test('kafkajs consumes all topics by a pattern, and the log says why an internal one is empty', async t => {
  const loggingFile = join(await temporaryFolder(t), 'log')
  const broker = await openBroker(t, { loggingFile, loggingLevel: 'warn', threads: 1 })
  const client = await openClient(t, broker)
  await createGroupsTopic(client)
  await createTopic(client, 'orders')
  await append(client, 'orders', 0, batchOf(['first']))
  const consumer = quietKafka(broker.address).consumer({ groupId: 'all', maxWaitTimeInMs: 100 })
  t.teardown(async () => await consumer.disconnect())
  const seen: string[] = []
  consumer.on('consumer.crash', ({ payload }) => seen.push(payload.error.message))
  await consumer.subscribe({ topics: [/.*/], fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => {
      seen.push(String(message.value))
    }
  })
  await until(() => seen.length > 0)
  t.same(seen, ['first'])
  await consumer.disconnect()
  await broker.close()
  const warnings = readFileSync(loggingFile, 'utf8').split('\n').filter(line => line.includes('an internal topic'))
  t.match(warnings, { length: 1, 0: /"topic":"__consumer_offsets".*OffsetFetch/ })
})

t.test("Kafka's Java client, whose patterns leave out internal topics, gets an error", async t => {
  const client = await openClient(t, await openBroker(t))
  await createGroupsTopic(client)
  await client.call(apis.apiVersions, 3, { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4.3.1' })
  const fetched = partitionsOf(await fetchFrom(client, [{ topic: groupsTopic.name }]))
  t.match(fetched.get(`${groupsTopic.name}/0`), { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
})
