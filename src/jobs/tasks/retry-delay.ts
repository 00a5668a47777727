/** Decides how long a failed job waits for its retry. A faulty `backOff` function never keeps a job from its retry. */
import { type BackOff, backOffMs, jitterFraction } from '../../base/back-off.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { allowedDuration, type Duration } from '../../client/arguments.ts'
import { invalidArgument, RingMQError } from '../../client/errors/error.ts'
import { startProgramTimer, untilAborted } from '../../client/timers.ts'
import type { Job } from '../job.ts'
import { checkedDelay, checkedDuration } from '../queue/arguments.ts'
import { failureOf } from '../queue/feature-arguments.ts'

/**
 * Returns how long a job waits for its retry, or until when. `failures` counts from 1, and `error` is what the handler
 * has thrown. If the function throws, returns no valid delay or takes over five seconds, `onError` gets the error
 * `BACK_OFF_FAILED`, and the default back-off applies.
 */
export type BackOffFunction = (
  failures: number,
  error: unknown,
  job: Job
) => Duration | Date | PromiseLike<Duration | Date>

interface Failure {
  readonly failures: number
  readonly error: unknown
  readonly job: Job
  /** The handler's signal. Once it is aborted, the job's reservation is no longer renewed. */
  readonly signal: AbortSignal
}

const answerMsMax = 5000

/**
 * A job must wait at least `firstMs`, for example to respect a rate limit. Jitter shortens each delay by up to
 * `jitterFraction`, so the delay is lengthened to make up for that.
 */
const doubling = (firstMs = 1000): BackOff => ({ firstMs: firstMs / (1 - jitterFraction), msMax: 3_600_000 })

export function checkedBackOff (backOff: Duration | BackOffFunction | undefined): BackOff | BackOffFunction {
  if (typeof backOff === 'object') {
    throw invalidArgument('backOff', backOff, "a first delay that doubles, such as '1s', or a function: () => '1s'")
  }
  return typeof backOff === 'function' ? backOff : doubling(checkedDuration('backOff', backOff, 0))
}

/** It never rejects. @param report  receives the error if the program's function fails */
export async function retryDelayMs (
  backOff: BackOff | BackOffFunction,
  failure: Failure,
  report: (error: RingMQError) => void
): Promise<number> {
  const { failures, job } = failure
  if (typeof backOff !== 'function') return backOffMs(backOff, failures, cryptoRandom)
  const chosenMs = await ask(backOff, failure).catch(cause => {
    const message = `the backOff function of ${job.topic} failed, so the default applies: ${failureOf(cause).error}`
    report(new RingMQError('BACK_OFF_FAILED', message, { cause }))
  })
  return chosenMs ?? backOffMs(doubling(), failures, cryptoRandom)
}

/** Returns undefined if the attempt is interrupted before the function has answered. */
async function ask (backOff: BackOffFunction, { failures, error, job, signal }: Failure): Promise<number | undefined> {
  // After a handler's timeout, only a tenth of the TTR or two seconds may be left to store the outcome.
  const msMax = signal.aborted ? Math.min(Math.ceil(job.ttrMs / 20), 1000) : answerMsMax
  const { promise: late, reject } = Promise.withResolvers<never>()
  const cancel = startProgramTimer(msMax, () => reject(new RingMQError('TIMEOUT', `it took longer than ${msMax} ms`)))
  try {
    const answer = Promise.race([backOff(failures, error, job), late]).then(delayMsOf)
    return await (signal.aborted ? answer : untilAborted(answer, signal))
  } finally {
    cancel()
  }
}

function delayMsOf (delay: Duration | Date | undefined): number {
  if (delay !== undefined && delay !== -1) return checkedDelay(delay)
  // In BullMQ, -1 ends the retries.
  throw invalidArgument('delay', delay, `${allowedDuration}; to end the retries, throw a PermanentError in the handler`)
}
