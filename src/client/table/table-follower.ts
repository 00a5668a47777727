/**
 * Keeps a table up to date with its topic, and lets callers wait until the table has caught up.
 *
 * ```
 *  load -> publish the entries, and report how they differ -> follow
 *   ^                                                           |
 *   +---- the replay cannot continue; the old entries stay -----+
 * ```
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import type { Admission } from '../admission.ts'
import { unlessAborted } from '../arguments.ts'
import { awaitTopic } from '../cluster/missing-topics.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'
import { EventLoopTurns } from '../consumer/event-loop-turns.ts'
import { isOutage, pauseAfter } from '../consumer/failure-policy.ts'
import { startDeadline } from '../deadlines.ts'
import { RingMQError } from '../errors/error.ts'
import { runOutsideSpans } from '../tracing/spans.ts'
import type { EntryListener, TableEntries } from './table-entries.ts'
import { findExtent } from '../reader/topic-extent.ts'
import { findStart, type ReplayOptions, type ReplayStart, TableReplay } from './table-replay.ts'

export interface TableFollowerOptions extends ReplayOptions {
  readonly topic: string
  /** Called for each key whose value has changed. It never throws. */
  readonly onChange: EntryListener | undefined
  /** Aborted, with an error as its reason, when the table is closed. */
  readonly closed: AbortSignal
}

type Condition = (replay: TableReplay) => boolean

interface Waiter {
  readonly isMet: Condition
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** The errors after which the table is reloaded from the start of its topic instead of failing. */
const reloadCodes: ReadonlySet<string> = new Set([
  'TABLE_STALE',
  'OFFSET_OUT_OF_RANGE',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID'
])

/** How often a table looks for keys that retention has removed. */
const expiryMs = 60_000

export class TableFollower {
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #options: TableFollowerOptions
  /**
   * Aborted when the table or the client's connections are closed. A closing client closes its connections last, so the
   * table stays current for handlers and calls that still run.
   */
  readonly #stop: AbortSignal
  readonly #waiters = new Set<Waiter>()
  #entries: TableEntries | undefined
  /** Reads new messages from the topic into the table. Undefined while the table is loading. */
  #replay: TableReplay | undefined
  /**
   * Whether the table has just been loaded and is reporting the changed keys to `onChange`. The listener may already
   * write to the table, but `ready`, `catchUp` and writes do not resolve until all keys are reported.
   */
  #isPublishing = false
  #failure: { readonly error: unknown } | undefined

