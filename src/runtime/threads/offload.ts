/**
 * Runs CPU-bound work off the reactor threads. This is the only module that uses piscina. The pool starts threads on
 * demand and stops them when they are idle.
 */
import { Piscina } from 'piscina'
import { entryUrl } from '../../base/package-files.ts'
import type { NodeFlags } from '../../base/node-flags.ts'
import { avoidedInterfaces } from '../../base/private-interfaces.ts'

export interface OffloadOptions {
  readonly threadsMax: number
  /** The maximum number of waiting jobs. Further jobs are rejected. */
  readonly queueMax: number
  /** How many jobs a thread runs at a time, which suits those that wait for I/O; 1 by default. */
  readonly jobsPerThread?: number
  /** How long an idle thread is kept. */
  readonly idleMs?: number
  /** By default, the pool inherits the flags of the calling thread. */
  readonly flags?: NodeFlags | undefined
  /** Called if a thread fails while it has no job, as at its start. By default that is an uncaught error. */
  readonly onError?: (error: Error) => void
}

/** The function that a pool thread is to call, and its argument. */
export interface OffloadJob {
  readonly moduleUrl: string
  readonly exportName: string
  readonly data: unknown
  readonly avoided: typeof avoidedInterfaces
}

export class Offload {
  readonly #pool: Piscina<OffloadJob, unknown>

  constructor ({ threadsMax, queueMax, jobsPerThread = 1, idleMs = 10_000, flags, onError }: OffloadOptions) {
    this.#pool = new Piscina({
      ...flags,
      filename: entryUrl('runtime/threads/offload-entry').href,
      minThreads: 0,
      maxThreads: threadsMax,
      maxQueue: queueMax,
      concurrentTasksPerWorker: jobsPerThread,
      // A thread that blocks between its jobs would not serve its sockets and timers.
      atomics: jobsPerThread > 1 ? 'disabled' : 'sync',
      idleTimeout: idleMs,
      // The jobs make only short-lived garbage, for which V8 would otherwise grow the heap by about 100 MiB.
      resourceLimits: { maxYoungGenerationSizeMb: 6 }
    })
    if (onError !== undefined) this.#pool.on('error', onError)
  }

  /**
   * Calls an export of a module with `data` on another thread and returns its result. Both are copied as plain data.
   * @throws the function's error, or an error if too many jobs are waiting
   */
  async run<R> (moduleUrl: string | URL, exportName: string, data: unknown): Promise<R> {
    return await this.#pool.run({ moduleUrl: String(moduleUrl), exportName, data, avoided: avoidedInterfaces }) as R
  }

  /** Stops the threads, and rejects the jobs that are still waiting. */
  async close (): Promise<void> {
    await this.#pool.destroy()
  }
}
