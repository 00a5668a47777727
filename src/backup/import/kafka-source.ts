/** Apache Kafka as the source of one backup. Only the command line loads it. See docs/internals/backup.md. */
import { PartitionState } from '../../actors/partition/partition-state.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { KafkaLog } from '../../backup/kafka/kafka-log.ts'
import type { Leaders } from '../../backup/kafka/leaders.ts'
import { finalObstacles, remainingClients } from '../../backup/kafka/state/final-check.ts'
import { findHanging } from '../../backup/kafka/state/hanging.ts'
import { type MovedState, movedState } from '../../backup/kafka/state/moved-state.ts'
import {
  asObstacle,
  type Obstacle,
  obstacleText,
  type OnObstacle,
  refuseAll
} from '../../backup/kafka/state/obstacles.ts'
import { absentBrokers } from '../../backup/kafka/state/replication.ts'
import { tombstoneMsOf } from '../../backup/kafka/state/settings.ts'
import { type KafkaState, readState } from '../../backup/kafka/state/state.ts'
import type { PartitionEnd, Survey } from '../../backup/kafka/state/survey.ts'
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
import { featureRange } from '../../protocol/domain/versions.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { replicaState } from '../salvage/stored-states.ts'
import { snapshotsOf } from './snapshots.ts'

export interface KafkaSourceOptions {
  readonly isFinal: boolean
  readonly excluded: readonly string[]
  /** The topics that become tiered although they are not in Kafka. */
  readonly tiered?: readonly string[]
  readonly onWarning: (text: string) => void
  /** Receives a few words for a progress bar whenever the run turns to other work. */
  readonly onStep?: ((step: string) => void) | undefined
}

interface Found extends Survey {
  readonly cut: Cut
}

export class KafkaSource implements ClusterSource {
  readonly kafka: { readonly isFinal: boolean }
  readonly #leaders: Leaders
  readonly #options: KafkaSourceOptions
  readonly #logs = new Map<string, KafkaLog>()
  /** The warnings so far, because each survey finds most of them again. */
  readonly #warned = new Set<string>()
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
    return { ...cut, partitions, wallMs: systemClock.wallMs(), notes: [] }
  }

  async countSchedules (): Promise<number> {
    return 0
  }

  async withCut<Result> (_excluded: readonly string[], copy: (cut: Cut) => Promise<Result>): Promise<Result> {
    if (!this.kafka.isFinal) return await copy((await this.#prepareCut()).cut)
    const result = await copy(this.#first!.cut)
    this.#options.onStep?.('checking for changes')
    const blockers: Obstacle[] = []
    const last = await this.#survey(obstacle => blockers.push(obstacle))
    this.#judge(last, blockers)
    const warning = remainingClients(last)
    if (warning !== undefined) this.#options.onWarning(warning)
    return result
  }

  /** After the switch, Kafka's address may lead to RingMQ, whose complete backups an import would then displace. */
  async #refuseRingmq (): Promise<void> {
    const { io } = this.#leaders
    const offer = await io.retrying(
      'reach Kafka',
      async () => await io.request(undefined, apiVersions, ownSoftware)
    )
    if (!offer.supportedFeatures.some(({ name }) => name.startsWith('ringmq.'))) return
    throw new BackupError('rejected', 'this broker is RingMQ, not Kafka; check --broker, or leave out --from-kafka')
  }

  async #prepareCut (): Promise<Found> {
    const { onStep } = this.#options
    onStep?.('reading metadata')
    const blockers: Obstacle[] = []
    const block: OnObstacle = obstacle => blockers.push(obstacle)
    const survey = await this.#survey(block)
    const { state, ends } = survey
    const moved = movedState(state, ends, block, this.#options.tiered)
    const createdMs = systemClock.wallMs()
    const { metadata, partitions: coordinators } = snapshotsOf(moved, createdMs, block)
    if (blockers.length === 0) { for (const text of moved.warnings) this.#warnOnce(text) }
    this.#judge(survey, blockers)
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
    return { ...survey, cut }
  }

  /**
   * Both kinds of run find the same obstacles. A final import refuses them, and a rehearsal prints them.
   * @param blockers  the obstacles that stop a rehearsal too
   */
  #judge (survey: Survey, blockers: readonly Obstacle[]): void {
    for (const text of absentBrokers(survey)) this.#warnOnce(text)
    // What could not be read would look as if it had been deleted since the first survey.
    const obstacles = finalObstacles(survey, blockers.length === 0 ? this.#first : survey)
    if (this.kafka.isFinal) return refuseAll('Kafka is not ready for --final', [...blockers, ...obstacles])
    for (const obstacle of obstacles) this.#warnOnce(`--final would fail now: ${obstacleText(obstacle)}`)
    refuseAll('Kafka is not ready for an import', blockers)
  }

  #warnOnce (text: string): void {
    if (!this.#warned.has(text)) this.#options.onWarning(text)
    this.#warned.add(text)
  }

  /** Reads the committed offsets before the ends, so that none lies beyond its log. */
  async #survey (onObstacle: OnObstacle): Promise<Survey> {
    const { io } = this.#leaders
    const state = await readState(io, this.#options.excluded, { ...this.kafka, onObstacle })
    if (this.#first === undefined) this.#warnOfUnknownNames(state)
    const ends = (await Promise.all(state.topics.map(topic => this.#endsOf(topic, state, onObstacle)))).flat()
    // This only refines an obstacle that the ends show anyway, so its failure must not stop a rehearsal.
    const hanging = await findHanging(io, { state, ends }).catch(asObstacle(({ cause }) => this.#warnOnce(cause), []))
    return { state, ends, hanging }
  }

  async #endsOf (
    one: KafkaState['topics'][number],
    { sizes }: KafkaState,
    onObstacle: OnObstacle
  ): Promise<PartitionEnd[]> {
    // A broker may have led hundreds of a topic's partitions, so one failure stands for all with the same replicas.
    const failures = new Map<string, Obstacle>()
    const ends = await Promise.all(
      this.#partitionsOf(one).map(async ({ topic, partition, log }) => {
        const facts = { bytes: sizes.get(topic)?.[partition] ?? 0, tombstoneMs: tombstoneMsOf(one.settings) }
        const fail: OnObstacle = failure =>
          failures.set(one.partitions[partition]!.replicaNodes.toSorted().join(), failure)
        const found = await unlessDeleted(log.survey(facts)).catch(asObstacle(fail, undefined))
        return found === undefined ? [] : { topic, partition, ...found }
      })
    )
    for (const failure of failures.values()) onObstacle(failure)
    return ends.flat()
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
      if (!this.#logs.has(key)) {
        const onOddTimes = (): void => this.#warnOnce(oddTimesWarning(topic))
        this.#logs.set(key, new KafkaLog(this.#leaders, { ...name, leaderId, leaderEpoch }, onOddTimes))
      }
      return { ...name, log: this.#logs.get(key)! }
    })
  }
}

const oddTimesWarning = (topic: string): string =>
  `${topic} has timestamps that are negative or as large as nanoseconds; these messages move, but RingMQ refuses ` +
  'new ones, so make their producers send milliseconds since 1970'

/** The cluster's id becomes the name of a folder, and Kafka accepts any text for it. */
function factsOf ({ clusterId }: KafkaState, { securityMode }: MovedState): ClusterFacts {
  return { clusterId: clusterId.replace(/[^\w-]/g, '_') || 'kafka', featureLevel: featureRange.max, securityMode }
}
