/**
 * Sends numbered messages until so many are stored. One whose call fails may be stored too: another one is sent in its
 * place.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Calls } from './calls.ts'
import type { DelayedHistory, Message } from './history.ts'
import type { Topic } from './topic.ts'

export interface SendOptions {
  readonly topic: Topic
  readonly history: DelayedHistory
  readonly count: number
  readonly perSecond: number
  /** Of the next message, in milliseconds since 1970. */
  readonly due: () => number
  /** Told of each message that is stored. */
  readonly stored?: (message: Message) => void
}

const everyMs = 50
const filling = '.'.repeat(80)

/**
 * Resolves when all are stored. @returns the calls that failed, in words. @throws what a call fails with that cannot be
 * repeated
 */
export async function send (
  { topic, history, count, perSecond, due, stored = () => {} }: SendOptions
): Promise<string> {
  const calls = new Calls()
  const one = async (): Promise<void> => {
    const message = history.send(due())
    message.id = (await topic.delayed.produceDelayedAt(
      { topic: topic.name, value: `${message.number} ${filling}` },
      message.dueMs
    )).id
    stored(message)
  }
  const began = performance.now()
  for (let sent = 0; sent < count + calls.failed;) {
    const wanted = Math.min(count + calls.failed, Math.ceil((performance.now() - began + everyMs) * perSecond / 1000))
    for (; sent < wanted; sent++) calls.begin(one)
    if (sent < count + calls.failed) await pause(everyMs)
    else await calls.end()
  }
  return calls.failures
}
