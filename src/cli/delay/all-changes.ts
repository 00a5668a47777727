/** Changes several delayed or half messages for one command. */
import { systemClock } from '../../base/clock.ts'
import type { DelayedMessage } from '../../client/delayed/delayed-message.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { messageAsText } from './delay-view.ts'

/**
 * Waits for changes of several messages. Their topics can differ, so one may be denied while others take effect. It
 * then prints the others before it throws.
 */
export async function allChanges (changes: Array<Promise<DelayedMessage>>, json = false): Promise<DelayedMessage[]> {
  const outcomes = await Promise.allSettled(changes)
  const messages = outcomes.flatMap(outcome => outcome.status === 'fulfilled' ? [outcome.value] : [])
  const failure = outcomes.find(outcome => outcome.status === 'rejected')
  if (failure === undefined) return messages
  if (!json) { for (const message of messages) printLine(messageAsText(message, systemClock.wallMs())) }
  else if (messages.length > 0) printJson(messages)
  throw failure.reason
}
