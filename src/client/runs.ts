/**
 * A run is a call that executes the program's handlers, such as `consumer.run`. This class tracks the runs of one
 * consumer or of a whole client, so that `close` can wait for them.
 *
 * ```
 *  close() -> stop: no new message -> handlers end -> commit -> leave the group -> flush the producers --> closed
 *          \-> timeout -> expired: handlers are abandoned -> commit and leave, if that is quick -----------^
 * ```
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { parseDuration } from '../base/text/units.ts'
import { isPlainObject } from '../base/host/realms.ts'
import { allowedDuration, type Duration, durationMs, requireKnownOptions } from './arguments.ts'
import { invalidArgument, RingMQError } from './errors/error.ts'
import { Lifecycle, type LifecycleSteps } from './lifecycle.ts'
import { type Caller, currentJob, endCaller, LoopStop } from './loop-stop.ts'
import { endsWithin, startTimer, untilAborted } from './timers.ts'

/** Options of `close`. */
export interface CloseOptions {
  /**
   * The longest wait for the work in flight, such as `'25s'`; no limit by default. Handlers that are still running then
   * are cut off. Their messages are redelivered without using up a retry.
   */
  readonly timeout?: Duration | undefined
}

export interface RunSignals {
  /** Aborted when the consumer must stop taking new messages. */
  readonly stop: AbortSignal
  /** Aborted when `close` has timed out, so the consumer must cut its handlers off and stop waiting for them. */
  readonly expired: AbortSignal
  /** Aborts both signals for a mistake in the program. The consuming call then rejects with the error. */
  readonly refuse: (error: RingMQError) => void
}

/**
 * A consuming call in which the program pulls messages, with `for await` or `poll`. The program may await `close`
 * inside that loop, so `close` cannot wait without limit for the loop to ask for the next message.
 */
export interface PulledRun {
  /** How long a `close` without a timeout waits for the program's loop to ask for the next message. */
  readonly graceMs: number
  /** Stops waiting for the program to ask for the next message, so that the consumer can close. */
  readonly end: () => void
  /** Identifies the iteration that the program is in. It returns undefined while the program waits for messages. */
  readonly iteration: () => unknown
  /** Whether the program is working through the backlog that the loop had at the first call. */
  readonly isInBacklog: () => boolean
}

export interface RunOptions {
  readonly signal?: AbortSignal | undefined
  readonly pulled?: PulledRun | undefined
  /** Takes the place of the client's `draining`. */
  readonly closing?: AbortSignal | undefined
  /** The job queue whose handlers this call waits for. */
  readonly queue?: object | undefined
}

/** The part of {@link Runs} that a component needs to run a program's handlers. */
export type Handlers = Pick<Runs, 'draining' | 'track'>

interface Run extends Caller, Pick<RunOptions, 'pulled' | 'queue'> {
  readonly ended: Promise<void>
  readonly stop: AbortSignal
  /** Whether this call ends soon after `close` times out, even if the program's handlers keep running. */
  readonly expires: boolean
}

/** After `close` has timed out, a consumer has this long to commit its finished work and leave its group. */
export const lastRequestsMs = 500
/**
 * The minimum time that closing a client gives a `for await` or `poll` loop to finish its current messages. A client is
 * usually closed from outside the loop, so the loop's body may be sending at that moment.
 */
const clientGraceMsMin = 2000
/**
 * If a handler calls `close` and its consumer has not ended after this time, the handler is assumed to be awaiting that
 * call. `close` then resolves early to avoid a deadlock.
 */
const ownHandlerMs = 500
/**
 * How long `close` waits for the program's `for await` or `poll` loop to end. The loop's body may itself be awaiting
 * `close`. That cannot be detected, so an unlimited wait could deadlock.
 */
const ownLoopMs = 10_000

/** Tracks which calls, such as `consumer.run`, enclose the running code. A transaction in a handler adds a second. */
const callers = new AsyncLocalStorage<readonly Run[]>()

/** Returns the running calls of any client, and the job's handler, that enclose the running code. */
const allCallers = (): Caller[] =>
  [callers.getStore() ?? [], currentJob.getStore() ?? []].flat().filter(one => one.isRunning)

