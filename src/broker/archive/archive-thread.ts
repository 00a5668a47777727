/** The broker's only thread that touches the archive's store. A request starts it, and also replaces a dead one. */
import type { ArchiveCall, ArchiveHelper } from '../../storage/tiering/archive-service.ts'
import type { ArchiveJob, ArchiveOutcome } from '../../storage/tiering/requests.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { type NodeFlags, threadFlags } from '../../base/node-flags.ts'
import { entryUrl } from '../../base/package-files.ts'
import { version } from '../../base/package-version.ts'
import { archiveUrlOf } from '../../config/tiering.ts'
import { storePointerOf } from '../../storage/disk/data-directory.ts'
import { Offload } from '../../runtime/threads/offload.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { HelperSetup } from './archive-job.ts'

const callsMax = 100_000
/** A thread cannot end while one of its file operations hangs, so a stop waits only this long for it. */
const closeMsMax = 1000

export class ArchiveThread implements ArchiveHelper {
  /** Whether the thread has been told to end, and has not yet. */
  isEnding = false
  readonly #setup: HelperSetup
  readonly #flags: NodeFlags
  #pool: Offload
  readonly #failures = new WeakMap<Offload, Error>()

  /** The broker must have a store. */
  constructor (init: ReactorInit, flags: NodeFlags = threadFlags()) {
    const { config, broker: { clusterId }, poolSize, metrics, memoryBoard } = init
    const pointerPath = config.archiveStore === '' ? undefined : storePointerOf(config.dataDir)
    this.#setup = {
      version,
      url: archiveUrlOf(config)!,
      pointerPath,
      clusterId,
      poolSize,
      metrics,
      memoryBoard
    }
    this.#flags = flags
    this.#pool = this.#openPool()
  }

  async run<Job extends ArchiveJob> (call: ArchiveCall<Job>): Promise<ArchiveOutcome<Job>> {
    const pool = this.#pool
    try {
      return await pool.run(entryUrl('broker/archive/archive-job'), 'run', { setup: this.#setup, call })
    } catch (error) {
      throw this.#failures.get(pool) ?? error
    }
  }

  async close (): Promise<void> {
    const late = new Promise(resolve => realTimers.setTimeout(resolve, closeMsMax).unref())
    this.isEnding = true
    await Promise.race([this.#pool.close().then(() => (this.isEnding = false)), late])
  }

  #openPool (): Offload {
    const pool = new Offload({
      threadsMax: 1,
      jobsPerThread: callsMax,
      queueMax: callsMax,
      // An idle thread stays, because a successor would not know of the operations that still hang.
      idleMs: Infinity,
      flags: this.#flags,
      // Closing the pool ends the calls that wait for a thread which could not start.
      onError: error => {
        this.#failures.set(pool, error)
        this.#pool = this.#openPool()
        pool.close().catch(() => {})
      }
    })
    return pool
  }
}
