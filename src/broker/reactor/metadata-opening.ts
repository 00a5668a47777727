/**
 * Opens this broker's metadata log and replays it.
 *
 * Damaged batches are repaired as in a partition. If the log cannot open, a broker that has peers replaces it even if
 * none of them can vote. The old folder stays, with the suffix `.damaged`.
 */
import { Metadata } from '../../actors/controller/metadata/metadata.ts'
import type { MetadataRecord } from '../../actors/controller/metadata/record.ts'
import { metadataTopicId } from '../../actors/controller/options.ts'
import { assertFit, assertLevel } from '../../actors/controller/registration.ts'
import type { BrokerRegistration } from '../../actors/controller/messages.ts'
import { LogEntries } from '../../replication/replica/log-entries.ts'
import type { ReplicaState } from '../../replication/replica/replica-state.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { TopicId } from '../../base/ids.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { logConfig } from '../../actors/partition/partition-config.ts'
import type { Membership } from '../../net/discovery/membership.ts'
import { newLevel } from '../../protocol/domain/versions.ts'
import type { Log, LogConfig } from '../../storage/log/log.ts'
import type { DamagedEnd } from '../../storage/log/recovery/damaged-end.ts'
import type { LogDamage } from '../../storage/log/recovery/recovery.ts'
import type { ReactorLogs } from '../partitions/reactor-logs.ts'
import type { ReplicaFactory } from '../partitions/replica-factory.ts'
import { Unstartable } from '../../runtime/actors/cell.ts'

/** Segment files are kept small, because the part of the log that a snapshot covers is deleted only in whole files. */
const segmentBytesMax = 16 * 1024 * 1024
const guide = 'docs/operations/damaged-data.md'

export interface OpenedMetadata {
  readonly log: Log
  readonly state: ReplicaState
  readonly entries: LogEntries<MetadataRecord, Metadata>
  /** Where the damaged log ended that this one replaces. */
  readonly lostEnd?: DamagedEnd | undefined
}

export interface MetadataOpening {
  readonly config: BrokerConfig
  readonly membership: Membership
  readonly registration: BrokerRegistration
  readonly logs: ReactorLogs
  readonly replicas: ReplicaFactory
  readonly logger: Logger
  /** Called if the log is missing or damaged, and must be copied from the other brokers. */
  readonly onLoss: () => void
}

/**
 * @throws Unstartable  if the log is damaged or missing and no other broker has a copy, or if it has diverged
 * @throws TooOld  if the log shows that this version of the broker must not start
 */
export async function openMetadata (opening: MetadataOpening): Promise<OpenedMetadata> {
  const { config, membership, registration, logs, logger, onLoss } = opening
  const hasOthers = membership.peers.length > 0
  const markers = logs.markers(metadataTopicId, 0)
  const folder = logs.directory(metadataTopicId, 0)
  const verdict = await markers.readVerdict()
  if (verdict === 'diverged') {
    throw new Unstartable(`the cluster lacks committed metadata that ${folder} has; see ${guide}#if-replicas-disagree`)
  }
  if (verdict !== undefined) {
    // A single broker's partitions would have no names without it.
    if (config.raftAddr !== '') await logs.giveUp(metadataTopicId, 0)
    await markers.removeVerdict()
  }
  const isGone = await logs.isLost(metadataTopicId, 0, false)
  if (isGone && await markers.read() !== 'surely') {
    if (!hasOthers) {
      throw new Unstartable(`the metadata log ${folder} is missing: put it back, or see ${guide}#the-clusters-metadata`)
    }
    logger.error(
      {},
      'metadata log is missing; fetching it again from the other brokers, and not voting until it is complete'
    )
    onLoss()
    await markers.write('surely')
  }
  let opened = await open(opening)
  let isNew = isGone
  let lostEnd: DamagedEnd | undefined
  if ('damage' in opened && hasOthers) {
    isNew = true
    logger.error({ ...opened.damage }, 'metadata log is damaged; fetching it again from the other brokers')
    onLoss()
    lostEnd = await logs.giveUpDamaged(metadataTopicId, 0)
    opened = await open(opening)
  }
  if (isNew) {
    // The metadata log was lost, so list the folders to learn which partitions this broker stores. Some of them may
    // have to be removed.
    const held = (await logs.held() as Map<TopicId, number[]>).entries().filter(([topicId]) =>
      topicId !== metadataTopicId
    ).toArray()
    if ('entries' in opened) opened.entries.machine.held = () => held
  }
  if ('damage' in opened) throw new Unstartable(`the metadata log is damaged: ${opened.damage.reason}`)
  const { entries } = opened
  assertLevel(entries.machine.state.featureLevel, registration)
  for (const record of entries.uncommitted()) assertFit(record, registration)
  return { ...opened, lostEnd }
}

/**
 * Whether the other brokers understand a request for batches of this log. The record of a level is logged only when
 * all brokers support it, so it need not be committed.
 */
export function canRepair (entries: OpenedMetadata['entries']): boolean {
  return entries.machine.state.featureLevel >= newLevel ||
    entries.uncommitted().some(record => record.kind === 'feature-finalized' && record.level >= newLevel)
}

async function open (
  { config, membership, logs, replicas }: MetadataOpening
): Promise<OpenedMetadata | { readonly damage: LogDamage }> {
  const founders = membership.metadataInitialVoters
  const entries = new LogEntries<MetadataRecord, Metadata>(new Metadata(founders))
  const state = replicas.state(founders.map(({ member }) => member), entries)
  const ofTopics = logConfig(config, { 'retention.bytes': '-1' })
  const metadataConfig: LogConfig = {
    ...ofTopics,
    flush: 'always',
    retentionMs: -1,
    segmentBytesMax: Math.min(ofTopics.segmentBytesMax, segmentBytesMax)
  }
  const opened = await logs.open(metadataTopicId, 0, metadataConfig, state, { hasOthers: membership.peers.length > 0 })
  if (opened.state === 'damaged') return opened
  const { log, log: { damage } } = opened
  if (!entries.isStopped || canRepair(entries)) return { log, state, entries }
  await log.abandon()
  return { damage: damage.of(damage.segments[0]!)! }
}
