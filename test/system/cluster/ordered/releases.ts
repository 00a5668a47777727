/**
 * An operator releases the slots of a topic again and again, while two producers take turns with the same message
 * groups, a consumer group reads, and brokers die. Each message group changes its partition at most once for each
 * release, and the consumer meets its messages in order.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { type OrderedProducer, RingMQ, RingMQError } from '../../../../src/index.ts'
import { until } from '../../../support/until.ts'
import { Killer } from '../delayed/killer.ts'
import type { Stage } from '../delayed/stage.ts'

const topic = 'released'
const messagesPerRelease = 500
const messagesPerBurst = 50
/** The topic must be quiet now and then, or no release would succeed. */
const quietMsMax = 500

class Group {
  readonly stored = new Set<number>()
  readonly read = new Set<number>()
  sent = 0
  lastRead = 0
  partition = 0
  moves = 0
}

export async function releaseAmongProducers (stage: Stage): Promise<string> {
  const wanted = Math.ceil(stage.options.messages / messagesPerRelease)
  await using created = await stage.createTopic(topic, 1)
  await using first = new RingMQ({ brokers: stage.cluster.addresses })
  await using second = new RingMQ({ brokers: stage.cluster.addresses })
  const producers = [first.orderedProducer(), second.orderedProducer()]
  const groups = Array.from({ length: 24 }, () => new Group())
  const problems: string[] = []
  const counts = { freeing: 0, refused: 0, tried: 0 }

  const send = async (producer: OrderedProducer, index: number): Promise<void> => {
    const group = groups[index]!
    const number = ++group.sent
    const sent = await producer.sendSingleOrderedMessage(topic, String(index), null, String(number)).catch(unlessOurs)
    if (sent === undefined) return
    group.stored.add(number)
    if (group.partition === sent.partition) return
    group.partition = sent.partition
    if (++group.moves > counts.tried - counts.refused) problems.push(`group ${index} has moved without a release`)
  }
  const sendToAll = async (): Promise<void> => {
    for (const producer of producers) await Promise.all(groups.map(async (_, index) => await send(producer, index)))
  }
  const produce = async (): Promise<void> => {
    while (counts.freeing < wanted && problems.length === 0) {
      const producer = producers[stage.below(producers.length)]!
      const sending: Array<Promise<void>> = []
      for (let i = 0; i < messagesPerBurst; i++) {
        sending.push(send(producer, stage.below(groups.length)))
        if (stage.below(3) === 0) await pause(1)
      }
      await Promise.all(sending)
      await pause(stage.below(quietMsMax))
    }
  }
  const frees = async (): Promise<boolean> => {
    counts.tried++
    const result = await first.admin().releaseSlots(topic, { deleteMessages: true }).catch((error: RingMQError) => {
      if (error.code === 'POLICY_VIOLATION') counts.refused++
      return unlessOurs(error)
    })
    return result !== undefined && result.freed > 0
  }
  const release = async (): Promise<void> => {
    for (; counts.freeing < wanted && problems.length === 0; counts.freeing++) await until(frees, 'slots are freed')
  }
  const note = (error: Error): number => problems.push(error.message)

  await sendToAll()
  await first.admin().addPartitions(topic, created.partitions + 2)
  await stage.cluster.isHealthy(topic, 60_000)
  second.consumer({ group: topic, topics: [topic], commit: 'manual' }).run(async (messages, { commit }) => {
    for (const { key, value } of messages) {
      const [group, number] = [groups[Number(key)]!, Number(value)]
      // After a rebalance, messages are read again.
      if (group.read.has(number)) continue
      if (number < group.lastRead) problems.push(`group ${Number(key)}: ${number} came after ${group.lastRead}`)
      group.read.add(number)
      group.lastRead = number
    }
    await commit().catch(unlessOurs)
  }).catch(note)
  await using killer = new Killer(stage, async () => stage.below(stage.cluster.nodes.length))
  await Promise.all([produce(), release().catch(note)])
  await killer.end()
  await sendToAll()
  await until(() => groups.every(({ stored, read }) => stored.isSubsetOf(read)), 'all stored messages are read')
  const sum = (valueOf: (group: Group) => number): number => groups.reduce((sum, group) => sum + valueOf(group), 0)
  const moves = sum(({ moves }) => moves)
  if (moves === 0) problems.push('no group has changed its partition')
  if (problems.length > 0) throw new Error(problems.join('\n'))
  return `${sum(({ stored }) => stored.size)} of ${sum(({ sent }) => sent)} messages stored and read in order; ` +
    `${counts.freeing} releases moved groups ${moves} times, and ${counts.refused} were refused`
}

/** Bears the errors that the SDK documents. */
function unlessOurs (error: unknown): undefined {
  if (!(error instanceof RingMQError)) throw error
}
