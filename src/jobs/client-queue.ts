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
    // Get the cluster now: the storage opens later, and by then the client may have begun to close.
    const opening = open()
    opening.catch(() => {})
    this.queue = new JobQueue({ storage: storageOn(() => opening) })
    const core = this.#core = coreOf(this.queue)
    core.startsOnDemand = true
    runs.run(async ({ stop, expired }) => {
      await untilAborted(new Promise(() => {}), AbortSignal.any([stop, core.draining]))
      await untilAborted(core.isStopped ? this.stop() : core.stopWorkers(), expired)
      if (expired.aborted) await this.stop(0)
      // `runs.run` rejects if the client is already closing. The workers must stop in that case too.
    }, { queue: core }).catch(async () => await core.stopWorkers())
  }

  get isStopped (): boolean {
    return this.#core.isStopped
  }

  async stop (timeoutMs = Infinity): Promise<void> {
    await this.#core.stop(timeoutMs)
  }

  /** Waits for the client to close, unless the caller is a job handler of this queue, which would deadlock. */
  async untilClosed (closing: Promise<void>): Promise<void> {
    await untilStopped(this.#core, closing)
  }
}
