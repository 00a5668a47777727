/** A running cluster as the source of a backup. Reads follow the leaders, and a cut that fails is repeated. */
import { backOffMs } from '../../base/back-off.ts'
import { noCut } from '../../domain/cut-steps.ts'
import { backupRead } from '../../protocol/apis/backup-read.ts'
import { BackupError } from '../backup-error.ts'
import { type ClusterPort, type ClusterSource, type Cut, type SourcePartition, TopicDeleted } from '../source.ts'
import {
  Brokers,
  clusterWaits,
  type Description,
  isCoordinator,
  keyOf,
  type Located,
  nameOf,
  Unavailable
} from './brokers.ts'
import { CutAttempt } from './cut-attempt.ts'
import { RemoteLog } from './remote-log.ts'

export interface RunningClusterOptions {
  /** Ends all retries with the signal's reason. A cut is still released. */
  readonly signal?: AbortSignal | undefined
  /** Called when a cut has failed and will be repeated. */
  readonly onRepeat?: ((reason: string) => void) | undefined
}

const cutsMax = 5

export class RunningCluster implements ClusterSource {
  readonly #brokers: Brokers
  readonly #options: RunningClusterOptions
  #leaders: Description['partitions'] = new Map()
  #refreshing: Promise<Description> | undefined

  constructor (port: ClusterPort, options: RunningClusterOptions = {}) {
    this.#brokers = new Brokers(port, options.signal)
    this.#options = options
  }

  async describe (): ReturnType<ClusterSource['describe']> {
    const { facts, partitions } = await this.#brokers.retrying(clusterWaits.leaderMs, () => this.#refresh())
    const logs = [...partitions.values()].filter(located => !isCoordinator(located))
    return { ...facts, partitions: logs.map(located => this.#partitionOf(located)) }
  }

  async withCut<Result> (excluded: readonly string[], copy: (cut: Cut) => Promise<Result>): Promise<Result> {
    const { port } = this.#brokers
    for (let count = 1;; count++) {
      const attempt = new CutAttempt(this.#brokers, excluded)
      let isHeld = false
      try {
        await attempt.hold()
        isHeld = true
        return await copy(await attempt.take())
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error
        // Taking the holds has its own retries, which have already waited long enough.
        if (!isHeld) throw new BackupError('unreachable', `cannot take a cut: ${error.message}`)
        if (count === cutsMax) throw new BackupError('failed', `the cut failed ${cutsMax} times: ${error.message}`)
        this.#options.onRepeat?.(error.message)
      } finally {
        await attempt.release()
      }
      await port.sleep(backOffMs(clusterWaits.repeat, count, port.random), this.#options.signal)
    }
  }

  /** Looks up the leaders. Reads that fail together share one request. */
  async #refresh (): Promise<Description> {
    const description = await (this.#refreshing ??= this.#brokers.describe(noCut).finally(() => {
      this.#refreshing = undefined
    }))
    this.#leaders = description.partitions
    return description
  }

  #partitionOf (located: Located): SourcePartition {
    const { topic, topicId, partition } = located
    const log = new RemoteLog(nameOf(located), range =>
      this.#brokers.retrying(clusterWaits.leaderMs, async isRetry => {
        if (isRetry) await this.#refresh()
        const leader = this.#leaders.get(keyOf(located))
        if (leader === undefined) throw new TopicDeleted(`the topic ${topic} was deleted`)
        return await this.#brokers.request(leader.broker, backupRead, { topicId, partition, ...range })
      }))
    return { topic, topicId, partition, log }
  }
}
