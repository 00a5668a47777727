/** Disks fill while messages become due: first that of a leader, then all. With room again, all messages come. */
import { setTimeout as pause } from 'node:timers/promises'
import { until } from '../../../support/until.ts'
import { DelayedHistory } from './history.ts'
import { send } from './sender.ts'
import type { Stage } from './stage.ts'

const perSecond = 10_000
/** In which messages become due, at least. */
const dueWithinMsMin = 1000
const fullMsMax = 5000

export async function fillDisks (stage: Stage): Promise<string> {
  const { disks, options: { messages: count } } = stage
  const sendingMs = count / perSecond * 1000
  await using topic = await stage.createTopic('disks')
  await using reader = topic.follow()
  const history = new DelayedHistory()
  const dueWithinMs = Math.max(dueWithinMsMin, 2 * sendingMs)
  const fullMs = Math.min(fullMsMax, dueWithinMs / 4)
  const dueFromMs = Date.now() + dueWithinMs
  await send({ topic, history, count, perSecond, due: () => dueFromMs + stage.below(dueWithinMs) })
  await until(() => reader.isAt(count / 10), 'the first messages are delivered')
  disks[await stage.someLeader(topic)]!.fill()
  stage.faults++
  await pause(fullMs)
  for (const disk of disks) disk.fill()
  stage.faults++
  const before = reader.reads.length
  await pause(fullMs)
  const without = reader.reads.length
  for (const disk of disks) disk.empty()
  await topic.nothingWaits()
  await topic.check(history, reader)
  return `${history.stored} messages delivered once: ${before} of them before all disks were full, ${
    without - before
  } while they were`
}
