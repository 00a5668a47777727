/**
 * The failure policy of consumers and readers. They wait out an outage of any length, and retry a failed handler a
 * limited number of times. Each failure is reported, and is followed by a back-off with jitter.
 */
import { backOffMs } from '../../base/back-off.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { programClock } from '../../base/host/program-time.ts'
import { isErrorNamed } from '../../base/host/realms.ts'
import { isPermanent } from '../attempts/retry-rules.ts'
import { isMemoryRefusal } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'
import { TryAgainError } from '../errors/try-again-error.ts'
import { programSleep } from '../timers.ts'

const backOff = { firstMs: 100, msMax: 10_000 }

export interface FailureCount {
  /** The number of consecutive failures that count towards `retries`. */
  failures: number
  pauses: number
  /** When the next attempt is due, by the program's monotonic clock. */
  dueMs: number
}

export const noFailures = (): FailureCount => ({ failures: 0, pauses: 0, dueMs: 0 })

export interface FailurePolicyOptions {
  /** The maximum number of consecutive retries. Transient broker errors do not count towards it. */
  readonly retries: number
  /** Called with each failure that is retried. It never throws. */
  readonly onError: (error: unknown) => void
}

/** Wraps the error of a handler that has used up its retries. */
export class FinalFailure {
  readonly error: unknown

  constructor (error: unknown) {
    this.error = error
  }
}

/**
 * Marks an error as coming from the consumer's own code, so that it does not count towards `retries`. The same error
 * would count if the user's handler threw it.
 */
export class PassingFailure {
  readonly error: unknown

  constructor (error: unknown) {
    this.error = error
  }
}

/** The error of a handler whose partition is paused. The pause takes the place of the back-off. */
class PausedFailure extends PassingFailure {}

export const afterPause = (failure: unknown): unknown =>
  isFinal(failure) ? failure : new PausedFailure(errorOf(failure))

/** The final commit of a stopping consumer failed because the brokers were unreachable. */
export class UncommittedError extends RingMQError {
  constructor (cause: RingMQError) {
    const message = `its finished work was not committed, and those messages will be redelivered (${cause.message})`
    super(cause.code, `the consumer has stopped, but ${message}`, { canRetry: cause.canRetry, cause })
  }
}

/** Returns the error to report for a failure that occurred while the consumer was stopping. */
export function failureAtStop (error: unknown): unknown {
  if (!(error instanceof RingMQError) || error.code === 'OUTCOME_UNKNOWN') return error
  return error.code === 'CLOSED' || isOutage(error) ? new UncommittedError(error) : error
}

export class FailurePolicy {
  readonly #options: FailurePolicyOptions
  readonly #count: FailureCount

  constructor (options: FailurePolicyOptions, count = noFailures()) {
    this.#options = options
    this.#count = count
  }

  succeeded (): void {
    this.#count.failures = 0
    this.#count.pauses = 0
  }

  /**
   * Reports a failure and backs off. It resolves when the retry is due or the signal is aborted.
   * @throws the error itself if it is fatal or the retries are used up
   */
  async after (failure: unknown, stop: AbortSignal): Promise<void> {
    if (failure instanceof PausedFailure) return this.reportOnly(failure)
    this.count(failure)
    await this.untilDue(stop)
  }

  /** The first half of {@link after}. */
  count (failure: unknown): void {
    const { retries, onError } = this.#options
    const error = errorOf(failure)
    const counts = !(failure instanceof PassingFailure || error instanceof TryAgainError || isPassing(error))
    if (counts && (isFinal(error) || isPermanent(error) || ++this.#count.failures > retries)) throw error
    onError(error)
    this.#count.dueMs = programClock.monotonicMs() + backOffMs(backOff, ++this.#count.pauses, cryptoRandom)
  }

  async untilDue (stop: AbortSignal): Promise<void> {
    await programSleep(this.#count.dueMs - programClock.monotonicMs(), stop)
  }

  /** Reports the failure of a handler that was told to stop. It uses up no retry, and an AbortError is ignored. */
  reportOnly (failure: unknown): void {
    const error = errorOf(failure)
    if (!isErrorNamed(error, 'AbortError')) this.#options.onError(error)
  }
}

/** Waits for the back-off after this many consecutive failures, or until the signal is aborted. */
export async function pauseAfter (failures: number, stop: AbortSignal): Promise<void> {
  await programSleep(backOffMs(backOff, failures, cryptoRandom), stop)
}

/**
 * Retries `attempt` for as long as the brokers are unavailable.
 * @throws any other error, or the last error once the signal is aborted
 */
export async function outlastOutage<T> (
  attempt: () => Promise<T>,
  onError: FailurePolicyOptions['onError'],
  stop: AbortSignal
): Promise<T> {
  for (let failures = 1;; failures++) {
    try {
      return await attempt()
    } catch (error) {
      if (stop.aborted || !isOutage(error)) throw error
      onError(error)
      await pauseAfter(failures, stop)
    }
  }
}

const errorOf = (failure: unknown): unknown => failure instanceof PassingFailure ? failure.error : failure

/**
 * Whether an error is transient, and so does not count towards `retries`. TRANSACTION_TIMEOUT is retriable but does
 * count, because it means that a transaction in the handler was too slow. So does a full broker's final refusal.
 */
const isPassing = (error: unknown): error is RingMQError =>
  error instanceof RingMQError && error.code !== 'TRANSACTION_TIMEOUT' && !isMemoryRefusal(error) &&
  (error.canRetry || error.code === 'OUTCOME_UNKNOWN')
const missingTopicCodes: ReadonlySet<string> = new Set(['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID'])
/**
 * Whether an error means that brokers are unavailable. Kafka's protocol also treats a missing topic as retriable, but
 * waiting does not bring back a deleted topic.
 */
export const isOutage = (error: unknown): boolean => isPassing(error) && !missingTopicCodes.has(error.code)
const finalCodes: ReadonlySet<string> = new Set([
  'PRODUCER_FENCED',
  'FENCED_INSTANCE_ID',
  'UNSUPPORTED_VERSION',
  'CLOSED'
])
export const isFinal = (error: unknown): boolean => error instanceof RingMQError && finalCodes.has(error.code)
