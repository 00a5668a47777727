/** Leaders die while messages become due: each message comes once, none early. */
import { DelayedHistory } from './history.ts'
import { Killer } from './killer.ts'
import { send } from './sender.ts'
import type { Stage } from './stage.ts'

const perSecond = 2000
const laterMsMax = 10_000

export async function killLeaders (stage: Stage): Promise<string> {
  const { messages: count } = stage.options
  const sendingMs = count / perSecond * 1000
  const laterMs = Math.min(laterMsMax, sendingMs)
  // Half of the messages are due together with many others, so that kills meet deliveries under way.
  const burstEveryMs = laterMs / 2
  await using topic = await stage.createTopic('kills')
  await using reader = topic.follow()
  await using killer = new Killer(stage, async () => await stage.someLeader(topic), Math.min(1, sendingMs / 10_000))
  const history = new DelayedHistory()
  const due = (): number => {
    const dueMs = Date.now() + stage.below(laterMs)
    return stage.below(2) === 0 ? dueMs : Math.ceil(dueMs / burstEveryMs) * burstEveryMs
  }
  const failures = await send({ topic, history, count, perSecond, due })
  await topic.nothingWaits()
  await killer.end()
  await topic.check(history, reader)
  return `${history.stored} messages stored, each delivered once; calls that failed: ${failures}`
}
