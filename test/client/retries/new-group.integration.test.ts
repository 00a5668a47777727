/** What a retrying consumer reads of a retry topic that a deleted group of the same name has left. */
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { connect, deadLettersOf, run } from './kit.ts'

t.jobs = 3

const broker = await openBroker(t)
const client = connect(t, broker)
const admin = client.admin()

for (const fate of ['kept', 'deleted', 'replaced']) {
  t.test(`a redriven message whose original is ${fate} comes once`, async t => {
    const name = `orders-${fate}`
    const options = { group: name, topics: [name], retries: 0 }
    await admin.createTopic({ name, partitions: 1 })
    await client.producer().sendBatch(['a', 'b'].map(value => ({ topic: name, value })))
    const first = run(t, client, options, ({ offset }) => {
      if (offset === 0) throw new Error('down')
    })
    await until(async () => first.seen.length === 2 && (await deadLettersOf(client, name, name)).length === 1)
    await first.stop()
    await admin.deleteGroup(name)
    if (fate === 'deleted') await admin.deleteRecords(name, { 0: 1 })
    if (fate === 'replaced') {
      await admin.deleteTopic(name)
      await admin.createTopic({ name, partitions: 1 })
      await connect(t, broker).producer().send({ topic: name, value: 'b' })
    }
    await client.deadLetters({ group: name, topic: name }).redrive({ all: true })
    const second = run(t, client, options, () => {})
    await until(async () => (await admin.getGroupInfo(name))?.offsets.filter(({ offset }) => offset > 0).length === 2)
    await until(() => second.seen.includes('b/1'))
    await second.stop()
    t.same(second.seen.sort(), ['a/1', 'b/1'])
  })
}