export class Runs {
  readonly #name: string
  readonly #parent: Runs | undefined
  readonly #lifecycle: Lifecycle
  readonly #runs = new Set<Run>()
  #takesHandlers = true
  #firstClose: { readonly closers: readonly Caller[], readonly timeoutMs: number } | undefined

  /**
   * @param parent  the client's instance of this class; closing it also closes this instance
   * @param after   further shutdown steps, which `close` takes once all tracked calls have ended
   */
  constructor (name: 'client' | 'consumer' | 'table', parent?: Runs, after?: LifecycleSteps) {
    this.#name = name
    this.#parent = parent
    this.#lifecycle = new Lifecycle({
      drain: async () => {
        await this.#ended()
        await after?.drain()
      },
      release: async () => {
        await Promise.all([...this.#runs].filter(({ expires }) => expires).map(({ ended }) => ended))
        await after?.release?.()
      }
    })
  }

  /** Aborted with the first call of `close`. */
  get draining (): AbortSignal {
    return this.#lifecycle.draining
  }

  /** True once `close` was called and no handler can be running. */
  get isDrained (): boolean {
    return this.#lifecycle.state !== 'running' && this.#runs.size === 0
  }

  /** True if the caller is a handler that `close` waits for, other than that of a job. */
  get isWithinHandler (): boolean {
    return this.#callers().length > 0
  }

