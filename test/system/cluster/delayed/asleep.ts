/**
 * The leader of a topic that sleeps dies before messages in it are due, and no client is there: whoever leads next
 * delivers them by itself. The disk of another broker tells when it has.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../../support/until.ts'
import { storedMessages } from '../replica-logs.ts'
import { DelayedHistory } from './history.ts'
import { send } from './sender.ts'
import type { Stage } from './stage.ts'

const count = 20
/** By then a topic without clients sleeps. */
const sleepMs = 2000
/** The first messages are due while there is no leader, the last ones when the next one could sleep again. */
const dueWithinMs = 2000
/** One for as many messages of the other shows, and no more than that. */
const roundPer = 1000
const roundsMax = 10

export async function killSleeping (stage: Stage): Promise<string> {
  const { cluster } = stage
  const lateMs: number[] = []
  for (let left = Math.min(roundsMax, Math.ceil(stage.options.messages / roundPer)); left > 0; left--) {
    await cluster.repair()
    const history = new DelayedHistory()
    const topic = await stage.createTopic(`asleep-${left}`, 1)
    const leader = await stage.someLeader(topic)
    const killAtMs = Date.now() + sleepMs
    await send({ topic, history, count, perSecond: Infinity, due: () => killAtMs + stage.below(dueWithinMs) })
    await topic[Symbol.asyncDispose]()
    await cluster.disconnect()
    await pause(killAtMs - Date.now())
    stage.faults++
    await cluster.kill(leader)
    const killedAtMs = Date.now()
    const { dataDir } = cluster.running[0]!
    const [topicPrefix] = history.messages[0]!.id!.split('-')
    await until(() => storedMessages(dataDir, topicPrefix!) >= count, 'the next leader delivers all messages')
    await using later = topic.another()
    const reads = await later.check(history)
    lateMs.push(
      ...reads.map(({ number, timestampMs }) => timestampMs - Math.max(killedAtMs, history.messages[number]!.dueMs))
    )
  }
  return `${lateMs.length} messages, delivered at most ${
    Math.max(...lateMs)
  } ms after they were due, or after the kill if that was later`
}
