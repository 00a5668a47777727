import type { FeatureRange, TopicResult } from '../../actors/controller/messages.ts'
import type { SecurityMode } from '../../config/listeners.ts'
import type { ActorId, MemberId, TopicId } from '../../base/ids.ts'
import type { SharedLevel } from '../../base/logging/shared-level.ts'
import type { Metric, ThreadCounters } from '../../runtime/metrics/metrics.ts'
import type { DescribedSetting } from '../../config/setting-value.ts'
import type { TopicMetrics } from '../../runtime/metrics/topic-metrics.ts'
import type { RequestOf, ResponseOf } from '../../protocol/api.ts'
import type { ApiName, Apis } from '../../protocol/apis.ts'
import type { describeBroker } from '../../protocol/apis/describe-broker.ts'
import type { Outage } from '../../replication/replica/link-messages.ts'
import type { LoginPolicy } from '../../security/login-checks.ts'
import type { SecurityFiles } from '../../security/security-files.ts'
import type { Gateway } from '../gateway/gateway.ts'
import type { MetadataCache } from '../gateway/metadata-cache.ts'
import type { FetchReader } from './fetch-reader.ts'
import type { Exchange, Session } from './session.ts'
import type { ThreadAddresses } from './thread-addresses.ts'
import type { ShownSetting } from '../../config/shown-settings.ts'

export interface BrokerIdentity {
  readonly nodeId: number
  readonly clusterId: string
  /** The advertised address, to which clients connect. */
  readonly host: string
  readonly port: number
}

/** What the security status reports about the whole broker. */
export interface BrokerSecurity extends LoginPolicy {
  readonly mode: SecurityMode
  /** Each has its thread's index as its id. A thread that has not started yet has none. */
  readonly networkActors: readonly ActorId[]
  readonly files: Pick<SecurityFiles, 'current'>
  /** Returns the number of events that are missing from the audit log. */
  auditLost(): number
}

/** The broker settings that responses depend on. */
export interface RequestOptions {
  readonly broker: BrokerIdentity
  /** If absent, security is off. */
  readonly security?: BrokerSecurity
  readonly autoCreateTopics: boolean
  /** The settings that a new topic gets unless the client that creates it sets them. */
  readonly topicDefaults?: Readonly<Record<string, string>>
  /** The broker's settings by their keys in `broker.yaml`. */
  readonly shownSettings?: ReadonlyMap<string, ShownSetting>
  /** Compresses a batch according to its topic's `compression.type`. If absent, batches are stored unchanged. */
  readonly compress?: (batch: Uint8Array, type: string) => Uint8Array
  /** The broker's settings by name, for DescribeConfigs. They are also the defaults of topics. */
  readonly brokerSettings: ReadonlyMap<string, DescribedSetting>
  /** Whether `default_replication_factor` is left unset, so that the cluster chooses. */
  readonly choosesReplicas?: boolean
  /** Returns the response to DescribeBroker, with the settings. If absent, that response is empty. */
  readonly describeBroker?: () => Promise<ResponseOf<typeof describeBroker>>
  /** The log level of all threads. If absent, clients see no loggers. */
  readonly logLevel?: Pick<SharedLevel, 'get' | 'set'> | undefined
  readonly topicMetrics?: TopicMetrics
  /** An address for each thread, advertised to clients as an extra broker. If absent, threads are not advertised. */
  readonly threads?: ThreadAddresses | undefined
  /** The peers that this broker cannot reach at present. */
  readonly outages?: ReadonlyMap<MemberId, Outage>
  /** The folder of a partition's log. */
  readonly partitionDirectory: (topic: TopicId, index: number) => string
  /**
   * Whether followers serve fetches that name a rack, and the leader redirects such clients to their rack's replica.
   */
  readonly enableFollowerRead?: boolean
  /** Overrides the range of feature levels that this broker supports, for tests. */
  readonly features?: FeatureRange
  /** Returns the wall-clock time in milliseconds. If absent, response fields that need the time are -1. */
  readonly wallMs?: () => number
  readonly hasTestClock?: () => boolean
  /** Where a backup finds the history of tiered topics. */
  readonly archiveUrl?: string | undefined
}

export interface RequestContext {
  readonly options: RequestOptions
  readonly gateway: Gateway
  /** The gateway's metadata, which nearly every handler reads. */
  readonly metadata: MetadataCache
  readonly reader: FetchReader
  readonly metrics: ThreadCounters

  nextFetchSessionId(): number
  countLatency(histogram: Metric, exchange: Exchange): void
  countError(errorCode: number): void
  /** Logs that a client tried to read an internal topic. The fetch response has no field to say why it is empty. */
  noteInternalFetch(session: Session, topic: string): void
  /** Logs why a topic was not created automatically. The Metadata response has no field for the reason. */
  noteRefusedCreation(session: Session, refusal: TopicResult): void
}

/** Handles a request of one API. Returns false to be offered the request again later. */
export type Handler<Name extends ApiName> = (
  exchange: Exchange,
  request: RequestOf<Apis[Name]>,
  context: RequestContext
) => boolean
