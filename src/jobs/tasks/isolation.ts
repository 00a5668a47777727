/**
 * Runs a stalled job alone in its process. A job has stalled if its worker vanished while running it. The job may have
 * caused that crash, and another crash would count against every job that the process holds.
 *
 * When a worker gets a stalled job, the process is *closed*: no task reserves. The job waits for the running handlers,
 * and then runs. Each of these two phases keeps the process closed for at most `phaseMsMax`, so that one long job
 * cannot block all tasks. Two stalled jobs never run at once, so a fatal job costs any other job at most one crash.
 *
 * A kill or an outage leaves many stalled jobs, and two rules keep them from starving the others. A handler that was
 * still running when one wait timed out is not waited for again. After the process has been closed for a total of
 * `phaseMsMax`, it runs no stalled job for as long as it was closed.
 *
 * A handler that calls `waitFor`, `status`, `peek` or `reserve` may be waiting for another job. It leaves the
 * isolation, because that job could otherwise not run. Once a stalled job has run without crashing the process, its
 * retries no longer run alone.
 *
 * After a stalled job, a task reserves one job at a time until it gets one that has not stalled. It would otherwise
 * reserve and give back a whole claim for each job of the killed worker.
 */
import type { Clock } from '../../base/clock.ts'
import { sharedByCopies } from '../../base/host/copies.ts'
import { programClock } from '../../base/host/program-time.ts'
import { unlessAborted } from '../../client/arguments.ts'
import { startProgramTimer } from '../../client/timers.ts'
import { within } from '../stopping.ts'

export class Isolation {
  readonly #phaseMsMax: number
  readonly #clock: Clock
  /** The workers that are reserving or running a job. A stalled job waits for them, so that it can run alone. */
  readonly #workers = new Set<symbol>()
  #closing = new AbortController()
  /**
   * Resolves when workers may reserve jobs again. It is created on demand, because an old Node.js lacks
   * `Promise.withResolvers` and would fail on import, before the version check could explain why.
   */
  #opening: PromiseWithResolvers<void> | undefined
  /** The worker whose job must run alone, because that job may have crashed an earlier worker. */
  #stalledWorker: symbol | undefined
  #whenAlone: () => void = () => {}
  #closedAtMs = 0
  /**
   * The total time for which workers were paused so that stalled jobs could run alone. Once it reaches `phaseMsMax`,
   * stalled jobs must wait for the same length of time, to let the other jobs run.
   */
  #closedMs = 0
  #restEndMs = -Infinity

  constructor (phaseMsMax: number, clock: Clock = programClock) {
    this.#phaseMsMax = phaseMsMax
    this.#clock = clock
  }

  /** Aborted to stop workers reserving while a job suspected of a crash runs alone. It is replaced afterwards. */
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

  /** Registers a worker that is about to reserve a job. Call {@link leave} once the worker idles or awaits a job. */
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
   * Runs a job that may have crashed its previous worker, once all other workers have finished their jobs. The caller
   * has checked {@link admitsStalled}.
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
    const cancel = startProgramTimer(this.#phaseMsMax, () => {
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
export const isolation = sharedByCopies('isolation', new Isolation(60_000))
