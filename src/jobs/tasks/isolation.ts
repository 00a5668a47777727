/**
 * Finds the job that crashes its process, and spares the jobs beside it. A job has stalled if its worker vanished while
 * holding it, so one crash counts against every job of the process. Most stalls are nobody's fault, so the precautions
 * grow with the suspicion:
 *
 * ```
 *  stalled   it runs as any other job
 *  suspect   it has stalled again: no other suspect runs in the process, but all other jobs do
 *  last      it runs alone, and is buried if it stalls after its start
 * ```
 *
 * A job that cannot be admitted is postponed, because a crash would count against it while it waits here. For the same
 * reason, a job on its last chance is admitted only while no other stalled job runs.
 *
 * For a last chance, the process is *closed*: no task reserves. The job waits for the running handlers, and then runs.
 * Each of these two phases lasts at most `phaseMsMax`, so that one long job cannot block all tasks. A handler that was
 * still running when one wait timed out is not waited for again. After the process has been closed for a total of
 * `phaseMsMax`, it stays open for as long.
 *
 * A handler that calls `waitFor`, `status`, `peek` or `reserve` may be waiting for another job. It leaves the
 * isolation, because that job could otherwise not run.
 */
import type { Clock } from '../../base/clock.ts'
import { sharedByCopies } from '../../base/host/copies.ts'
import { programClock } from '../../base/host/program-time.ts'
import { unlessAborted } from '../../client/arguments.ts'
import { programSleep, startProgramTimer, untilAborted } from '../../client/timers.ts'
import { within } from '../stopping.ts'

export type Suspicion = 'stalled' | 'suspect' | 'last'

/** The jobs of one crash return at about the same time, in any tube. A stalled job waits this long for the rest. */
const arrivalMs = 50
/** Each postponed job waits one step longer than the one before, so that they return one at a time. */
const spacing = { stepMs: 100, msMax: 5000 }

export class Isolation {
  readonly #phaseMsMax: number
  readonly #clock: Clock
  /** The workers that are reserving or running a job. A job on its last chance waits for them. */
  readonly #workers = new Set<symbol>()
  #closing = new AbortController()
  /**
   * Resolves when workers may reserve jobs again. It is created on demand, because an old Node.js lacks
   * `Promise.withResolvers` and would fail on import, before the version check could explain why.
   */
  #opening: PromiseWithResolvers<void> | undefined
  /** The workers whose stalled jobs were admitted. */
  readonly #admitted = new Map<symbol, Suspicion>()
  /** The one of them whose job is a suspect or on its last chance. */
  #suspect: symbol | undefined
  /** The postponements that are not stored yet. */
  readonly #postponing = new Set<Promise<void>>()
  #postponedCount = 0
  #whenAlone: () => void = () => {}
  #closedAtMs = 0
  /**
   * The total time for which workers were paused so that jobs could run alone. Once it reaches `phaseMsMax`, such
   * jobs must wait for the same length of time, to let the other jobs run.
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

  admits (suspicion: Suspicion): boolean {
    if (suspicion === 'last') return this.#admitted.size === 0 && this.#clock.monotonicMs() >= this.#restEndMs
    return this.#suspect === undefined || (suspicion === 'stalled' && this.#admitted.get(this.#suspect) !== 'last')
  }

  /** Calls `release` with the delay for a job that was not admitted. */
  async postpone (release: (delayMs: number) => Promise<void>): Promise<void> {
    const postponing = release(Math.min(++this.#postponedCount * spacing.stepMs, spacing.msMax))
    this.#postponing.add(postponing)
    await postponing.finally(() => this.#postponing.delete(postponing))
  }

  get isPostponing (): boolean {
    return this.#postponing.size > 0
  }

  /** Resolves when the postponements so far are stored, or the signal is aborted. */
  async postponed (signal: AbortSignal): Promise<void> {
    await untilAborted(Promise.allSettled(this.#postponing), signal)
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

  /** Whether a worker may reserve its next job without leaving and entering again. */
  mayReserve (worker: symbol): boolean {
    return !this.closed.aborted && this.#workers.has(worker) && !this.#admitted.has(worker)
  }

  leave (worker: symbol): void {
    this.#workers.delete(worker)
    if (this.#workers.size === 0) this.#whenAlone()
    if (!this.#admitted.delete(worker) || worker !== this.#suspect) return
    this.#suspect = undefined
    this.#open()
  }

  /**
   * Runs a stalled job once a crash would harm no job that it must not. The caller has checked {@link admits}.
   *
   * @param signal  ends the wait for the others; `run` is called all the same
   */
  async run (worker: symbol, suspicion: Suspicion, signal: AbortSignal, run: () => Promise<void>): Promise<void> {
    this.#admitted.set(worker, suspicion)
    if (suspicion !== 'stalled') [this.#suspect, this.#postponedCount] = [worker, 0]
    try {
      if (suspicion === 'last') return await this.#alone(worker, signal, run)
      await programSleep(arrivalMs, signal)
      await this.postponed(signal)
      await run()
    } finally {
      this.leave(worker)
    }
  }

  async #alone (worker: symbol, signal: AbortSignal, run: () => Promise<void>): Promise<void> {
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
      if (worker === this.#suspect) this.#open()
    })
    await run().finally(cancel)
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
