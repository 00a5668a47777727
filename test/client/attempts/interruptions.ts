/** Handlers get no sign of a stop or rebalance, so tests read it inside the SDK. */
import type { Test } from 'tap'
import type * as Attempts from '../../../src/client/attempts/message-attempt.ts'
import type * as Handlers from '../../../src/client/consumer/partition-handlers.ts'

type Parts = typeof Attempts & typeof Handlers

/**
 * @returns a function that gives the signal after which an error of a handler uses up no retry. It takes the
 *   context in a plain consumer's `forEach`, and the message in a retrying or share consumer.
 */
export function watchInterruptions (
  t: Pick<Test, 'teardown'> | undefined,
  { MessageAttempt, PartitionHandlers }: Pick<Parts, 'MessageAttempt' | 'PartitionHandlers'>
): (message: object) => AbortSignal {
  const signals = new WeakMap<object, AbortSignal>()
  const [{ enter }, { run }] = [PartitionHandlers.prototype, MessageAttempt.prototype]
  PartitionHandlers.prototype.enter = function () {
    // Until 0.7.0, that signal was in the context.
    const ending = this.ending ?? Reflect.get(this.context, 'signal')
    signals.set(this.over, ending).set(this.context, ending)
    enter.call(this)
  }
  MessageAttempt.prototype.run = function (work, message) {
    signals.set(message, this.over === undefined ? this.signal : signals.get(this.over)!)
    return run.call(this, work as never, message)
  }
  t?.teardown(() => {
    PartitionHandlers.prototype.enter = enter
    MessageAttempt.prototype.run = run
  })
  return message => signals.get(message)!
}
