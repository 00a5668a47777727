/** What the handler of a client's request may use. The network actor provides it. */
import type { FeatureRange } from '../../actors/controller/messages.ts'
import type { ActorId, TopicId } from '../../base/domain/ids.ts'
import type { Metric } from '../../base/metrics/metrics.ts'
import type { DescribedSetting } from '../../base/config/setting-value.ts'
import type { TopicMetrics } from '../../base/metrics/topic-metrics.ts'
import type { Message, TimerId } from '../../runtime/actor.ts'
import type { CreditWanted } from '../../runtime/credit.ts'
import type { MetadataCache } from '../gateway/metadata-cache.ts'
import type { Question } from '../gateway/actor-request.ts'
import type { CoordinatorTopic } from '../gateway/coordinator-topic.ts'
import type { Coordinators } from '../gateway/coordinators.ts'
import type { Exchange } from './exchange.ts'
import type { FetchReader } from './fetch-reader.ts'
import type { Asker } from '../gateway/requests-in-flight.ts'
import type { Session } from './session.ts'
import type { ThreadAddresses } from './thread-addresses.ts'

export interface BrokerIdentity {
  readonly nodeId: number
  readonly clusterId: string
  /** Where clients are told to connect. */
  readonly host: string
  readonly port: number
}

/** Settings of the broker that answers depend on. */
export interface RequestOptions {
  readonly broker: BrokerIdentity
  readonly autoCreateTopics: boolean
  /** Settings of a client's new topic that its creator does not choose. */
  readonly topicDefaults?: Readonly<Record<string, string>>
  /** Returns a batch as a topic with this `compression.type` is to store it. Left out: as it came. */
  readonly compress?: (batch: Uint8Array, type: string) => Uint8Array
  /** What DescribeConfigs says of the broker, and of a topic that does not say otherwise; by name. */
  readonly brokerSettings: ReadonlyMap<string, DescribedSetting>
  readonly topicMetrics?: TopicMetrics
  /** Left out: clients see no threads. */
  readonly threads?: ThreadAddresses | undefined
  /** The folder of a partition's log. */
  readonly partitionDirectory: (topic: TopicId, index: number) => string
  /** Followers answer fetches of clients that say where they stand, and the leader sends those to the replicas of their rack. */
  readonly enableFollowerRead?: boolean
  /** The levels of features that this program can work with, where a test wants others than there are. */
  readonly features?: FeatureRange
  /** Wall clock, milliseconds. Left out: answers have no times of day. */
  readonly wallMs?: () => number
}

export interface TimeWaiter {
  timeUp(): void
}

export interface RequestContext {
  readonly options: RequestOptions
  readonly metadata: MetadataCache
  /** Of consumer groups. */
  readonly coordinators: Coordinators
  readonly transactions: CoordinatorTopic
  readonly reader: FetchReader
  readonly controller: ActorId
  /** The actor that gets the answers to {@link ask}. */
  readonly self: ActorId

  /**
   * Sends a question to an actor; its answer goes to `asker`. Becomes a request by getting `replyTo` and `correlation`.
   *
   * With too many questions open it is answered at once, as if the actor's mailbox were full.
   *
   * @param bytes  credit that was taken for it, given back with the answer
   * @returns the question's correlation, for {@link forget}
   */
  ask(asker: Asker, part: number, target: ActorId, question: Question, bytes: number, deadlineMs: number): number
  tell<M extends Message>(target: ActorId, message: NoInfer<M>): void
  /** The answer to this question is not wanted any more. */
  forget(correlation: number): void

  /** Takes credit of one actor. @returns false: there is none; the session's connection is resumed when there is */
  admit(target: ActorId, bytes: number, session: Session): boolean
  /** As {@link admit}, for several at once: takes credit of all of them or of none. */
  admitAll(wanted: readonly CreditWanted[], session: Session): boolean
  /** Gives back credit that was taken for a request that was not sent. */
  giveBack(target: ActorId, bytes: number): void

  nextFetchSessionId(): number
  /** Tells `waiter` once, after `delayMs`. */
  onTimer(delayMs: number, waiter: TimeWaiter): TimerId
  cancelTimer(timer: TimerId): void

  /** Counts an answer to a client: how long it took. */
  countLatency(histogram: Metric, exchange: Exchange): void
  /** Counts an answer to a client with this error. */
  countError(errorCode: number): void
  count(counter: Metric, amount: number): void
}
