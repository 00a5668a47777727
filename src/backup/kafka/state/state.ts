/**
 * Reads all of a cluster but its logs into plain data, from Kafka or from RingMQ. It fails rather than return a part,
 * except that it leaves out ACLs, quotas, users or transactions, with a warning, if no live broker serves their
 * request. These responses can be partial without an error:
 *
 * | response | what Kafka omits | how the import notices |
 * |---|---|---|
 * | Metadata | topics that the login may not describe | it asks by name for the other topics of DescribeLogDirs |
 * | DescribeLogDirs | the logs on a failed disk or broker | it then probes the rights on topics |
 * | ListGroups | groups, unless the login may describe the cluster | DescribeAcls comes first, and needs that right |
 * | ListTransactions | ids that the login may not describe | it probes the rights on transactional ids |
 * | both lists | a coordinator that is not ready | each must answer for an unused id, and keep its leader epoch |
 * | committed offsets | those in hidden topics | a hidden topic ends the run unless it is excluded |
 * | DescribeShareGroupOffsets | the start offset, if the share coordinator fails | see share-log.ts |
 * | DescribeConfigs | `super.users`, `allow.everyone.if.no.acl.found` | it always warns about both |
 */
import type { KafkaIo } from '../kafka-io.ts'
import { type KafkaTopic, type KafkaTopics, listTopics } from '../topics.ts'
import { type KafkaGroup, readGroups } from './groups.ts'
import { asObstacle, type OnObstacle } from './obstacles.ts'
import { type KafkaSecurity, readSecurity } from './security.ts'
import { readBrokerSettings, readGroupSettings, readTopicSettings, type Settings } from './settings.ts'
import { checkTopicsVisible, type KafkaTransaction, readTransactions, type Sizes } from './visibility.ts'

export interface KafkaState extends KafkaTopics, KafkaSecurity {
  /** Without the internal and the excluded topics. */
  readonly topics: ReadonlyArray<KafkaTopic & { readonly settings: Settings }>
  readonly excludedTopics: readonly KafkaTopic[]
  /** The names of `excludedTopics`, and of the excluded topics that are hidden from this login. */
  readonly excludedNames: readonly string[]
  readonly sizes: Sizes
  /** One entry for each live broker. */
  readonly brokerSettings: readonly Settings[]
  /** They have offsets only in `topics`. */
  readonly groups: readonly KafkaGroup[]
  /** By group id. A group can have settings without existing. */
  readonly groupSettings: ReadonlyMap<string, Settings>
  /** Undefined if the cluster does not serve the request. */
  readonly transactions: readonly KafkaTransaction[] | undefined
  readonly hasLoggedIn: boolean
}

export interface ImportRun {
  readonly isFinal: boolean
  /** Takes the failures after which reading can go on. The state is then incomplete, and must not be imported. */
  readonly onObstacle: OnObstacle
}

/**
 * Call it before reading the ends of the logs, so that no committed offset is newer than they are.
 * @throws BackupError  `denied` with the missing right, or `unreachable` if a coordinator stays away
 */
export async function readState (
  io: KafkaIo,
  excluded: readonly string[] = [],
  run?: ImportRun
): Promise<KafkaState> {
  const or = <Result>(fallback: Result) => asObstacle(run?.onObstacle, fallback)
  // This comes first, because it proves Describe on the cluster, without which later lists would be filtered.
  const security = await readSecurity(io)
  const listed = await listTopics(io)
  const { sizes, hidden } = await checkTopicsVisible(io, listed, security.acls ?? [], excluded)
    .catch(or({ sizes: new Map(), hidden: excluded }))
  const ofUsers = listed.topics.filter(({ isInternal }) => !isInternal)
  const settings = await readTopicSettings(io, ofUsers.filter(({ name }) => !excluded.includes(name)))
    .catch(or(new Map<string, Settings>()))
  const topics = ofUsers.filter(({ name }) => settings.has(name))
    .map(topic => ({ ...topic, settings: settings.get(topic.name)! }))
  const excludedTopics = ofUsers.filter(({ name }) => excluded.includes(name))
  const excludedNames = [...excludedTopics.map(({ name }) => name), ...hidden]
  // A transaction that ends after this listing may still commit offsets, so the groups are read later.
  const transactions = await readTransactions(io, security.acls ?? []).catch(or(undefined))
  const groups = await readGroups(io, topics, {
    awaitsRebalances: run?.isFinal === true,
    assignments: run !== undefined && excludedNames.length > 0,
    commits: run !== undefined &&
      (transactions === undefined || (excludedNames.length > 0 && transactions.some(one => one.isOpen)))
  }).catch(or([]))
  return {
    ...listed,
    ...security,
    topics,
    excludedTopics,
    excludedNames,
    sizes,
    transactions,
    groups,
    groupSettings: await readGroupSettings(io, groups).catch(or(new Map())),
    brokerSettings: await readBrokerSettings(io),
    hasLoggedIn: io.cluster.username !== undefined
  }
}
