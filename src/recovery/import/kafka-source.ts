/** Apache Kafka as the source of one backup. Only the command line loads it. See docs/internals/import.md. */
import { PartitionState } from '../../actors/partition/partition-state.ts'
import { BackupError } from '../../backup/backup-error.ts'
import { KafkaLog } from '../../backup/kafka/kafka-log.ts'
import type { Leaders } from '../../backup/kafka/leaders.ts'
import { checkFinal, type Survey } from '../../backup/kafka/state/final-check.ts'
import { type MovedState, movedState } from '../../backup/kafka/state/moved-state.ts'
import { checkReplicated, replicationProblem } from '../../backup/kafka/state/replication.ts'
import { tombstoneMsOf } from '../../backup/kafka/state/settings.ts'
import { type KafkaState, readState } from '../../backup/kafka/state/state.ts'
import type { KafkaTopic } from '../../backup/kafka/topics.ts'
import type { PartitionName } from '../../backup/manifest.ts'
import {
  type ClusterFacts,
  type ClusterSource,
  type Cut,
  type DescribedCluster,
  unlessDeleted
} from '../../backup/source.ts'
import { systemClock } from '../../base/clock.ts'
import { groupOf } from '../../base/ids.ts'
import { suggestion } from '../../base/text/nearest.ts'
import { featureRange } from '../../base/versions.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { replicaState } from '../salvage/stored-states.ts'
import { snapshotsOf } from './snapshots.ts'

export interface KafkaSourceOptions {
  readonly isFinal: boolean
  readonly excluded: readonly string[]
  readonly onWarning: (text: string) => void
  /** Receives a few words for a progress bar whenever the run turns to other work. */
  readonly onStep?: ((step: string) => void) | undefined
}

interface Found extends Survey {
  readonly moved: MovedState
  readonly cut: Cut
}

export class KafkaSource implements ClusterSource {
  readonly kafka: { readonly isFinal: boolean }
  readonly #leaders: Leaders
  readonly #options: KafkaSourceOptions
  readonly #logs = new Map<string, KafkaLog>()
  #first: Found | undefined

  constructor (leaders: Leaders, options: KafkaSourceOptions) {
    this.kafka = { isFinal: options.isFinal }
    this.#leaders = leaders
    this.#options = options
  }

  /** Prepares a whole cut, so that most refusals come before the hours of copying. */
  async describe (): Promise<DescribedCluster> {
    await this.#refuseRingmq()
    const { state, cut } = this.#first = await this.#prepareCut()
    const partitions = [...state.topics, ...state.excludedTopics].flatMap(topic => this.#partitionsOf(topic))
    // Kafka keeps no notes. A fixed incarnation lets terms and checksums alone decide whether a copy is extended.
    return { ...cut, partitions, wallMs: systemClock.wallMs(), incarnation: 0, notes: [] }
  }

  async countSchedules (): Promise<number> {
    return 0
  }

  async withCut<Result> (_excluded: readonly string[], copy: (cut: Cut) => Promise<Result>): Promise<Result> {
    if (!this.kafka.isFinal) return await copy((await this.#prepareCut()).cut)
    const result = await copy(this.#first!.cut)
    this.#options.onStep?.('checking for changes')
    const last = await this.#survey()
    const warning = checkFinal(last, this.#first)
    checkReplicated(last)
    if (warning !== undefined) this.#options.onWarning(warning)
    return result
  }

  /** After the switch, Kafka's address may lead to RingMQ, whose complete backups an import would then displace. */
  async #refuseRingmq (): Promise<void> {
    const { port } = this.#leaders
    const offer = await port.retrying(
      'reach Kafka',
      async () => await port.request(undefined, apiVersions, ownSoftware)
    )
    if (!offer.supportedFeatures.some(({ name }) => name.startsWith('ringmq.'))) return
    throw new BackupError('rejected', 'this broker is RingMQ, not Kafka; check --broker, or leave out --from-kafka')
  }

  async #prepareCut (): Promise<Found> {
    const { onStep, onWarning } = this.#options
    onStep?.('reading metadata')
    const { state, ends } = await this.#survey()
    const moved = movedState(state, ends)
    const createdMs = systemClock.wallMs()
    for (const text of moved.warnings) if (this.#first?.moved.warnings.includes(text) !== true) onWarning(text)
    if (this.kafka.isFinal) {
      checkFinal({ state, ends })
      checkReplicated({ state, ends })
    } else if (this.#first === undefined) {
      // A rehearsal runs beside producers, whose newest messages are always beyond the high watermark.
      const problem = replicationProblem({ state, ends: [] })
      if (problem !== undefined) onWarning(`--final would fail now. ${problem}`)
    }
    const { metadata, partitions: coordinators } = snapshotsOf(moved, createdMs)
    const snapshot = replicaState(new PartitionState(), undefined).snapshot()
    const logs = state.topics.flatMap(topic => this.#partitionsOf(topic)).map(partition => ({
      ...partition,
      state: async () => snapshot,
      get bounds () {
        return partition.log.bounds
      }
    }))
    const excludedIds = state.excludedTopics.map(({ topicId }) => topicId)
    const partitions = [...logs, ...coordinators]
    onStep?.('copying')
    const cut = { ...factsOf(state, moved), createdMs, pauseMs: 0, metadata, excludedIds, partitions }
    return { state, ends, moved, cut }
  }

  /** Reads the committed offsets before the ends, so that none lies beyond its log. */
  async #survey (): Promise<Survey> {
    const state = await readState(this.#leaders.port, this.#options.excluded, this.kafka.isFinal)
    if (this.#first === undefined) this.#warnOfUnknownNames(state)
    const ends = await Promise.all(
      state.topics.flatMap(one =>
        this.#partitionsOf(one).map(async ({ topic, partition, log }) => {
          const facts = { bytes: state.sizes.get(topic)?.[partition] ?? 0, tombstoneMs: tombstoneMsOf(one.settings) }
          const found = await unlessDeleted(log.survey(facts))
          return found === undefined ? [] : { topic, partition, ...found }
        })
      )
    )
    return { state, ends: ends.flat() }
  }

  #warnOfUnknownNames ({ topics, excludedNames }: KafkaState): void {
    const { excluded, onWarning } = this.#options
    for (const name of excluded.filter(name => !excludedNames.includes(name))) {
      const hint = suggestion(name, topics.map(topic => topic.name))
      onWarning(`--exclude ${name} leaves nothing out, because there is no such topic to import${hint}`)
    }
  }

  #partitionsOf ({ name: topic, topicId, partitions }: KafkaTopic): Array<PartitionName & { log: KafkaLog }> {
    return partitions.map(({ index: partition, leaderId, leaderEpoch }) => {
      const name = { topic, topicId, partition }
      const key = groupOf(topicId, partition)
      if (!this.#logs.has(key)) this.#logs.set(key, new KafkaLog(this.#leaders, { ...name, leaderId, leaderEpoch }))
      return { ...name, log: this.#logs.get(key)! }
    })
  }
}

/** The cluster's id becomes the name of a folder, and Kafka accepts any text for it. */
function factsOf ({ clusterId }: KafkaState, { securityMode }: MovedState): ClusterFacts {
  return { clusterId: clusterId.replace(/[^\w-]/g, '_') || 'kafka', featureLevel: featureRange.max, securityMode }
}
