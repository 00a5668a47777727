/** The dialogs of topics and their messages. */
import type { RingMQ } from '../../../../src/index.ts'
import type { Case } from './case.ts'

const send = async (client: RingMQ, topic: string, ...values: string[]) =>
  await client.producer().sendBatch(values.map(value => ({ topic, value })))
const valuesIn = async (client: RingMQ, topic: string): Promise<string[]> =>
  (await Array.fromAsync(client.reader({ topic, until: 'end' }))).map(({ value }) => String(value))

export const cases: readonly Case[] = [{
  dialog: 'topics/topic-actions Truncate',
  title: 'keeps the messages that arrive after its preview',
  async run (t, { tab, client, createTopic }) {
    await createTopic('truncated')
    await send(client, 'truncated', 'a', 'b')
    await tab.open('/ui/topics/truncated/settings', 'Delete messages')
    await send(client, 'truncated', 'c')
    await tab.fill({ 'Type the name to confirm': 'truncated' })
    await tab.confirm('Delete messages')
    t.same(await valuesIn(client, 'truncated'), ['c'])
  }
}, {
  dialog: 'topics/topic-actions EditSetting',
  title: 'asks again before it replaces a value that it did not show',
  async run (t, { tab, client, createTopic }) {
    const name = 'max.message.bytes'
    const stored = async () => (await client.admin().getTopicInfo('edited')).config[name]
    await createTopic('edited')
    await tab.open('/ui/topics/edited/settings', `Edit ${name}`)
    await tab.fill({ Value: '3000' })
    await client.admin().alterTopic('edited', { [name]: '2000' })
    t.match(await tab.confirmChanged('Save'), /to "2000"/)
    await tab.audit()
    t.equal(await stored(), '2000')
    await tab.confirm('Save')
    t.equal(await stored(), '3000')
  }
}]