  constructor (router: TopicRouter, admission: Admission, options: TableFollowerOptions) {
    this.#router = router
    this.#admission = admission
    this.#options = options
    this.#stop = AbortSignal.any([options.closed, router.cluster.closed])
    runOutsideSpans(async () => await this.#run().catch(error => this.#fail(error)))
  }

  /** The table's contents, or undefined until the first load is complete. @throws the error that stopped the table */
  get entries (): TableEntries | undefined {
    this.#throwIfStopped()
    return this.#entries
  }

  /** @throws RingMQError  NOT_READY during a load, or the error that stopped the table */
  get replay (): TableReplay {
    this.#throwIfStopped()
    if (this.#replay !== undefined) return this.#replay
    throw new RingMQError(
      'NOT_READY',
      `the table of ${this.#options.topic} is loading: await table.ready() first`,
      { canRetry: true }
    )
  }

  #throwIfStopped (): void {
    if (this.#failure !== undefined) throw this.#failure.error
    this.#stop.throwIfAborted()
  }

  /** Runs a call and counts it as in flight, so that the client waits for it before closing. */
  admitted (call: () => Promise<void>): Promise<void> {
    return this.#admission.run(call)
  }

  /** Resolves once the table is loaded and is not being reloaded. There is no time limit. */
  async ready (signal: AbortSignal): Promise<void> {
    await this.#wait(() => true, Infinity, signal)
  }

  async catchUp (signal?: AbortSignal): Promise<void> {
    this.#throwIfStopped()
    const { topic } = this.#options
    const extent = await unlessAborted(signal, async () => await findExtent(this.#router.cluster, topic))
    await this.until(replay => {
      replay.grow(extent.topic)
      return replay.hasReached(extent)
    }, signal)
    await this.#replay?.expire(extent)
  }

  /** Resolves when the condition is met. @throws RingMQError  TIMEOUT, or the error that stopped the table */
  async until (isMet: Condition, signal?: AbortSignal): Promise<void> {
    await this.#wait(isMet, this.#router.cluster.timeoutMs, signal)
  }

  async #wait (isMet: Condition, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    this.#throwIfStopped()
    if (this.#replay?.isCurrent === true && !this.#isPublishing && isMet(this.#replay)) return
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const waiter = { isMet, resolve, reject }
    const cancel = startDeadline(systemClock.monotonicMs() + timeoutMs, () => reject(this.#timeoutError(timeoutMs)))
    this.#waiters.add(waiter)
    try {
      await unlessAborted(signal, async () => await promise)
    } finally {
      cancel()
      this.#waiters.delete(waiter)
    }
  }

  #timeoutError (timeoutMs: number): RingMQError {
    return new RingMQError(
      'TIMEOUT',
      `the table of ${this.#options.topic} has not caught up within ${timeoutMs} ms; ` +
        'possible causes: an open transaction in the topic, an outage, or a long load',
      { canRetry: true }
    )
  }

  async #run (): Promise<never> {
    const { topic, onError } = this.#options
    for (let failures = 1;; failures++) {
      try {
        await unlessAborted(this.#stop, async () => await awaitTopic(this.#router.cluster, topic, onError, this.#stop))
        const start = await unlessAborted(this.#stop, async () => await findStart(this.#router, topic))
        await this.#follow(start)
      } catch (error) {
        this.#stop.throwIfAborted()
        if (this.#replay !== undefined) failures = 1
        this.#replay = undefined
        const canReload = error instanceof RingMQError && reloadCodes.has(error.code)
        if (!canReload && !isOutage(error)) throw error
        onError(error)
        await pauseAfter(failures, this.#stop)
      }
    }
  }

  async #follow (start: ReplayStart): Promise<never> {
    const replay = new TableReplay(this.#router.cluster, start, this.#options)
    // Periodically drop keys that have expired from the topic. Ignore errors, because `replay` already reports outages.
    const expiring = realTimers.setInterval(() => {
      if (replay.hasRetention) this.catchUp(this.#stop).catch(() => {})
    }, expiryMs).unref()
    try {
      while (!replay.hasReached(start)) await replay.advance(this.#stop)
      await this.#publish(replay)
      for (;;) {
        for (const { isMet, resolve } of this.#waiters) if (replay.isCurrent && isMet(replay)) resolve()
        await replay.advance(this.#stop)
      }
    } finally {
      realTimers.clearInterval(expiring)
      replay.close()
    }
  }

  /** Switches the table to the newly loaded contents in one step, then calls `onChange` for each changed key. */
  async #publish (replay: TableReplay): Promise<void> {
    const { onChange } = this.#options
    const [before, after] = [this.#entries?.newest, replay.entries.newest]
    this.#entries = replay.entries
    this.#replay = replay
    if (onChange === undefined) return
    this.#isPublishing = true
    const turns = new EventLoopTurns()
    for (const keys of [before?.keys().filter(key => !after.has(key)) ?? [], after.keys()]) {
      for (const key of keys) {
        if (turns.isDue()) {
          await turns.next()
          this.#stop.throwIfAborted()
        }
        const [entry, previous] = [after.get(key), before?.get(key)]
        if (entry?.value !== previous?.value) onChange(key, entry, previous)
      }
    }
    this.#isPublishing = false
    replay.onChange = onChange
  }

  #fail (error: unknown): void {
    // If the first load is not complete, `ready` rejects with the error, so `onError` is not called.
    const isReported = this.#entries !== undefined && !this.#stop.aborted
    this.#failure = { error }
    this.#entries = this.#replay = undefined
    for (const { reject } of this.#waiters) reject(error)
    if (isReported) this.#options.onError(error)
  }
}
