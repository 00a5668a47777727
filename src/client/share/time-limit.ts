/**
 * Limits how long the handler of a share consumer may run. JavaScript cannot end a function, and a handler that is
 * merely slow must not run beside the next message of its key. So the limit has two steps:
 *
 * ```
 *  start -- timeout --> `signal` is aborted -- grace, with the lock held --> `abandoned` is aborted; the attempt fails
 * ```
 * An abandoned handler loses its slot, or the retries of one message that hangs would come to occupy all of them.
 */
import { isThenable } from '../consumer/deserializers.ts'
import { RingMQError } from '../errors/error.ts'
import { startProgramTimer } from '../timers.ts'
import type { SharedMessage, ShareHandler } from './share-handler.ts'

export interface TimeLimit {
  readonly timeoutMs: number
  /** How much longer the consumer waits for a handler that ignores its signal. */
  readonly graceMs: number
}

export function withTimeLimit<Key, Value> (
  work: ShareHandler<Key, Value>,
  { timeoutMs, graceMs }: TimeLimit
): ShareHandler<Key, Value> {
  return async (message, context) => {
    const [late, givenUp] = [new AbortController(), new AbortController()]
    let signal: AbortSignal | undefined
    let abandoned: AbortSignal | undefined
    let timeout: RingMQError | undefined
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
        }
      })
      if (isThenable(result)) await Promise.race([result, overdue])
    } catch (error) {
      // Most calls that are aborted throw an error that does not say why.
      throw timeout ?? error
    } finally {
      cancel()
    }
  }
}

/** It names no offset, so that `ringmq group keys` shows it once for all keys. */
function timeoutError ({ topic }: SharedMessage<unknown, unknown>, limit: string): RingMQError {
  const message = `the handler of a message of ${topic} took longer than ${limit}`
  return new RingMQError('TIMEOUT', message, { canRetry: true })
}
