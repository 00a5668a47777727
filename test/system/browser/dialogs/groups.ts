/** The dialogs of groups, dead letters, transactions and connections. */
import { RingMQ } from '../../../../src/index.ts'
import { blockGroup } from '../../../broker/monitor/blocked-group.ts'
import { lettersSoFar } from '../../../support/dead-letters.ts'
import { until } from '../../../support/until.ts'
import type { Case } from './case.ts'
import { send, valuesIn } from './messages.ts'

const offsetsOf = async (client: RingMQ, group: string): Promise<Record<string, number>> =>
  Object.fromEntries((await client.admin().getGroupInfo(group))?.offsets.map(one => [one.topic, one.offset]) ?? [])

export const cases: readonly Case[] = [{
  dialog: 'groups/group-actions ResetOffsets',
  title: 'skips no message that arrives after its preview, and overwrites no newer commit',
  async run (t, { tab, client, createTopic }) {
    const topic = 'skipped'
    await createTopic(topic)
    const [first, second] = await send(client, topic, 'a', 'b')
    await client.admin().resetOffsets('skipper', { topic, to: { offset: first!.offset } })
    await tab.open('/ui/groups/skipper', 'Reset offsets')
    await tab.action.getByLabel('Reset to').selectOption('The end')
    await tab.previewed()
    await client.admin().resetOffsets('skipper', { topic, to: { offset: second!.offset } })
    t.match(await tab.confirmChanged('Reset'), 'Messages to skip: 1')
    await send(client, topic, 'c')
    await tab.confirm('Reset')
    t.same(await offsetsOf(client, 'skipper'), { [topic]: second!.offset + 1 })
  }
}, {
  dialog: 'groups/group-actions ResetOffsets',
  title: 'does not rewind a retry topic',
  async run (t, { tab, client, createTopic }) {
    const topics = ['rewound', 'rewound.rewinder.retry']
    for (const topic of topics) {
      await createTopic(topic)
      await send(client, topic, 'a')
      await client.admin().resetOffsets('rewinder', { topic, to: 'latest' })
    }
    const before = await offsetsOf(client, 'rewinder')
    await tab.open('/ui/groups/rewinder', 'Reset offsets')
    await tab.action.getByLabel('Reset to').selectOption('Some time ago')
    await tab.confirm('Reset')
    t.same(await offsetsOf(client, 'rewinder'), { ...before, rewound: before.rewound! - 1 })
  }
}, {
  dialog: 'groups/group-actions DeleteGroup',
  title: 'deletes no offsets that it did not show',
  async run (t, { tab, client, createTopic }) {
    await Promise.all([createTopic('forgotten'), createTopic('joined')])
    await client.admin().resetOffsets('forgetter', { topic: 'forgotten', to: 'latest' })
    await tab.open('/ui/groups/forgetter', 'Delete')
    await client.admin().resetOffsets('forgetter', { topic: 'joined', to: 'latest' })
    t.match(await tab.confirmChanged('Delete offsets'), 'position in 2 partitions')
    await tab.action.getByLabel('What to delete').selectOption('Its offsets of forgotten')
    await tab.confirm('Delete offsets')
    t.same(Object.keys(await offsetsOf(client, 'forgetter')), ['joined'])
  }
}, {
  dialog: 'groups/group-actions EditSetting',
  title: 'asks again before it replaces a value that it did not show',
  async run (t, { tab, client, createTopic }) {
    const name = 'share.delivery.count.limit'
    await createTopic('tuned')
    await client.admin().resetOffsets('tuner', { topic: 'tuned', to: 'latest', share: true })
    await tab.open('/ui/groups/tuner/settings', `Edit ${name}`)
    await tab.fill({ Value: '7' })
    await client.admin().alterGroup('tuner', { [name]: '6' })
    t.match(await tab.confirmChanged('Save'), /to "6"/)
    await tab.confirm('Save')
    await tab.page.getByRole('row', { name }).getByText('7', { exact: true }).waitFor()
  }
}, {
  dialog: 'groups/blocked-keys RetryNow',
  title: 'says so if its message has been skipped',
  async run (t, { tab, client }) {
    await blockGroup(t, client, 'anna', 2)
    await tab.open('/ui/groups/accounts', 'Retry now: offset 1 of transfers/0')
    await client.admin().skipMessage('accounts', { topic: 'transfers', partition: 0, offset: 1 })
    await tab.confirm('End the wait')
    t.equal(await tab.page.getByRole('status').innerText(), 'Nothing was waiting.')
  }
}, {
  dialog: 'groups/blocked-keys Skip',
  title: "does not skip the key's next message",
  async run (t, { tab, client, createTopic }) {
    const [group, topic] = ['stuck', 'blocked']
    await createTopic(topic)
    const [first, second] = await client.producer().sendBatch(
      ['a', 'b', 'c'].map(value => ({ topic, key: 'k', value }))
    )
    const consumer = client.shareConsumer({ group, topics: [topic], orderBy: 'key', onError: () => {} })
    const running = consumer.forEach(() => Promise.reject(new Error('it fails')))
    const isBlockedAt = async (wanted: number) =>
      (await client.admin().listBlockedKeys(group).catch(() => [])).some(({ offset }) => offset === wanted)
    await until(async () => await isBlockedAt(first!.offset))
    await tab.open(`/ui/groups/${group}`, `Skip offset ${first!.offset} of ${topic}/0`)
    await client.admin().skipMessage(group, { topic, partition: 0, offset: first!.offset })
    await until(async () => await isBlockedAt(second!.offset))
    await t.rejects(tab.confirm('Skip message'), /Failed/)
    t.ok(await isBlockedAt(second!.offset))
    await consumer.close()
    await running
  }
}, {
  dialog: 'dead-letters Settle',
  title: 'drops only the letters that it has counted, while a consumer keeps failing',
  async run (t, { tab, client, createTopic }) {
    const [group, topic] = ['failing', 'failed']
    const letters = async () => await lettersSoFar(client, group, topic)
    const fail = async (...values: string[]): Promise<void> => {
      await send(client, topic, ...values)
      await until(async () => (await letters()).some(({ value }) => String(value) === values.at(-1)))
    }
    await createTopic(topic)
    const consumer = client.retryingConsumer({ group, topics: [topic], retry: { maxRetries: 0 } })
    const running = consumer.forEach(() => Promise.reject(new Error('it fails')))
    await fail('a', 'b', 'c')
    await tab.open(`/ui/dead-letters/${topic}/${group}`, /^Drop all/)
    await client.deadLetters({ group, topic }).drop({ ids: [(await letters())[0]!.id] })
    t.match(await tab.confirmChanged('Drop'), '2 letters')
    await fail('d', 'e')
    await tab.confirm('Drop')
    t.same((await letters()).map(({ value }) => String(value)), ['d', 'e'])
    await consumer.close()
    await running
  }
}, {
  dialog: 'transactions AbortTransaction',
  title: "spares the producer's next transaction",
  async run (t, { tab, client, createTopic }) {
    const topic = 'booked'
    await createTopic(topic)
    const producer = client.producer({ transactionalId: 'booker' })
    await producer.transaction(async transaction => {
      await transaction.send({ topic, value: 'slow' })
      await tab.open('/ui/transactions', 'Abort booker')
    })
    await producer.transaction(async transaction => {
      await transaction.send({ topic, value: 'healthy' })
      t.match(await tab.confirmChanged('Abort'), 'This is a later one')
    })
    await t.rejects(
      producer.transaction(async transaction => {
        await transaction.send({ topic, value: 'hanging' })
        await tab.confirmChanged('Abort')
        await tab.confirm('Abort')
      }),
      { code: /FENCED|EPOCH|ABORT/ }
    )
    t.same(await valuesIn(client, topic), ['slow', 'healthy'])
  }
}, {
  dialog: 'transactions Decide',
  title: 'does not undo a decision',
  async run (t, { tab, client, createTopic }) {
    const topic = 'halved'
    await createTopic(topic)
    const unknown = () => 'unknown' as const
    const listener = { executeLocalTransaction: unknown, checkLocalTransaction: unknown }
    const producer = client.transactionProducer({ group: 'halver', topics: [topic], listener })
    await producer.sendTransactional({ topic, value: 'half' })
    await tab.open('/ui/transactions', /^Roll back/)
    const { items: [half] } = await (await tab.page.request.get(`/api/v1/topics/${topic}/half`)).json()
    await tab.page.evaluate(
      `fetch('/api/v1/topics/${topic}/half/${half.id}/commit', { method: 'POST' }).then(() => {})`
    )
    await t.rejects(tab.confirm('Roll back'), /Failed/)
    await until(async () => (await valuesIn(client, topic)).includes('half'))
  }
}, {
  dialog: 'connections Close',
  title: 'spares the next connection of its client',
  async run (t, { tab, address, folder }) {
    const connect = async (): Promise<RingMQ> => {
      const client = new RingMQ({ brokers: address, clientId: 'visitor', ...folder.login() })
      await client.admin().listTopics()
      return client
    }
    const first = await connect()
    await tab.visit('/ui/connections?filter=visitor')
    await tab.control(/^Close the connection/, tab.page.getByRole('row', { name: 'visitor' }).first()).click()
    await first.close()
    const second = await connect()
    await t.rejects(tab.confirm('Disconnect'), /Failed/)
    await second.close()
  }
}]
