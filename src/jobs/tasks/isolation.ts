/**
 * Runs a stalled job alone in its process. A job has stalled if its worker vanished while running it. The job may have
 * caused that crash, and another crash would count against every job that the process holds.
 *
 * When a worker gets a stalled job, the process is *closed*: no task reserves. The job waits for the running handlers,
 * and then runs. Each of these two phases keeps the process closed for at most `phaseMsMax`, so that one long job
 * cannot block all tasks. Two stalled jobs never run at once, so a fatal job costs any other job at most one crash.
 *
 * A kill or an outage leaves many stalled jobs, and two rules keep them from starving the others. A worker that has
 * outlasted one wait is not waited for again. After the process has been closed for a total of `phaseMsMax`, it rests:
 * it admits no stalled job for as long as it was closed.
 *
 * A handler that waits for another job leaves the isolation, because that job could otherwise not run. A stalled job
 * that has run without ending the process is cleared, so that its retries hold nothing back.
 */
import { type Clock, systemClock } from '../../base/clock.ts'
import { unlessAborted } from '../../client/arguments.ts'
import { startTimer } from '../../client/timers.ts'
import { within } from '../stopping.ts'

export class Isolation {
  readonly #phaseMsMax: number
  readonly #clock: Clock
  /** The workers that are reserving or holding a job, which a stalled job waits for. */
  readonly #workers = new Set<symbol>()
  #closing = new AbortController()
  /** Created lazily, so that an old Node.js can load this module and be told which version it needs. */
  #opening: PromiseWithResolvers<void> | undefined
  /** The worker that has the stalled job. */
  #stalledWorker: symbol | undefined
  #whenAlone: () => void = () => {}
  #closedAtMs = 0
  /** The total time for which the process was closed since the last rest. */
  #closedMs = 0
  #restEndMs = -Infinity

  constructor (phaseMsMax: number, clock: Clock = systemClock) {
    this.#phaseMsMax = phaseMsMax
    this.#clock = clock
  }

  /** Aborted while no worker may reserve. It is a new signal after each stalled job. */
  get closed (): AbortSignal {
    return this.#closing.signal
  }

  get admitsStalled (): boolean {
    return this.#stalledWorker === undefined && this.#clock.monotonicMs() >= this.#restEndMs
  }

  /** Resolves when workers may reserve again, or the signal is aborted. */
  async opened (signal: AbortSignal): Promise<void> {
    await unlessAborted(signal, async () => await (this.#opening ??= Promise.withResolvers()).promise).catch(() => {})
  }

  /** A worker calls this before it reserves, and {@link leave} when it holds no job or waits for another. */
  enter (): symbol {
    const worker = Symbol('worker')
    this.#workers.add(worker)
    return worker
  }

  leave (worker: symbol): void {
    this.#workers.delete(worker)
    if (this.#workers.size === 0) this.#whenAlone()
    if (worker !== this.#stalledWorker) return
    this.#stalledWorker = undefined
    this.#open()
  }

  /**
   * Calls `run` when all other workers have left. The caller has checked {@link admitsStalled}.
   *
   * @param signal  ends the wait for the others; `run` is called all the same
   */
  async alone (worker: symbol, signal: AbortSignal, run: () => Promise<void>): Promise<void> {
    this.#stalledWorker = worker
    this.#closedAtMs = this.#clock.monotonicMs()
    this.#workers.delete(worker)
    this.#closing.abort()
    if (this.#workers.size > 0) {
      const othersLeft = new Promise<void>(resolve => {
        this.#whenAlone = resolve
      })
      await within(this.#phaseMsMax, unlessAborted(signal, async () => await othersLeft).catch(() => {}))
      if (!signal.aborted) this.#workers.clear()
    }
    const cancel = startTimer(this.#phaseMsMax, () => {
      if (worker === this.#stalledWorker) this.#open()
    })
    try {
      await run()
    } finally {
      cancel()
      this.leave(worker)
    }
  }

  #open (): void {
    if (!this.closed.aborted) return
    const nowMs = this.#clock.monotonicMs()
    this.#closedMs += nowMs - this.#closedAtMs
    if (this.#closedMs >= this.#phaseMsMax) {
      this.#restEndMs = nowMs + this.#closedMs
      this.#closedMs = 0
    }
    this.#closing = new AbortController()
    this.#opening?.resolve()
    this.#opening = undefined
  }
}

/** The instance that all tasks of all queues share, because a crash ends them all. */
export const isolation = new Isolation(60_000)
