/** The dialogs of topics and their messages. */
import type { Case } from './case.ts'
import { send, valuesIn } from './messages.ts'

const confirmation = 'Type the name to confirm'
const tiering = 'remote.storage.enable'

export const cases: readonly Case[] = [{
  dialog: 'topics/topic-actions Truncate',
  title: 'keeps the messages that arrive after its preview',
  async run (t, { tab, client, createTopic }) {
    await createTopic('truncated')
    await send(client, 'truncated', 'a', 'b')
    await tab.open('/ui/topics/truncated/settings', 'Delete messages')
    await send(client, 'truncated', 'c')
    await tab.fill({ [confirmation]: 'truncated' })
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
}, {
  dialog: 'topics/topic-actions Truncate',
  title: 'spares a new topic of the same name',
  async run (t, { tab, client, createTopic }) {
    await createTopic('reborn')
    await send(client, 'reborn', 'old')
    await tab.open('/ui/topics/reborn/settings', 'Delete messages')
    await client.admin().deleteTopic('reborn')
    await createTopic('reborn')
    await send(client, 'reborn', 'new', 'newer')
    await tab.fill({ [confirmation]: 'reborn' })
    await tab.confirmChanged('Delete messages')
    t.same(await valuesIn(client, 'reborn'), ['new', 'newer'])
  }
}, {
  dialog: 'topics/topic-actions CreateTopic',
  title: 'replaces no topic',
  async run (t, { tab, client, createTopic }) {
    await tab.open('/ui/topics', 'Create topic')
    await tab.fill({ Name: 'taken', Partitions: '2' })
    await createTopic('taken')
    await t.rejects(tab.confirm('Create'), /exists/)
    t.equal((await client.admin().getTopicInfo('taken')).partitions.length, 1)
  }
}, {
  dialog: 'topics/topic-actions DeleteTopic',
  title: 'names all that goes, and asks again for what is new',
  async run (t, { tab, client, createTopic, topicNames }) {
    const topic = 'doomed'
    await createTopic(topic)
    await tab.open(`/ui/topics/${topic}/settings`, 'Delete topic')
    await tab.fill({ [confirmation]: topic })
    await send(client, topic, 'a', 'b')
    t.match(await tab.confirmChanged('Delete topic'), /Messages\s+2/)
    await tab.action.getByLabel(/^Also delete/).check()
    await client.producer().send({ topic, value: 'later', delay: '1h' })
    await client.delayedProducer().setSchedule('nightly', { topic, value: 'run' }, { every: '1d' })
    await client.admin().resetOffsets('doomed-reader', { topic, to: 'earliest' })
    t.match(await tab.confirmChanged('Delete topic'), /Delayed messages\s+1\s+Schedules\s+nightly.*doomed-reader/s)
    await tab.audit()
    await send(client, topic, 'c')
    await tab.confirm('Delete topic')
    t.notOk((await topicNames()).includes(topic))
  }
}, {
  dialog: 'topics/topic-actions EditSetting',
  title: 'shows what a lower retention deletes',
  async run (t, { tab, client }) {
    const [topic, hourMs] = ['aged', 3_600_000]
    await client.admin().createTopic({ name: topic, partitions: 1, config: { 'cleanup.policy': 'compact' } })
    const messages = [5, 4, 3, 0].map(age => ({
      topic,
      key: `${age}`,
      value: 'x',
      timestamp: Date.now() - age * hourMs
    }))
    const { offset } = (await client.producer().sendBatch(messages)).at(-1)!
    await client.admin().alterTopic(topic, { 'cleanup.policy': 'delete' })
    await tab.open(`/ui/topics/${topic}/settings`, 'Edit retention.ms')
    t.match(await tab.action.innerText(), 'deletes none')
    await tab.fill({ Value: '1h' })
    await tab.previewed()
    t.match(await tab.action.innerText(), `up to ${offset}`)
    t.match(await tab.action.innerText(), 'only with their whole file')
    await client.admin().alterTopic(topic, { 'cleanup.policy': 'compact,delete' })
    t.match(await tab.confirmChanged('Save'), 'cleanup.policy has changed')
  }
}, {
  dialog: 'brokers/topic-defaults EditDefault',
  title: 'shows the topics that lose messages, and replaces no value that it did not show',
  async run (t, { tab, client, createTopic }) {
    await createTopic('inheriting')
    await client.admin().createTopic({ name: 'keeping', partitions: 1, config: { 'retention.ms': '30d' } })
    for (const topic of ['inheriting', 'keeping']) {
      await client.producer().send({ topic, value: 'x', timestamp: Date.now() - 2 * 86_400_000 })
    }
    await tab.open('/ui/brokers/defaults', 'Edit retention.ms')
    await tab.fill({ Value: '1d' })
    await client.admin().alterTopicDefaults({ 'retention.ms': '8d' })
    const text = await tab.confirmChanged('Save')
    t.match(text, 'inheriting')
    t.notMatch(text, 'keeping')
    await tab.fill({ Value: '' })
    await tab.confirm('Save')
  }
}, {
  dialog: 'topics/topic-actions AddPartitions',
  title: 'asks again if partitions have been added',
  async run (t, { tab, client, createTopic }) {
    await createTopic('widened')
    await tab.open('/ui/topics/widened/partitions', 'Add partitions')
    await tab.fill({ 'New number of partitions': '3' })
    await client.admin().addPartitions('widened', 2)
    t.match(await tab.confirmChanged('Add'), 'has 2 partitions')
    await tab.confirm('Add')
  }
}, {
  dialog: 'topics/topic-actions ReleaseSlots',
  title: 'deletes no message that it did not count',
  async run (t, { tab, client, createTopic }) {
    const topic = 'slotted'
    const order = async (value: string) =>
      await client.orderedProducer().sendOrdered({ orderKey: 'anna', message: { topic, value } })
    await createTopic(topic)
    await order('a')
    await tab.open(`/ui/topics/${topic}/partitions`, 'Release slots')
    await tab.action.getByLabel(/^Delete the messages/).check()
    await tab.fill({ [confirmation]: topic })
    await order('b')
    t.match(await tab.confirmChanged('Release slots'), /Messages to delete\s+2/)
    t.same(await valuesIn(client, topic), ['a', 'b'])
  }
}, {
  dialog: 'topics/tiering TurnOn',
  title: 'replaces no retention that it did not show',
  async run (t, { tab, client, createTopic }) {
    await createTopic('archived')
    await tab.open('/ui/topics/archived/settings', 'Turn on')
    await tab.fill({ 'Keep in total': '30d' })
    await client.admin().alterTopic('archived', { 'retention.ms': '-1' })
    t.match(await tab.confirmChanged('Turn on'), /to "-1"/)
    await tab.confirm('Turn on')
    t.has((await client.admin().getTopicInfo('archived')).config, { [tiering]: 'true' })
  }
}, {
  dialog: 'topics/tiering TurnOff',
  title: 'spares the archive of a new topic of the same name',
  async run (t, { tab, client }) {
    const create = async () =>
      await client.admin().createTopic({ name: 'tiered', partitions: 1, config: { [tiering]: 'true' } })
    await create()
    await tab.open('/ui/topics/tiered/settings', 'Turn off')
    await tab.fill({ [confirmation]: 'tiered' })
    await client.admin().deleteTopic('tiered')
    await create()
    await tab.confirmChanged('Delete the archive')
    t.has((await client.admin().getTopicInfo('tiered')).config, { [tiering]: 'true' })
  }
}, {
  dialog: 'messages/produce Produce',
  title: 'does not bring back a deleted topic',
  async run (t, { tab, client, createTopic, topicNames }) {
    await createTopic('vanished')
    await tab.open('/ui/topics/vanished/settings', 'Produce message')
    await client.admin().deleteTopic('vanished')
    await t.rejects(tab.confirm('Produce'), /vanished/)
    t.notOk((await topicNames()).includes('vanished'))
  }
}, {
  dialog: 'messages/produce Resend',
  title: 'does not create a mistyped topic',
  async run (t, { tab, client, createTopic, topicNames }) {
    await createTopic('resent')
    const [sent] = await send(client, 'resent', 'a')
    await tab.open(`/ui/topics/resent?message=0-${sent!.offset}`, 'Resend')
    await tab.fill({ Topic: 'resnet' })
    await t.rejects(tab.confirm('Send copy'), /resnet/)
    t.notOk((await topicNames()).includes('resnet'))
  }
}]
