/** What the handler of a client's request may use. The Kafka server provides it. */
import type { FeatureRange } from '../../actors/controller/messages.ts'
import type { TopicId } from '../../base/domain/ids.ts'
import type { Metric, MetricRow } from '../../base/metrics/metrics.ts'
import type { DescribedSetting } from '../../base/config/setting-value.ts'
import type { TopicMetrics } from '../../base/metrics/topic-metrics.ts'
import type { Gateway } from '../gateway/gateway.ts'
import type { MetadataCache } from '../gateway/metadata-cache.ts'
import type { FetchReader } from './fetch-reader.ts'
import type { Exchange } from './session.ts'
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

export interface RequestContext {
  readonly options: RequestOptions
  readonly gateway: Gateway
  /** The gateway's, which nearly every handler reads. */
  readonly metadata: MetadataCache
  readonly reader: FetchReader
  readonly metrics: MetricRow

  nextFetchSessionId(): number
  /** Counts an answer to a client: how long it took. */
  countLatency(histogram: Metric, exchange: Exchange): void
  /** Counts an answer to a client with this error. */
  countError(errorCode: number): void
}
