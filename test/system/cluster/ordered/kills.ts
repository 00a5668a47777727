/**
 * Leaders die while a program sends ordered messages without waiting for the answers: each is stored once, and each
 * group in the order of the calls.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { RingMQ } from '../../../../src/index.ts'
import { recordsIn } from '../../../client/transaction-kit.ts'
import { Killer } from '../delayed/killer.ts'
import type { Stage } from '../delayed/stage.ts'

const groups = Array.from({ length: 100 }, (_, i) => `customer-${i}`)
const perSecond = 2000
/** Leaders die more often than while messages are due: nothing has to be waited for. */
const killsPace = 0.2
/** Of a group. */
const inFlightMax = 20

export async function killLeadersOfGroups (stage: Stage): Promise<string> {
  const each = Math.ceil(stage.options.messages / groups.length)
  const pauseMs = 1000 * inFlightMax * groups.length / perSecond
  await using topic = await stage.createTopic('ordered')
  await using client = new RingMQ({ brokers: stage.cluster.addresses, timeout: 120_000 })
  const producer = client.orderedProducer()
  const write = async (messageGroup: string): Promise<void> => {
    for (let sent = 0; sent < each;) {
      const values = Array.from({ length: Math.min(inFlightMax, each - sent) }, () => String(sent++))
      const [first, ...others] = values
      await Promise.all([
        producer.sendSingleOrderedMessage(topic.name, messageGroup, messageGroup, first!),
        producer.sendMessageGroupBatch(topic.name, messageGroup, others.map(value => ({ value }))),
        pause(stage.below(2 * pauseMs))
      ])
    }
  }
  await using killer = new Killer(
    stage,
    async () => await stage.someLeader(topic),
    Math.min(killsPace, each * groups.length / perSecond / 10)
  )
  await Promise.all(groups.map(write))
  await killer.end()
  const records = Map.groupBy(await recordsIn(stage.cluster.addresses[0]!, topic.name), ({ key }) => key)
  const problems = groups.flatMap(group => {
    const stored = records.get(group) ?? []
    const wrong = stored.findIndex(({ value, partition }, i) =>
      value !== String(i) || partition !== stored[0]!.partition
    )
    if (wrong === -1 && stored.length === each) return []
    return [
      `${group}: ${stored.length} of ${each} messages; from ${wrong} on ${
        stored.slice(Math.max(0, wrong)).slice(0, 10).map(({ value, partition, offset }) =>
          `${value} at ${partition}/${offset}`
        ).join(', ')
      }`
    ]
  })
  if (problems.length > 0) throw new Error(`the order is wrong:\n${problems.join('\n')}`)
  return `${each * groups.length} messages of ${groups.length} groups stored once, each group in order`
}
