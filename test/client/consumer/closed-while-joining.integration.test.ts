import t from 'tap'
import { Connection } from '../../../src/client/cluster/connection.ts'
import { apiVersions, ownSoftware } from '../../../src/protocol/apis/api-versions.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { joinGroup } from '../../../src/protocol/apis/join-group.ts'
import { until } from '../../support/until.ts'
import { group, numbers, openNumbers, put } from '../consumer-kit.ts'

for (const groupProtocol of ['classic', 'consumer'] as const) {
  for (const transactionalId of [undefined, 'static']) {
    const kind = `${transactionalId ?? 'dynamic'} member of the ${groupProtocol} protocol`
    t.test(`a ${kind} leaves its group if it is closed before the response to its first join`, async t => {
      const { client } = await openNumbers(t)
      const consumer = client.retryingConsumer({ ...group, groupProtocol, transactionalId })
      const { request } = Connection.prototype
      t.teardown(() => {
        Connection.prototype.request = request
      })
      Connection.prototype.request = async function (this: Connection, ...args: Parameters<typeof request>) {
        const response = await request.apply(this, args)
        if (args[0].key !== joinGroup.key && args[0].key !== consumerGroupHeartbeat.key) return response
        Connection.prototype.request = request
        consumer.close()
        // The response is one round trip late, and is lost if the consumer closes the connection meanwhile.
        await this.request(apiVersions, 3, ownSoftware)
        return response
      } as typeof request
      await consumer.forEach(() => {})
      await t.resolves(client.admin().resetOffsets(group.group, { topic: 'numbers', to: 'earliest' }))
    })
  }
}

t.test('a static member leaves its group if it is closed while its first join waits for another member', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(1))
  const [began, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  client.consumer(group).run(async () => {
    began.resolve()
    await ended.promise
  })
  await began.promise
  const memberCount = async (): Promise<number | undefined> =>
    (await client.admin().getGroupInfo(group.group))?.members?.length
  const consumer = client.retryingConsumer({ ...group, transactionalId: 'static' })
  consumer.forEach(() => {})
  await until(async () => await memberCount() === 2, 'the coordinator has the join')
  await consumer.close()
  t.equal(await memberCount(), 1)
  ended.resolve()
})
