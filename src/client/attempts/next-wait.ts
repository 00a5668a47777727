/** Applies the retry rules to a failed attempt. A faulty `backOff` function never prevents the retry. */
import { cryptoRandom } from '../../base/prng.ts'
import { allowedDuration, type Duration } from '../arguments.ts'
import { checkedDelay } from '../durations.ts'
import { errorText } from '../errors/error-text.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { TryAgainError } from '../errors/try-again-error.ts'
import { startProgramTimer, untilAborted } from '../timers.ts'
import { warnOnce } from '../warnings.ts'
import { isPermanent, type RetryRules, waitMsAfter, type Waits } from './retry-rules.ts'

export interface FailedAttempt<Subject> {
  /** Names the worker in warnings and errors: a task's topic, or `group NAME`. */
  readonly worker: string
  readonly subject: Subject
  readonly failures: number
  readonly error: unknown
  /** The wait for the `backOff` function ends when this signal is aborted, unless it was aborted before. */
  readonly signal: AbortSignal
  /** How long the `backOff` function may take. */
  readonly answerMsMax?: number | undefined
}

const causeBytesMax = 256

/**
 * Returns how long to wait for the next attempt, or undefined to give up. It never rejects.
 * @param report  receives the error if the program's function fails
 */
export async function nextWaitMs<Subject> (
  rules: RetryRules<Subject>,
  attempt: FailedAttempt<Subject>,
  report: (error: RingMQError) => void
): Promise<number | undefined> {
  const { worker, failures, error } = attempt
  const waitMs = waitMsAfter(rules, failures, error, cryptoRandom)
  warnOfTryAgain(worker, error, 'call postpone')
  if (waitMs === undefined) return undefined
  if (isPermanent(error)) {
    warnOnce(
      `${worker} retries a message despite its PermanentError, because an ordered group gives up only if its option ` +
        'retries is finite'
    )
  }
  if (rules.waits.choose === undefined) return waitMs
  return await ask(rules.waits, attempt).catch(cause => {
    const message = `the backOff function of ${worker} failed, so the default applies: ${
      errorText(cause, causeBytesMax)
    }`
    report(new RingMQError('BACK_OFF_FAILED', message, { cause }))
  }) ?? waitMs
}

export function warnOfTryAgain (worker: string, error: unknown, remedy: string): void {
  if (!(error instanceof TryAgainError)) return
  warnOnce(
    `a TryAgainError from a handler of ${worker} counts as an ordinary failure, because it is meant for a consumer's ` +
      `deserializers; to wait without using up a retry, ${remedy}`
  )
}

/** Returns undefined if the attempt is interrupted before the function has answered. */
async function ask<Subject> (
  { choose, daysMax }: Waits<Subject>,
  { failures, error, subject, signal, answerMsMax: msMax = 5000 }: FailedAttempt<Subject>
): Promise<number | undefined> {
  const { promise: late, reject } = Promise.withResolvers<never>()
  const cancel = startProgramTimer(msMax, () => reject(new RingMQError('TIMEOUT', `it took longer than ${msMax} ms`)))
  try {
    const answer = Promise.race([choose!(failures, error, subject), late]).then(delay => delayMsOf(delay, daysMax))
    return await (signal.aborted ? answer : untilAborted(answer, signal))
  } finally {
    cancel()
  }
}

function delayMsOf (delay: Duration | Date | undefined, daysMax: number): number {
  if (delay !== undefined && delay !== -1) return checkedDelay(delay, daysMax)
  // In BullMQ, -1 ends the retries.
  throw invalidArgument('delay', delay, `${allowedDuration}; to end the retries, throw a PermanentError in the handler`)
}
