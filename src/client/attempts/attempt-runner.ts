/** What follows the attempts of a task, a share consumer or a retrying consumer: their waits, and their reports. */
import { setMaxListeners } from 'node:events'
import { programClock } from '../../base/host/program-time.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { allowedDuration, type Duration, requireKnownOptions } from '../arguments.ts'
import { checkedDelay, requireUnit } from '../durations.ts'
import { errorText } from '../errors/error-text.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { sleep, startProgramTimer, untilAborted } from '../timers.ts'
import { warn } from '../warnings.ts'
import { type GiveUpListener, type RetryRules, waitMsAfter, type Waits } from './retry-rules.ts'

export interface RunnerOptions<Subject> {
  /** Names the worker in warnings and errors: a task's topic, or `group NAME`. */
  readonly worker: string
  readonly rules: RetryRules<Subject>
  /** Receives the errors of the program's `backOff` and `onGiveUp`. It never throws. */
  readonly onError: (error: unknown, subject: Subject) => void
  readonly onGiveUp: GiveUpListener<Subject> | undefined
  /** Aborted when `close` has timed out. */
  readonly expired: AbortSignal
}

interface FailedAttempt<Subject> {
  readonly subject: Subject
  readonly failures: number
  readonly error: unknown
  /** The wait for the `backOff` function ends when this signal is aborted, unless it was aborted before. */
  readonly signal: AbortSignal
  /** How long the `backOff` function may take. */
  readonly answerMsMax?: number | undefined
}

const causeBytesMax = 256
/** How long a call of `onGiveUp` can delay a stop. It may itself be awaiting that stop. */
const listenerMsMax = 10_000
const warningIntervalMs = 60_000
/** After this many postponements, a delay of 0 becomes a short one, so that `Number(null)` cannot cause a spin. */
const spins = { countMax: 20, waitMs: 100 }

export class AttemptRunner<Subject> {
  /** Resolves when a stop need no longer wait for the calls of `onGiveUp` so far. */
  listenersEnded: Promise<unknown> = Promise.resolve()
  readonly #options: RunnerOptions<Subject>
  #nextWarningMs = -Infinity
  #unreported = 0

  constructor (options: RunnerOptions<Subject>) {
    this.#options = options
  }

  /** Returns how long to wait for the next attempt, or undefined to give up. A faulty `backOff` prevents no retry. */
  async nextWaitMs (
    attempt: FailedAttempt<Subject>,
    rules: RetryRules<Subject> = this.#options.rules
  ): Promise<number | undefined> {
    const { worker, onError } = this.#options
    const { subject, failures, error } = attempt
    const waitMs = waitMsAfter(rules, failures, error, cryptoRandom)
    if (waitMs === undefined || rules.waits.choose === undefined) return waitMs
    return await ask(rules.waits, attempt).catch(cause => {
      const message = `the backOff function of ${worker} failed, so the default applies: ${textOf(cause)}`
      onError(new RingMQError('BACK_OFF_FAILED', message, { cause }), subject)
    }) ?? waitMs
  }

  /** Returns the wait that a call of `postpone` asks for. @throws RingMQError  INVALID_ARGUMENT */
  postponementMs (
    delay: Duration | Date | undefined,
    postponements: number,
    rules: RetryRules<Subject> = this.#options.rules
  ): number {
    if (delay === undefined) return this.tryAgainMs(postponements, rules)
    const delayMs = checkedDelay(delay, rules.waits.daysMax)
    requireUnit('postpone', delay)
    return delayMs === 0 && postponements >= spins.countMax ? spins.waitMs : delayMs
  }

  /** Returns the wait after a `TryAgainError`, or a `postpone` without a delay. It grows like the back-off. */
  tryAgainMs (postponements: number, { waits }: RetryRules<Subject> = this.#options.rules): number {
    return waitMsAfter({ retries: Infinity, waits }, postponements + 1, undefined, cryptoRandom)!
  }

  /** Reports a failure that `onError` does not get, at a limited rate. */
  warnOfFailure (topic: string, error: unknown): void {
    const nowMs = programClock.monotonicMs()
    this.#unreported++
    if (nowMs < this.#nextWarningMs) return
    const count = this.#unreported === 1 ? '' : ` (${this.#unreported} failures since the last warning)`
    warn(`${this.#options.worker} has failed to process a message of ${topic}${count}: ${textOf(error)}`)
    this.#nextWarningMs = nowMs + warningIntervalMs
    this.#unreported = 0
  }

  /** Call it when the dead letter or the burial is stored. The listener holds up no other work. */
  gaveUp (reason: unknown, subject: Subject): void {
    const { worker, onGiveUp, onError, expired } = this.#options
    if (onGiveUp === undefined) return
    // After crashes, consumers have only a text, which dead letters and diagnostics channels get as it is.
    const error = typeof reason === 'string' ? new Error(reason) : reason
    const told = new Promise(resolve => resolve(onGiveUp(error, subject))).catch(cause => {
      onError(new RingMQError('LISTENER_FAILED', `onGiveUp of ${worker} threw: ${textOf(cause)}`, { cause }), subject)
    })
    setMaxListeners(0, expired)
    const ended = new AbortController()
    told.then(() => ended.abort())
    const wait = untilAborted(sleep(listenerMsMax, ended.signal), expired).then(() => ended.abort())
    this.listenersEnded = this.listenersEnded.then(() => wait)
  }
}

const textOf = (error: unknown): string => errorText(error, causeBytesMax)

/** Reads the options of `postpone`. @throws RingMQError  INVALID_ARGUMENT */
export function holdsKey (options: { readonly holdKey?: unknown } | undefined): boolean {
  requireKnownOptions(options, ['holdKey'])
  const holdKey = options?.holdKey ?? false
  if (typeof holdKey !== 'boolean') throw invalidArgument('holdKey', holdKey, 'true or false')
  return holdKey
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