  /**
   * Returns the stop for a reader, a consumer's `for await` or `poll`, or its `run`, that the caller begins now.
   * @param isInBacklog  see {@link PulledRun}. Without it, the new loop has no backlog.
   */
  stopOf (kind: 'reader' | 'pull' | 'run', isInBacklog?: () => boolean): LoopStop {
    const [runs, job] = [callers.getStore() ?? [], currentJob.getStore()]
    // The body of a `for await` has no context. A reader that begins and is stopped in one iteration may be inside it.
    const bodies = (kind === 'reader' ? [...this.#runs] : []).map(run => ({ run, iteration: run.pulled?.iteration() }))
      .filter(({ iteration }) => iteration !== undefined)
    if (allCallers().length === 0 && bodies.length === 0) return new LoopStop(this.draining, undefined)
    return new LoopStop(this.draining, () => {
      const { closers, timeoutMs } = this.#firstClose!
      const usesGrace = (): boolean => timeoutMs === Infinity && isInBacklog?.() !== true
      const own: Caller[] = runs.filter(run => this.#runs.has(run))
      for (const { run, iteration } of bodies) if (run.pulled!.iteration() === iteration) own.push(run)
      // While another client's consumer is not stopping, the handler that began the loop may have ended long ago.
      const guests: Caller[] = runs.filter(run => !this.#runs.has(run) && run.stop.aborted)
      // A job may await a `run` that only this close ends, so that wait needs a guest's limit.
      if (kind !== 'run' && this.#runs.values().some(({ queue }) => queue && job?.owners.includes(queue))) {
        own.push(job!)
      } else if (job !== undefined) guests.push(job)
      // A guest that closes the client itself wants its loops to end.
      const guestMsMax = timeoutMs === Infinity ? ownLoopMs : timeoutMs
      return { own, guests: guests.filter(guest => !closers.includes(guest)), guestMsMax, closers, usesGrace }
    })
  }

  /** Runs a consumer until it is told to stop. @throws RingMQError  CLOSED, or the error that `consume` throws */
  async run (consume: (signals: RunSignals) => Promise<void>, options: RunOptions): Promise<void> {
    const { signal, pulled, closing = this.draining, queue } = options
    const owners = this.#parent === undefined ? [this] : [this, this.#parent]
    const closed = owners.find(owner => owner.#lifecycle.state !== 'running')
    if (closed !== undefined) throw new RingMQError('CLOSED', `the ${closed.#name} was closed`)
    const byClient = this.#parent?.stopOf(pulled === undefined ? 'run' : 'pull', pulled?.isInBacklog)
    const [cut, refused] = [new AbortController(), new AbortController()]
    const expired = AbortSignal.any([...owners.map(owner => owner.#lifecycle.expired), cut.signal, refused.signal])
    const stop = AbortSignal.any([closing, signal, byClient?.signal, expired].filter(one => one !== undefined))
    // The program's own loop has no `cutoff`, and each job has its own.
    const cutShort = pulled === undefined && queue === undefined ? (reason: unknown) => cut.abort(reason) : undefined
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    const run = { ended, stop, pulled, queue, cutShort, expires: true, isRunning: true }
    const refuse = (error: RingMQError): void => refused.abort(error)
    for (const owner of owners) owner.#runs.add(run)
    try {
      const consuming = callers.run([...this.#callers(), run], consume, { stop, expired, refuse })
      await untilAborted(consuming, expired)
      if (expired.aborted) {
        byClient?.end()
        pulled?.end()
        await endsWithin(consuming.catch(() => {}), lastRequestsMs)
      }
      refused.signal.throwIfAborted()
      if (!closing.aborted && signal?.aborted !== true) byClient?.tellCallers()
    } finally {
      byClient?.end()
      endCaller(run)
      for (const owner of owners) owner.#runs.delete(run)
      end()
    }
  }

  /**
   * Runs a handler that ends by itself, such as a transaction's callback. The client accepts calls until it has ended.
   * @throws RingMQError  CLOSED, or the error that `handler` throws
   */
  async track<T> (handler: () => Promise<T>): Promise<T> {
    const outer = this.#callers()
    if (!this.#takesHandlers && outer.length === 0) throw new RingMQError('CLOSED', `the ${this.#name} was closed`)
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    const run = { ended, stop: this.draining, expires: false, isRunning: true }
    this.#runs.add(run)
    try {
      return await callers.run([...outer, run], handler)
    } finally {
      endCaller(run)
      this.#runs.delete(run)
      end()
    }
  }

  /** Rejects new handlers, except those nested in running ones, and resolves when all have ended. */
  async finishHandlers (): Promise<void> {
    this.#takesHandlers = false
    while (this.#runs.size > 0) await this.#ended()
  }

  /**
   * Resolves when everything is closed. If the caller may itself be a handler or loop that the shutdown waits for, it
   * resolves earlier to avoid a deadlock, and the shutdown continues in the background.
   */
  async close (options?: CloseOptions): Promise<void> {
    const timeoutMs = timeoutOf(options)
    const own = this.#callers()
    this.#firstClose ??= { closers: allCallers(), timeoutMs }
    const closed = this.#lifecycle.close(timeoutMs)
    const graceMsMin = this.#parent === undefined ? clientGraceMsMin : 0
    const waitsForCaller = [...this.#runs].map(async run => {
      const pulled = timeoutMs === Infinity ? run.pulled : undefined
      if (pulled !== undefined) {
        // A loop inside a handler is stopped later, and its time limits begin then.
        if (!run.stop.aborted) await untilAborted(run.ended, run.stop)
        run.ended.then(startTimer(Math.max(pulled.graceMs, graceMsMin), pulled.end))
      } else if (!own.includes(run)) return await closed
      if (await endsWithin(run.ended, own.includes(run) ? ownHandlerMs : ownLoopMs)) await closed
    })
    await Promise.race([closed, ...waitsForCaller])
  }

  #callers (): Run[] {
    return callers.getStore()?.filter(run => (this.#parent ?? this).#runs.has(run)) ?? []
  }

  async #ended (): Promise<void> {
    await Promise.all(Array.from(this.#runs, ({ ended }) => ended))
  }
}

/** Returns the timeout passed to `close`. `options` can be anything, because `close` may be an event listener. */
function timeoutOf (options: CloseOptions | undefined): number {
  // 0 is the exit code that `close` receives when it is used as a `beforeExit` listener.
  if ((parseDuration(options) ?? 0) > 0) throw invalidArgument('options', options, "an object: { timeout: '25s' }")
  if (!isPlainObject(options)) return Infinity
  requireKnownOptions(options, ['timeout'])
  const timeoutMs = options.timeout === undefined ? Infinity : durationMs(options.timeout)
  if (timeoutMs === undefined) throw invalidArgument('timeout', options.timeout, allowedDuration)
  return timeoutMs
}
