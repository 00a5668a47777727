/**
 * The policy for failures of consumers and readers: they wait out an outage of any length, and try failed work again a
 * few times. Each failure is reported, and followed by a back-off with jitter.
 */
import { backOffMs } from '../../base/back-off.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { RingMQError } from '../errors/error.ts'
import { sleep } from '../timers.ts'

const backOff = { firstMs: 100, msMax: 10_000 }

export interface FailurePolicyOptions {
  /** How often in a row the same may fail. What brokers may do later does not count. */
  readonly retries: number
  /** Told of each failure that is tried again. It never throws. */
  readonly onError: (error: unknown) => void
}

/** Work that was tried again often enough. */
export class FinalFailure {
  readonly error: unknown

  constructor (error: unknown) {
    this.error = error
  }
}

/** A failure of the consumer's own that does not count, although the same error does when the work throws it. */
export class PassingFailure {
  readonly error: unknown

  constructor (error: unknown) {
    this.error = error
  }
}

/** The brokers were out of reach for the last commit of a consumer that stops. */
export class UncommittedError extends RingMQError {
  constructor (cause: RingMQError) {
    const message = `its finished work was not committed, and those messages will come again (${cause.message})`
    super(cause.code, `the consumer has stopped, but ${message}`, { canRetry: cause.canRetry, cause })
  }
}

/** Explains a failure that has ended the last reading of a consumer. */
export function failureAtStop (error: unknown): unknown {
  if (!(error instanceof RingMQError) || error.code === 'OUTCOME_UNKNOWN') return error
  return error.code === 'CLOSED' || isOutage(error) ? new UncommittedError(error) : error
}

export class FailurePolicy {
  readonly #options: FailurePolicyOptions
  /** Those that count as attempts. */
  #failures = 0
  #pauses = 0

  constructor (options: FailurePolicyOptions) {
    this.#options = options
  }

  succeeded (): void {
    this.#failures = 0
    this.#pauses = 0
  }

  /** Resolves when the same may be tried again, and at the signal. @throws the same error, if it has come too often */
  async after (failure: unknown, stop: AbortSignal): Promise<void> {
    const error = errorOf(failure)
    const counts = !(failure instanceof PassingFailure) && !isPassing(error)
    if (counts && (isFinal(error) || ++this.#failures > this.#options.retries)) throw error
    this.#options.onError(error)
    await pauseAfter(++this.#pauses, stop)
  }

  /** Reports a failure of work that was told to end. It uses up no retry, and an abort is not even reported. */
  reportOnly (failure: unknown): void {
    const error = errorOf(failure)
    if (!(error instanceof Error && error.name === 'AbortError')) this.#options.onError(error)
  }
}

/** Resolves when the next attempt is due after so many failures in a row, and at the signal. */
export async function pauseAfter (failures: number, stop: AbortSignal): Promise<void> {
  await sleep(backOffMs(backOff, failures, cryptoRandom), stop)
}

/** Repeats an attempt for as long as brokers are away. @throws any other error, and the last one after the signal */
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

/** Brokers may do it later. A transaction that the work runs, and that takes too long, is a failure of the work. */
const isPassing = (error: unknown): error is RingMQError =>
  error instanceof RingMQError && error.code !== 'TRANSACTION_TIMEOUT' &&
  (error.canRetry || error.code === 'OUTCOME_UNKNOWN')
const missingTopicCodes: ReadonlySet<string> = new Set(['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID'])
/** Kafka's protocol calls a missing topic retriable too, but waiting does not bring a deleted one back. */
export const isOutage = (error: unknown): boolean => isPassing(error) && !missingTopicCodes.has(error.code)
const finalCodes: ReadonlySet<string> = new Set([
  'PRODUCER_FENCED',
  'FENCED_INSTANCE_ID',
  'UNSUPPORTED_VERSION',
  'CLOSED'
])
export const isFinal = (error: unknown): boolean => error instanceof RingMQError && finalCodes.has(error.code)
