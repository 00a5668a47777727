/** A running cluster as the source of a backup. Reads follow the leaders, and a cut that fails is repeated. */
import { backOffMs } from '../../base/back-off.ts'
import { decode } from '../../base/encoding/msgpack.ts'
import { type Noted, notesOf } from '../../protocol/domain/backup-note.ts'
import { backupRead } from '../../protocol/apis/backup-read.ts'
import { lostMajorityAdvice } from '../../protocol/domain/refusal-texts.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import type { ClusterIo, ClusterSource, Cut, DescribedCluster, SourcePartition } from '../source.ts'
import {
  Brokers,
  type BrokersOptions,
  clusterWaits,
  isCoordinator,
  type Located,
  Unavailable,
  unlessUnavailable
} from './brokers.ts'
import { CutAttempt } from './cut-attempt.ts'
import { RemoteLog } from './remote-log.ts'
import { Surveys } from './surveys.ts'

export interface RunningClusterOptions extends BrokersOptions {
  /** Called when a cut has failed and will be repeated. */
  readonly onRepeat?: ((reason: string) => void) | undefined
}

/** The start of a snapshot of the metadata. */
type Snapshot = readonly [form: string, offset: number, topics: unknown, tables: Noted]

/** After this many cuts the backup fails, and names the partitions. */
const cutsMax = 5

export class RunningCluster implements ClusterSource {
  readonly #brokers: Brokers
  readonly #options: RunningClusterOptions

  constructor (io: ClusterIo, options: RunningClusterOptions = {}) {
    this.#brokers = new Brokers(io, options)
    this.#options = options
  }

  async describe (): Promise<DescribedCluster> {
    const { facts, partitions, wallMs, state } = await this.#readMetadata()
    const logs = [...partitions.values()].filter(located => !isCoordinator(located))
    const notes = notesOf(decode<Snapshot>(state)[3])
    const surveys = new Surveys(this.#brokers)
    return { ...facts, wallMs, notes, partitions: logs.map(log => this.#partitionOf(log, surveys)) }
  }

  async countSchedules (name: string): Promise<number | undefined> {
    let count = 0
    for (const { topic, topicId, partition, broker } of this.#brokers.partitions.values()) {
      if (topic !== name) continue
      const request = { topicId, partition, offset: 0, maxBytes: 0 }
      const response = await this.#brokers.request(broker, backupRead, request).catch(unlessUnavailable)
      if (response === undefined || response.schedules < 0) return undefined
      count += response.schedules
    }
    return count
  }

  async withCut<Result> (excluded: readonly string[], copy: (cut: Cut) => Promise<Result>): Promise<Result> {
    const { io } = this.#brokers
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
      await io.sleep(backOffMs(clusterWaits.repeat, count, io.random), this.#options.signal)
    }
  }

  async #readMetadata (): ReturnType<CutAttempt['readMetadata']> {
    return await this.#brokers.retrying(clusterWaits.leaderMs, async () => {
      const attempt = new CutAttempt(this.#brokers, [])
      try {
        return await attempt.readMetadata()
      } catch (error) {
        // Even a lost hold is worth a retry here, which takes a new one.
        throw error instanceof Unavailable ? new Unavailable(error.message) : error
      } finally {
        await attempt.release()
      }
    }).catch((error: unknown) => {
      if (!(error instanceof Unavailable)) throw error
      throw new Unavailable(`${error.message}; a backup needs a majority of the brokers; ${lostMajorityAdvice}`)
    })
  }

  #partitionOf (located: Located, surveys: Surveys): SourcePartition {
    const { topic, topicId, partition } = located
    return { topic, topicId, partition, log: new RemoteLog(this.#brokers, located, undefined, surveys) }
  }
}
