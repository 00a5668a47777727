/**
 * Messages are cancelled while they become due: each is either read or cancelled, and whoever asks gets the same
 * answer.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { DelayedProducer } from '../../../../src/index.ts'
import { Calls } from './calls.ts'
import { DelayedHistory, type Message } from './history.ts'
import { Killer } from './killer.ts'
import { send } from './sender.ts'
import type { Stage } from './stage.ts'

const perSecond = 2000
const laterMs = [1500, 2000] as const
/** Of the moments at which messages are cancelled. */
const spreadMs = 20
/** Cancellations are called so long before messages are due, at most, to come in time on a busy machine. */
const aheadMsMax = 1000
/** By which that changes with each answer. */
const stepMs = 0.05
/** Every so many messages are cancelled by two clients. */
const twiceEvery = 10

export async function raceCancels (stage: Stage): Promise<string> {
  const { messages: count } = stage.options
  await using topic = await stage.createTopic('cancels')
  await using other = topic.another()
  await using killer = new Killer(stage, async () => await stage.someLeader(topic))
  const history = new DelayedHistory()
  const calls = new Calls()
  // It follows the answers, so that about half of the messages are cancelled in time.
  let aheadMs = spreadMs
  const cancel = async (delayed: DelayedProducer, message: Message): Promise<void> => {
    await pause(Math.max(0, message.dueMs - Date.now() - aheadMs + stage.below(spreadMs)))
    const { state, deliveredOffset } = await delayed.cancel(message.id!)
    history.told(message, state, deliveredOffset)
    aheadMs = state === 'cancelled' ? Math.max(0, aheadMs - stepMs) : Math.min(aheadMsMax, aheadMs + stepMs)
  }
  await send({
    topic,
    history,
    count,
    perSecond,
    due: () => Date.now() + stage.between(...laterMs),
    stored: message => {
      calls.begin(async () => await cancel(topic.delayed, message))
      if (message.number % twiceEvery === 0) calls.begin(async () => await cancel(other.delayed, message))
    }
  })
  await calls.end()
  await topic.nothingWaits()
  await killer.end()
  await topic.check(history)
  const cancelled = history.messages.filter(({ ending }) => ending === 'cancelled').length
  return `of ${history.stored} messages ${cancelled} were cancelled and never read, the others delivered once; calls that failed: ${calls.failures}`
}
