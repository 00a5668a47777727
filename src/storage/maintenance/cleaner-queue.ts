/**
 * Runs the log compactions of one broker thread, one at a time and in arrival order. Each keeps a map of record keys in
 * memory, so only a few may run in the whole broker at once. They use a helper thread of their own, so that the scans
 * for log recovery never wait behind them.
 */
import type { LogOutput } from '../../base/logging/logger.ts'
import { entryUrl } from '../../base/package-files.ts'
import type { RandomSource } from '../../base/prng.ts'
import { Cleaning, type CleaningLimits, type CleaningIo } from '../log/compaction/cleaning.ts'
import type { Cleaner, CleanerTurn, StopFlag } from '../log/compaction/round.ts'
import { MemoryBudget } from '../../runtime/memory-budget.ts'
import type { Offload } from '../../runtime/threads/offload.ts'
import type { SharedPermits } from '../../runtime/threads/shared-permits.ts'
import type { ErrorLine } from './cleaner-job.ts'

const pollMs = 50
/** A key map of this size holds the largest key. A smaller map only makes a log take more rounds. */
const mapBytesMin = 20 * 2 ** 20
const typicalKeyBytes = 64
/** The helper thread idles between the steps of a compaction but must keep its state, so its timeout is long. */
const offloadLimits = { threadsMax: 1, queueMax: 1, idleMs: 120_000 }

export interface CleanerQueueOptions extends Pick<CleaningLimits, 'memoryBytes' | 'bytesPerSecond'> {
  readonly io: CleaningIo & {
    /** Whether other threads see the same disk, so that compaction can be offloaded to them. */
    readonly diskIsShared: boolean
    readonly random: RandomSource
    readonly log: LogOutput
    readonly memory?: MemoryBudget
  }
  readonly permits: SharedPermits
}

interface Waiting {
  readonly stop: StopFlag
  readonly resolve: (turn: CleanerTurn | undefined) => void
}

export class CleanerQueue {
  readonly #options: CleanerQueueOptions
  readonly #memory: MemoryBudget
  /** The compaction rounds that wait to run, at most one for each log. */
  #waiting: Waiting[] = []
  #isPolling = false
  #isBusy = false
  #mapBytes = 0
  #pool: Offload | undefined

  constructor (options: CleanerQueueOptions) {
    this.#options = options
    this.#memory = options.io.memory ?? new MemoryBudget()
    this.#memory.report('compaction', () => this.#mapBytes)
  }

  readonly cleaner: Cleaner = async stop =>
    await new Promise(resolve => {
      this.#waiting.push({ stop, resolve })
      if (!this.#isPolling) this.#poll()
    })

  /** Call it after all logs have closed. */
  async close (): Promise<void> {
    await this.#pool?.close()
  }

  /** Starts queued compactions. It must poll: no event signals a cancellation, or that another thread has finished. */
  async #poll (): Promise<void> {
    this.#isPolling = true
    for (this.#admit(); this.#waiting.length > 0; this.#admit()) await this.#options.io.sleep(pollMs)
    this.#isPolling = false
  }

  #admit (): void {
    for (const { stop, resolve } of this.#waiting) if (stop[0] === 1) resolve(undefined)
    this.#waiting = this.#waiting.filter(({ stop }) => stop[0] !== 1)
    if (this.#memory.fullness === 'critical') return
    if (this.#isBusy || this.#waiting.length === 0 || !this.#options.permits.take()) return
    this.#isBusy = true
    const { stop, resolve } = this.#waiting.shift()!
    const { bytesPerSecond, io } = this.#options
    // An allocation would block clients for the whole round, so the round adapts to the room, and is then measured.
    const memoryBytes = Math.min(this.#options.memoryBytes, Math.max(mapBytesMin, this.#memory.roomBytes / 2))
    const limits = { memoryBytes, bytesPerSecond, seed: io.random.uint32(), stop }
    const steps = io.diskIsShared ? this.#offloaded(limits) : new Cleaning(limits, io)
    resolve({
      map: request => {
        this.#mapBytes = Math.min(memoryBytes, (request.to - request.from) * typicalKeyBytes)
        return steps.map(request)
      },
      copy: inputs => steps.copy(inputs),
      end: async () => {
        // A failure can be ignored: if the helper thread has died, the memory of its key map is already freed.
        await steps.end().catch(() => {})
        this.#release()
      }
    })
  }

  async #release (): Promise<void> {
    const { permits, io } = this.#options
    const isContended = permits.areAllTaken
    permits.release()
    this.#mapBytes = 0
    // Other threads may be polling for the permit, and must get their chance before this one takes it again.
    if (isContended) await io.sleep(2 * pollMs)
    this.#isBusy = false
    this.#admit()
  }

  #offloaded (limits: CleaningLimits): CleanerTurn {
    const url = entryUrl('storage/maintenance/cleaner-job')
    const run = async <Result>(step: string, data?: unknown): Promise<Result> => {
      // The import's promise is not cached, so that an import that failed for lack of file descriptors is retried.
      const { Offload } = await import('../../runtime/threads/offload.ts')
      return await (this.#pool ??= new Offload(offloadLimits)).run(url, step, data)
    }
    return {
      map: request => run('map', { limits, request }),
      copy: inputs => run('copy', inputs),
      end: async () => {
        for (const line of await run<ErrorLine[]>('end')) this.#options.io.log.logger.error(...line)
      }
    }
  }
}
