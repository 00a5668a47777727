/**
 * Limits how long the handler of a retrying consumer or a share consumer may run. JavaScript cannot end a function, and
 * a handler that is merely slow must not run beside the next message of its key. So the limit has two steps:
 *
 * ```
 *  start -- timeout --> `signal` is aborted -- grace, while the key waits --> `abandoned` is aborted; the attempt fails
 * ```
 * An abandoned handler loses its slot, or the retries of one message that hangs would come to occupy all of them.
 */
import { type Duration, durationMs } from '../arguments.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { isThenable } from '../consumer/deserializers.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { startProgramTimer } from '../timers.ts'
import { warnOnce } from '../warnings.ts'
import type { RetryContext } from './postponement.ts'
import { isPermanent } from './retry-rules.ts'

export interface TimeLimit {
  readonly timeoutMs: number
  /** How much longer the consumer waits for a handler that ignores its signal. */
  readonly graceMs: number
}

type Handler<Message> = (message: Message, context: RetryContext) => unknown

const returnedLate = "a consumer's handler has returned after its timeout, which finishes its message; " +
  'to have the message retried, throw, for example with signal.throwIfAborted()'

/** @throws RingMQError  INVALID_ARGUMENT */
export function checkedTimeoutMs (timeout: Duration | undefined): number | undefined {
  const ms = timeout === undefined ? undefined : durationMs(timeout) ?? 0
  if (ms === undefined || ms >= 1) return ms
  throw invalidArgument('timeout', timeout, "milliseconds, or a text such as '30s'; at least 1ms")
}

export function withTimeLimit<Message extends ConsumedMessage<unknown, unknown>> (
  work: Handler<Message>,
  limit: TimeLimit | undefined
): Handler<Message> {
  if (limit === undefined) return work
  const { timeoutMs, graceMs } = limit
  return async (message, context) => {
    const [late, givenUp] = [new AbortController(), new AbortController()]
    let signal: AbortSignal | undefined
    let abandoned: AbortSignal | undefined
    let timeout: RingMQError | undefined
    let isPostponed = false
    const { promise: overdue, reject } = Promise.withResolvers<never>()
    let cancel = startProgramTimer(timeoutMs, () => {
      cancel = startProgramTimer(graceMs, () => {
        reject(timeout = timeoutError(message, `${timeoutMs} ms, ignored its signal, and may still be running`))
        givenUp.abort(timeout)
      })
      late.abort(timeout = timeoutError(message, `${timeoutMs} ms`))
    })
    try {
      // Signals are costly, so they are created only when they are read.
      const result = work(message, {
        get signal () {
          return (signal ??= AbortSignal.any([context.signal, late.signal]))
        },
        get abandoned () {
          return (abandoned ??= AbortSignal.any([context.abandoned, givenUp.signal]))
        },
        postpone: delay => {
          isPostponed = true
          return context.postpone(delay)
        }
      })
      if (isThenable(result)) await Promise.race([result, overdue])
      if (timeout !== undefined && !isPostponed) warnOnce(returnedLate)
    } catch (error) {
      // Most calls that are aborted throw an error that does not say why.
      throw isPermanent(error) ? error : timeout ?? error
    } finally {
      cancel()
    }
  }
}

/** It names no offset, so that `ringmq group keys` shows it once for all keys. */
function timeoutError ({ topic }: ConsumedMessage<unknown, unknown>, limit: string): RingMQError {
  const message = `the handler of a message of ${topic} took longer than ${limit}`
  return new RingMQError('TIMEOUT', message, { canRetry: true })
}
