/**
 * The queue of `client.jobs()`, which lives as long as its client. A closing client first stops the workers, along with
 * its consumers. The queue itself stops after all handlers have ended, because those of consumers may still put jobs.
 */
import type { Cluster } from '../client/cluster/cluster.ts'
import type { Runs } from '../client/runs.ts'
import { untilAborted } from '../client/timers.ts'
import { storageOn } from './broker/broker-storage.ts'
import { coreOf, JobQueue } from './job-queue.ts'
import type { QueueCore } from './queue/queue-core.ts'
import { untilStopped } from './stopping.ts'

export class ClientQueue {
  readonly queue: JobQueue
  readonly #core: QueueCore

  constructor (runs: Runs, open: () => Promise<Cluster>) {
    // The client may have begun to close by the time the storage is loaded for an earlier call.
    const opening = open()
    opening.catch(() => {})
    this.queue = new JobQueue({ storage: storageOn(() => opening) })
    const core = this.#core = coreOf(this.queue)
    core.startsOnDemand = true
    runs.run(async ({ stop, expired }) => {
      await untilAborted(new Promise(() => {}), AbortSignal.any([stop, core.draining]))
      await untilAborted(core.isStopped ? this.stop() : core.stopWorkers(), expired)
      if (expired.aborted) await this.stop(0)
      // The run fails if the client is closing already.
    }, {}).catch(async () => await core.stopWorkers())
  }

  get isStopped (): boolean {
    return this.#core.isStopped
  }

  async stop (timeoutMs = Infinity): Promise<void> {
    await this.#core.stop(timeoutMs)
  }

  /** Waits for the client to close, unless that waits for the caller, because it is a handler of this queue. */
  async untilClosed (closing: Promise<void>): Promise<void> {
    await untilStopped(this.#core, closing)
  }
}
