import t from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { until } from '../../support/until.ts'
import { connect, group, openNumbers } from '../consumer-kit.ts'

for (const kind of ['retryingConsumer', 'shareConsumer'] as const) {
  t.test(`a ${kind} goes on if its topic is deleted before the retry topic has copied its settings`, async t => {
    const { broker, client } = await openNumbers(t)
    const other = connect(t, broker)
    const { topicSettings } = Cluster.prototype
    let deletion: Promise<void> | undefined
    Cluster.prototype.topicSettings = async function (name) {
      await (deletion ??= other.admin().deleteTopic('numbers'))
      return await topicSettings.call(this, name)
    }
    t.teardown(() => {
      Cluster.prototype.topicSettings = topicSettings
    })
    const handled = Promise.withResolvers<string>()
    const work = ({ value }: { value: Buffer | null }): void => handled.resolve(String(value))
    const running = client[kind](group).forEach(work)
    const hasJoined = async (): Promise<boolean> =>
      (await other.admin().getGroupInfo(group.group))?.members?.length === 1
    await Promise.race([running, until(hasJoined, 'the consumer has joined')])
    await other.producer().send({ topic: 'numbers', value: 'lamp' })
    t.equal(await Promise.race([running, handled.promise]), 'lamp')
  })
}
