/** The public API for topics, groups, users, ACLs, quotas and alerts. The first call loads the implementation. */
import { copyArgument } from '../../base/copy-argument.ts'
import { isUint8Array } from '../../base/host/realms.ts'
import type { Silence } from '../../protocol/domain/alert.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { fewestReplicas } from '../../protocol/domain/placement/risks.ts'
import { leadingBroker } from '../../protocol/domain/thread-node.ts'
import {
  checkGroupChanges,
  checkNewTopic,
  checkTopicChanges,
  groupChangeWarnings,
  topicChangeWarnings
} from './settings-without-effect.ts'
import { withoutUnit } from '../../config/topic-config.ts'
import {
  fromMap,
  requireGroup,
  requireKnownOptions,
  requireObject,
  requirePositionFields,
  requireTopic
} from '../arguments.ts'
import type { Cluster, CreatedTopic, PartitionInfo, TopicInfo } from '../cluster/cluster.ts'
import { requireWhole } from '../consumer/consumer-options.ts'
import { BrokerError, ignoreDenial, withLaterRetry } from '../errors/broker-error.ts'
import { ConnectionError } from '../errors/connection-error.ts'
import { isRetriable, lookUp, retrying } from '../deadlines.ts'
import { refuseUnit } from '../durations.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { Acl, AclFilter } from './acls.ts'
import type { BlockedKey } from './blocked-keys.ts'
import type { Group, GroupAdmin, GroupOffset, GroupSummary, OffsetExpiry } from './group-admin.ts'
import type { OffsetChange, ResetOffsetsOptions } from './group-reset.ts'
import type { RetryInfo } from './group-retries.ts'
import { requirePartitions, startOf } from '../reader/reader.ts'
import type { AlertList, MonitorAdmin, NewSilence } from './monitor-admin.ts'
import type { OpenClient } from '../open-client.ts'
import type { ReleasedSlots, ReleaseSlotsOptions } from '../ordered/slot-release.ts'
import type { PrefixLimits, PrefixQuota } from './prefix-quotas.ts'
import type { Quota, QuotaChanges, QuotaEntity } from './quotas.ts'
import type { PlacementStatus, RebalanceOptions, RebalancePlan, Rebalancer } from './rebalancer.ts'
import type { WaitingMessages } from './retry-now.ts'
import type { SecurityAdmin, RestrictionOptions, UserOptions, UserSummary } from './security-admin.ts'
import type { MessagePosition, SkipMessageOptions, SkippedMessage } from './skip-message.ts'
import { warnOnce } from '../warnings.ts'
import type { TopicDefault } from './topic-defaults.ts'
import type { PartitionStorage } from './topic-storage.ts'

/** A topic to create with `admin.createTopic` or `admin.ensureTopic`. */
export interface NewTopic {
  readonly name: string
  /** The number of partitions; the broker's `num_partitions` by default. */
  readonly partitions?: number | undefined
  /** The replication factor; the broker's `default_replication_factor` by default. */
  readonly replicas?: number | undefined
  /** Settings of the topic, such as `{ 'retention.ms': '7d' }`. Durations and sizes may have units. */
  readonly config?: Readonly<Record<string, string>> | undefined
}

/** A topic in the result of `admin.listTopics`. */
export interface TopicSummary {
  readonly name: string
  /** The number of partitions. */
  readonly partitions: number
  /** The replication factor, or the lowest one if the partitions differ. */
  readonly replicas: number
}

/** A partition in the result of `admin.getTopicInfo`. */
export interface PartitionDetails extends PartitionInfo {
  /** The offset of the partition's first message. */
  readonly start: number
  /** The offset that the next message will get. */
  readonly end: number
}

/** The details of a topic, returned by `admin.getTopicInfo`. */
export interface TopicDetails extends Omit<TopicSummary, 'partitions'> {
  /** The topic's UUID. A topic that is deleted and recreated under the same name gets a new one. */
  readonly id: string
  readonly partitions: readonly PartitionDetails[]
  /** The settings that were set on this topic. Defaults are not included. */
  readonly config: Readonly<Record<string, string>>
}

/** The details of a consumer group, returned by `admin.getGroupInfo`. */
export interface GroupDetails extends Group {
  /** The group's committed offset in each partition. */
  readonly offsets: readonly GroupOffset[]
}

const topicOptions = ['name', 'partitions', 'replicas', 'config'] as const satisfies ReadonlyArray<keyof NewTopic>
/** Hints for the option names of KafkaJS. */
const topicAdvice = new Map([
  ['topic', "write { name: 'orders' }"],
  ['replicationFactor', 'did you mean replicas?'],
  ['configEntries', "write config: { 'retention.ms': '7d' }"]
])

/** Manages topics, consumer groups, users, ACLs, quotas and alerts. Every failure is a `RingMQError`. */
export class Admin {
  readonly #load: () => Promise<OpenClient>

  /** Get an instance from `client.admin()`. @internal */
  constructor (load: () => Promise<OpenClient>) {
    this.#load = load
  }

  /**
   * Creates a topic, and resolves when all its partitions have leaders.
   *
   * @throws RingMQError  TOPIC_ALREADY_EXISTS; a program that starts more than once uses {@link ensureTopic}
   * @example await client.admin().createTopic({ name: 'orders', partitions: 3, replicas: 3 })
   */
  async createTopic (topic: NewTopic): Promise<void> {
    topic = copyArgument(topic)
    const create = creationOf(topic)
    await this.#run(async ({ router: { cluster } }) => {
      await create(cluster)
      await untilLed(cluster, topic.name)
    })
  }

  /**
   * Creates a topic if it is missing, so every instance of a program may call this when it starts. It never changes an
   * existing topic, and rejects one with fewer partitions or replicas, a shorter retention, another `cleanup.policy` or
   * `ringmq.dedup`, or a default that differs from a setting in `config`. Other values that are set on the topic hold.
   * An existing topic needs no right to create it, but checking `config` needs DescribeConfigs.
   *
   * @returns whether this call created the topic; false also if a retry found it created already
   * @throws RingMQError  INVALID_CONFIG with the command that changes the topic
   * @example await client.admin().ensureTopic({ name: 'orders', partitions: 3 })
   */
  async ensureTopic (topic: NewTopic): Promise<boolean> {
    topic = copyArgument(topic)
    const create = creationOf(topic)
    const { partitions = 1, replicas = 1 } = topic
    const settings = settingsOf(topic)
    return await this.#admit(async ({ router: { cluster } }) => {
      const { requireAsWanted } = await import('./topic-shortfall.ts')
      let wasMissing = false
      const explain = (error: Error): never => {
        if (!wasMissing || !isRetriable(error)) throw error
        throw withAdvice(error, `topic ${topic.name} may have been created, and it is safe to call ensureTopic again`)
      }
      const isCreated = await retrying(cluster.timeoutMs, async inTime => {
        const found = await inTime(cluster.existingTopics([topic.name])).catch(ignoreDenial)
        if (found?.[0] === undefined) {
          wasMissing = true
          const isNew = await inTime(create(cluster)).then(() => true, (error: unknown) => {
            // A client that may create the topic but not describe it learns only in this way that it exists.
            if (found === undefined && existsAlready(error)) return false
            throw error
          })
          if (isNew || (partitions <= 1 && replicas <= 1 && settings.length === 0)) return isNew
        }
        const existing = found?.[0] ?? (await inTime(cluster.topics([topic.name])))[0]!
        await inTime(requireAsWanted(cluster, existing, { partitions, replicas, settings }))
        return false
      }, error => isRetriable(error) || existsAlready(error))
        .catch(explain)
      if (wasMissing) await untilLed(cluster, topic.name).catch(explain)
      return isCreated
    })
  }

  /** Returns all topics except the internal ones, sorted by name. */
  async listTopics (): Promise<TopicSummary[]> {
    const topics = await this.#read(async ({ router: { cluster } }) => await cluster.userTopics())
    return topics.toSorted((a, b) => a.name < b.name ? -1 : 1)
      .map(({ name, partitions }) => ({
        name,
        partitions: partitions.length,
        replicas: fewestReplicas(partitions)
      }))
  }

  /**
   * Returns the leaders, replicas and offsets of a topic's partitions, and the settings that were set on the topic.
   * It needs both Describe and DescribeConfigs on the topic.
   *
   * @example const { partitions, config } = await admin.getTopicInfo('orders')
   */
  async getTopicInfo (name: string): Promise<TopicDetails> {
    requireTopic(name)
    return await this.#read(async ({ router: { cluster } }) => {
      const { topic: { id, partitions }, offsets } = await cluster.topicWithOffsets(name)
      const settings = await cluster.topicSettings(name)
      return {
        name,
        id,
        replicas: fewestReplicas(partitions),
        partitions: partitions.map(partition => ({
          ...partition,
          leader: leadingBroker(partition),
          ...offsets.get(partition.index)!
        })),
        config: Object.fromEntries(settings.map(({ name, value }) => [name, value]))
      }
    })
  }

  /**
   * Returns the size of each partition that has a leader. For a tiered topic, it also says how much is archived, how
   * much waits for its upload, and why uploads fail. It needs Describe on the topic and on the cluster.
   *
   * @example const partitions = await admin.getTopicStorage('orders')
   */
  async getTopicStorage (name: string): Promise<PartitionStorage[]> {
    requireTopic(name)
    return await this.#read(async ({ router: { cluster } }) => {
      const { storageOf } = await import('./topic-storage.ts')
      return await storageOf(cluster, (await cluster.topics([name]))[0]!)
    })
  }

  /** Deletes a topic with all its messages. */
  async deleteTopic (name: string): Promise<void> {
    await this.#ofTopic(name, async ({ router: { cluster } }) => await cluster.deleteTopic(name))
  }

  /**
   * Adds partitions to a topic, which sends most keys to another partition. Unless you set `force`, it refuses a
   * compacted or deduplicating topic that has messages, and a topic with unread messages that have keys. That check
   * needs Read and DescribeConfigs on the topic, and Describe on its groups. If named delayed messages are waiting,
   * such names keep their old partitions, and a warning says how to end that.
   *
   * @param total  the new number of partitions, including the existing ones
   * @throws RingMQError  POLICY_VIOLATION with the reason
   * @example await admin.addPartitions('orders', 6)
   */
  async addPartitions (name: string, total: number, options?: { readonly force?: boolean | undefined }): Promise<void> {
    if (!isCount(total)) throw invalidArgument('total', total, 'a whole number above the present one')
    requireKnownOptions(options, ['force'])
    const { force = false } = options ?? {}
    if (typeof force !== 'boolean') throw invalidArgument('force', force, 'true or false')
    await this.#ofTopic(name, async ({ router }) => {
      const { addPartitions } = await import('./topic-admin.ts')
      const warning = await addPartitions(router.cluster, name, total, force)
      if (warning !== undefined) warnOnce(warning)
    })
  }

  /**
   * Changes settings of a topic atomically. A value of null restores the default.
   *
   * @example await admin.alterTopic('orders', { 'retention.ms': '86400000', 'max.message.bytes': null })
   */
  async alterTopic (name: string, config: Readonly<Record<string, string | null>>): Promise<void> {
    config = fromMap(config)
    requireObject('config', config, "{ 'retention.ms': '86400000' }")
    warnOfChanges(config, topicChangeWarnings)
    const changes = Object.entries(config).map(([name, value]) =>
      value === null ? { name, value } : setting(name, value)
    )
    await this.#ofTopic(name, async ({ router: { cluster } }) => {
      await checkTopicChanges(cluster, name, changes)
      await cluster.alterTopicSettings(name, changes)
    })
  }

  /** Returns the values that topics have unless they set their own, each with its source. */
  async getTopicDefaults (): Promise<TopicDefault[]> {
    return await this.#read(async ({ router }) =>
      await (await import('./topic-defaults.ts')).topicDefaults(router.cluster)
    )
  }

  /**
   * Changes cluster-wide defaults atomically. They apply at once to all topics without a value of their own, and
   * outrank the brokers' configuration. A value of null removes a default.
   *
   * @example await admin.alterTopicDefaults({ 'retention.ms': '30d', 'min.insync.replicas': null })
   */
  async alterTopicDefaults (config: Readonly<Record<string, string | null>>): Promise<void> {
    config = fromMap(config)
    requireObject('config', config, "{ 'retention.ms': '30d' }")
    warnOfChanges(config, topicChangeWarnings)
    const changes = Object.entries(config).map(([name, value]) => ({
      name,
      value: value === null ? null : String(value)
    }))
    await this.#run(async ({ router }) =>
      await (await import('./topic-defaults.ts')).alterTopicDefaults(router.cluster, changes)
    )
  }

  /**
   * Deletes the messages below an offset in each of the given partitions.
   * @returns the new start offset of each of these partitions
   * @example await client.admin().deleteRecords('orders', { 0: 1000 })
   */
  async deleteRecords (name: string, below: Readonly<Record<number, number>>): Promise<Record<number, number>> {
    requireObject('below', below, '{ 0: 1000 }')
    const offsets = Object.entries(fromMap(below)).map(([partition, offset]) => {
      if (!/^\d+$/.test(partition)) throw invalidArgument('below', partition, 'the numbers of partitions as names')
      return [Number(partition), offset] as const
    })
    for (const [partition, offset] of offsets) {
      if (!Number.isSafeInteger(offset) || offset < 0) throw invalidArgument(`below.${partition}`, offset, 'an offset')
    }
    return await this.#ofTopic(name, async ({ router }) => {
      const { deleteBelow } = await import('./topic-admin.ts')
      return Object.fromEntries(await deleteBelow(router.cluster, name, new Map(offsets)))
    })
  }

  /**
   * Clears the table that ties a topic's slots (hash buckets of ordered message groups) to partitions, so that added
   * partitions get their share of the groups. Producers may keep running. All consumer groups must have read
   * everything, and no delayed message may be waiting.
   *
   * @throws RingMQError  POLICY_VIOLATION with the reason, if a message group could get out of order
   * @example const { freed } = await admin.releaseSlots('orders', { deleteMessages: true })
   */
  async releaseSlots (name: string, options: ReleaseSlotsOptions = {}): Promise<ReleasedSlots> {
    options = copyArgument(options)
    requireObject('options', options, '{ deleteMessages: true }')
    requireKnownOptions(options, ['deleteMessages', 'oldProducersStopped'])
    return await this.#ofTopic(name, async ({ router }) => {
      const { releaseSlots } = await import('../ordered/slot-release.ts')
      return await releaseSlots(router, name, options)
    })
  }

  /** Returns all consumer groups and share groups of the cluster, sorted by name. */
  async listGroups (): Promise<GroupSummary[]> {
    return await this.#read(async client => await (await groupsOf(client)).list())
  }

  /**
   * Returns a group with its members and committed offsets, or undefined if the group does not exist.
   *
   * @example const { members, offsets } = await admin.getGroupInfo('mails') ?? {}
   */
  async getGroupInfo (group: string): Promise<GroupDetails | undefined> {
    return await this.#read(async client => {
      const admin = await groupsOf(client)
      const found = await admin.find(group)
      return found === undefined ? undefined : { ...found, offsets: await admin.offsets(group, found.type) }
    })
  }

  /**
   * Returns when a group's offsets will expire, for each topic that no member reads, the earliest first. The list is
   * empty without `offsets.retention_minutes`, for a share group, during a rebalance, and with Apache Kafka.
   *
   * @example const [first] = await admin.listOffsetExpiries('mails')
   */
  async listOffsetExpiries (group: string): Promise<OffsetExpiry[]> {
    requireGroup(group)
    return await this.#read(async client => await (await groupsOf(client)).expiries(group))
  }

  /**
   * Counts the messages of a retrying consumer's group that wait for another attempt. It returns undefined if there is
   * no such group, or the client may not describe its retry topics. A share group's retries are part of its lag.
   *
   * @example const { waiting = 0 } = await admin.getRetryInfo('mails') ?? {}
   */
  async getRetryInfo (group: string): Promise<RetryInfo | undefined> {
    return await this.#read(async client => {
      const admin = await groupsOf(client)
      const { readRetries } = await import('./group-retries.ts')
      const found = await admin.find(group)
      return found && await readRetries(client.router.cluster, found, await admin.offsets(group, found.type))
    })
  }

  /**
   * Returns the settings that were set on a group. Defaults are not included.
   *
   * @example const config = await admin.getGroupConfig('mails')
   */
  async getGroupConfig (group: string): Promise<Record<string, string>> {
    requireGroup(group)
    const settings = await this.#admit(async ({ router }) =>
      await (await import('./group-settings.ts')).groupSettings(router.cluster, group)
    )
    return Object.fromEntries(settings.filter(({ isDefault }) => !isDefault).map(({ name, value }) => [name, value]))
  }

  /**
   * Changes settings of a group atomically. A value of null restores the default. The group need not exist yet, and
   * its settings outlive it. The order and the isolation level can change only while the group has no members.
   *
   * @example await admin.alterGroup('mails', { 'ringmq.share.order': 'key', 'share.auto.offset.reset': 'earliest' })
   */
  async alterGroup (group: string, config: Readonly<Record<string, string | null>>): Promise<void> {
    requireGroup(group)
    config = fromMap(config)
    requireObject('config', config, "{ 'ringmq.share.order': 'key' }")
    warnOfChanges(config, groupChangeWarnings)
    const changes = Object.fromEntries(
      Object.entries(config).map(([name, value]) => [name, value === null ? null : setting(name, value).value])
    )
    await this.#admit(async ({ router: { cluster } }) => {
      await checkGroupChanges(cluster, group, changes)
      await (await import('./group-settings.ts')).alterGroupSettings(cluster, group, changes)
    })
  }

  /**
   * Returns the keys that hold up messages in a share group, at most ten for each partition. Failing keys come first,
   * then slow ones, and then those with the most waiting messages. Keys are known only while the group has members.
   *
   * @example const [worst] = await admin.listBlockedKeys('mails')
   */
  async listBlockedKeys (group: string): Promise<BlockedKey[]> {
    requireGroup(group)
    return await this.#read(async ({ router }) =>
      (await (await import('./blocked-keys.ts')).findHoldups(router.cluster, group)).keys
    )
  }

  /**
   * Has a share group deliver messages now that wait after a failure or `postpone`. Their counts stay as they are.
   *
   * @returns how many waits it has ended. A message whose handler is still running does not wait yet
   * @throws RingMQError  GROUP_ID_NOT_FOUND if no such group has read the topic
   * @example await admin.retryNow('mails', { key: 'anna' })
   */
  async retryNow (group: string, messages: WaitingMessages): Promise<number> {
    requireGroup(group)
    requireObject('messages', messages, "{ key: 'anna' }")
    const copy = { ...messages }
    if ('key' in copy && isUint8Array(copy.key)) copy.key = Uint8Array.from(copy.key)
    return await this.#run(async ({ router }) =>
      await (await import('./retry-now.ts')).retryNow(router.cluster, group, copy)
    )
  }

  /**
   * Finishes the first unfinished message of a key in a share group, so that the key's next message starts, even if a
   * handler is still running. The message first becomes a dead letter. A failed call can be repeated.
   *
   * @throws RingMQError  INVALID_RECORD_STATE if the message is finished or not its key's first, which changes nothing
   * @example await admin.skipMessage('mails', { topic: 'orders', partition: 0, offset: 17 })
   */
  async skipMessage (
    group: string,
    message: MessagePosition,
    options: SkipMessageOptions = {}
  ): Promise<SkippedMessage> {
    requireGroup(group)
    requireObject('message', message, "{ topic: 'orders', partition: 0, offset: 17 }")
    requireObject('options', options, '{ deadLetter: false }')
    requireKnownOptions(options, ['deadLetter'])
    requirePositionFields(message)
    const [{ topic, partition, offset }, { deadLetter = true }] = [message, options]
    requireTopic(topic)
    requireWhole('partition', partition, 0)
    requireWhole('offset', offset, 0)
    if (typeof deadLetter !== 'boolean') throw invalidArgument('deadLetter', deadLetter, 'true or false')
    return await this.#run(async client =>
      await (await import('./skip-message.ts')).skipMessage(client, group, { topic, partition, offset }, { deadLetter })
    )
  }

  /**
   * Sets where a consumer group or share group continues, so that it reads messages again or skips them. The group must
   * have no members. If it does not exist, it is created as a consumer group, or with `share` as a share group.
   *
   * @returns the old and the new offset of each partition
   * @throws RingMQError  NON_EMPTY_GROUP, or NOT_FOUND if no topic is named and the group has no offsets
   * @example await admin.resetOffsets('mails', { topic: 'orders', to: 'earliest' })
   */
  async resetOffsets (group: string, options: ResetOffsetsOptions): Promise<OffsetChange[]> {
    requireGroup(group)
    requireObject('options', options, "{ topic: 'orders', to: 'earliest' }")
    requireKnownOptions(options, ['to', 'topic', 'partitions', 'share', 'dryRun'])
    const { topic, share = false, dryRun = false } = options
    const [to, partitions] = [startOf(options.to, 'to'), requirePartitions(options.partitions)]
    if (topic !== undefined || partitions !== undefined) requireTopic(topic!)
    if (typeof dryRun !== 'boolean') throw invalidArgument('dryRun', dryRun, 'true or false')
    if (typeof share !== 'boolean') throw invalidArgument('share', share, 'true or false')
    const checked = { topic, partitions, share, dryRun }
    return await this.#run(async ({ router }) =>
      await (await import('./group-reset.ts')).resetGroup(router.cluster, group, to, checked)
    )
  }

  /**
   * Deletes a group and its committed offsets.
   * @throws RingMQError  NON_EMPTY_GROUP if it has members, or GROUP_ID_NOT_FOUND
   */
  async deleteGroup (group: string): Promise<void> {
    const wasFound = await this.#run(async client => await (await groupsOf(client)).delete(group))
    if (!wasFound) throw new BrokerError(ErrorCode.GROUP_ID_NOT_FOUND, `there is no group ${group}`)
  }

  /** Returns the users that log in with a password, sorted by name. The built-in user `admin` is not listed. */
  async listUsers (): Promise<UserSummary[]> {
    return await this.#security(async admin => await admin.listUsers())
  }

  /**
   * Creates a user, or replaces a user's password. A new user has no rights. The brokers receive a salted hash, which
   * is enough to log in, so use TLS.
   *
   * @example await admin.setUser('shop', { password })
   */
  async setUser (name: string, options: UserOptions): Promise<void> {
    options = copyArgument(options)
    await this.#security(async admin => await admin.setUser(name, options))
  }

  /**
   * Deletes a user and its grants, and closes its connections. Its denials and quotas stay, and apply to a later user
   * of the same name. A user cannot delete itself.
   * @throws RingMQError  RESOURCE_NOT_FOUND
   */
  async deleteUser (name: string): Promise<void> {
    await this.#security(async admin => await admin.deleteUser(name))
  }

  /**
   * Adds ACLs, unless they exist. If the brokers reject one, they may have added the others.
   *
   * @throws RingMQError  RESOURCE_NOT_FOUND for a denial of an unknown user
   * @example
   * await admin.createAcls([
   *   { principal: 'User:shop', operation: 'Write', resourceType: 'Topic', resourceName: 'orders' }
   * ])
   */
  async createAcls (acls: readonly Acl[], options?: RestrictionOptions): Promise<void> {
    acls = copyArgument(acls)
    options = copyArgument(options)
    await this.#security(async admin => await admin.createAcls(acls, options))
  }

  /**
   * Returns the ACLs that the filter selects, or all.
   * @example const acls = await admin.listAcls({ principal: 'User:shop' })
   */
  async listAcls (filter?: AclFilter): Promise<Acl[]> {
    filter = copyArgument(filter)
    return await this.#security(async admin => await admin.listAcls(filter))
  }

  /**
   * Deletes the ACLs that the filter selects, which also affects open connections. The filter must not be empty.
   * @returns the deleted ACLs
   * @example await admin.deleteAcls({ principal: 'User:shop' })
   */
  async deleteAcls (filter: AclFilter): Promise<Acl[]> {
    filter = copyArgument(filter)
    return await this.#security(async admin => await admin.deleteAcls(filter))
  }

  /** Returns all users, client ids and IP addresses that have a quota, with their limits. */
  async listQuotas (): Promise<Quota[]> {
    return await this.#security(async admin => await admin.listQuotas())
  }

  /**
   * Atomically changes quotas of a user, client id or IP address. Limits that are not named keep their values.
   * @throws RingMQError  RESOURCE_NOT_FOUND for a limit on an unknown user
   * @example await admin.setQuotas({ user: 'shop' }, { producer_byte_rate: 1_000_000, consumer_byte_rate: null })
   */
  async setQuotas (entity: QuotaEntity, values: QuotaChanges, options?: RestrictionOptions): Promise<void> {
    entity = copyArgument(entity)
    options = copyArgument(options)
    values = copyArgument(fromMap(values))
    await this.#security(async admin => await admin.setQuotas(entity, values, options))
  }

  /** Returns the quotas for names that the user may see, each with its use. */
  async listPrefixQuotas (): Promise<PrefixQuota[]> {
    return await this.#read(async ({ router }) =>
      await (await import('./prefix-quotas.ts')).listPrefixQuotas(router.cluster)
    )
  }

  /**
   * Caps what the tubes and topics with a prefix, or with one whole name, may hold. Nothing is deleted. Null removes a
   * limit, and those that are not named keep their values.
   * @example await admin.setPrefixQuota('shop-*', { jobs: 100_000, partitions: 200 })
   */
  async setPrefixQuota (name: string, limits: PrefixLimits<number | null>): Promise<void> {
    limits = copyArgument(fromMap(limits))
    await this.#admit(async ({ router }) =>
      await (await import('./prefix-quotas.ts')).setPrefixQuota(router.cluster, name, limits)
    )
  }

  /**
   * Returns the firing and past alerts of all brokers, and the silences.
   * @example const { firing } = await admin.listAlerts()
   */
  async listAlerts (): Promise<AlertList> {
    const { firing, past, silences, incomplete } = await this.#read(async client =>
      await (await monitorOf(client)).alerts()
    )
    return { firing, past, silences, incomplete }
  }

  /**
   * Keeps alerts from being sent to webhooks for a while, for example during a deployment.
   * @example const { id } = await admin.createSilence({ rule: 'JobsWaiting', subject: 'mails', durationMs: 600_000 })
   */
  async createSilence (silence: NewSilence): Promise<Silence> {
    silence = copyArgument(silence)
    requireObject('silence', silence, "{ rule: 'BrokerDown', durationMs: 600_000 }")
    requireKnownOptions(silence, ['durationMs', 'rule', 'subject', 'comment'])
    return await this.#run(async client => await (await monitorOf(client)).silence(silence))
  }

  /** Ends a silence. @throws RingMQError  RESOURCE_NOT_FOUND */
  async deleteSilence (id: string): Promise<void> {
    await this.#run(async client => await (await monitorOf(client)).unsilence(id))
  }

  /**
   * Plans the moves that spread all partitions evenly over racks and brokers. With `execute`, the cluster also starts
   * them, and the call returns without waiting. Calling it again during a rebalance can change the throttle.
   * It starts no plan that leaves out topics which the client may not describe.
   * @example const { moves, bytes } = await admin.rebalance({ execute: true, throttle: '50MB' })
   */
  async rebalance (options: RebalanceOptions = {}): Promise<RebalancePlan> {
    options = copyArgument(options)
    if (options?.throttle !== undefined && options.execute === undefined) {
      throw new RingMQError('INVALID_ARGUMENT', 'throttle needs execute: true, or execute: false to see only the plan')
    }
    return await this.#run(async ({ router }) =>
      await (await import('./rebalancer.ts')).rebalance(router.cluster, options, false)
    )
  }

  /** Ends a rebalance and takes back its running moves. Returns the number of moves that were left. */
  async cancelRebalance (): Promise<number> {
    return await this.#run(async client => await (await rebalancerOf(client)).cancel())
  }

  /**
   * Returns what the loss of one rack or broker would stop, the progress of a rebalance, and why moves wait.
   * @example const { exposedPartitions, rebalance } = await admin.getPlacement()
   */
  async getPlacement (): Promise<PlacementStatus> {
    return await this.#read(async client => await (await rebalancerOf(client)).placement())
  }

  async #security<T> (work: (admin: SecurityAdmin) => Promise<T>): Promise<T> {
    return await this.#admit(async ({ router }) =>
      await work(new (await import('./security-admin.ts')).SecurityAdmin(router.cluster))
    )
  }

  async #ofTopic<T> (name: string, work: (client: OpenClient) => Promise<T>): Promise<T> {
    requireTopic(name)
    return await this.#run(work)
  }

  /** Runs a change once a broker responds. Each change retries by itself, because only it knows when that is safe. */
  async #run<T> (work: (client: OpenClient) => Promise<T>): Promise<T> {
    return await this.#admit(async client => {
      const { cluster } = client.router
      await lookUp(cluster, () => cluster.brokers())
      return await work(client)
    })
  }

  /** Runs a read-only operation, and retries it if a connection fails. */
  async #read<T> (work: (client: OpenClient) => Promise<T>): Promise<T> {
    return await this.#admit(async client =>
      await lookUp(client.router.cluster, () => work(client), error => error instanceof ConnectionError)
    )
  }

  async #admit<T> (work: (client: OpenClient) => Promise<T>): Promise<T> {
    const client = await this.#load()
    return await client.admission.run(() => work(client)).catch((error: unknown) => {
      throw withLaterRetry(error)
    })
  }
}

async function groupsOf ({ router }: OpenClient): Promise<GroupAdmin> {
  return new (await import('./group-admin.ts')).GroupAdmin(router.cluster)
}

async function monitorOf ({ router }: OpenClient): Promise<MonitorAdmin> {
  return new (await import('./monitor-admin.ts')).MonitorAdmin(router.cluster)
}

/** Validates a new topic, and returns the function that creates it. @internal */
export function creationOf (topic: NewTopic): (cluster: Cluster) => Promise<CreatedTopic> {
  requireObject('topic', topic, "{ name: 'orders', partitions: 3 }")
  requireKnownOptions(topic, topicOptions, topicAdvice)
  requireTopic(topic.name)
  const { name, partitions = -1, replicas = -1 } = topic
  for (const [what, count] of Object.entries({ partitions, replicas })) {
    if (count !== -1 && !isCount(count)) throw invalidArgument(what, count, 'a whole number from 1 on')
  }
  warnOfChanges(fromMap(topic.config ?? {}), topicChangeWarnings)
  const settings = settingsOf(topic)
  return async cluster => {
    await checkNewTopic(cluster, name, settings)
    return await cluster.createTopic(name, partitions, replicas, settings)
  }
}

const settingsOf = ({ config }: NewTopic) =>
  Object.entries(fromMap(config ?? {})).map(([name, value]) => setting(name, value))

/** Returns a new topic once it has leaders, or undefined without Describe, which Create does not imply. @internal */
export async function untilLed (cluster: Cluster, topic: string): Promise<TopicInfo | undefined> {
  return await lookUp(cluster, () => cluster.topic(topic)).catch(ignoreDenial)
}

const existsAlready = (error: unknown): boolean => error instanceof BrokerError && error.code === 'TOPIC_ALREADY_EXISTS'

/** Returns a copy of the same class, because other calls may have failed with the same error object. */
function withAdvice (error: Error, advice: string): Error {
  const copy = new Error(`${error.message}; ${advice}`, { cause: error.cause })
  return Object.assign(Object.setPrototypeOf(copy, Object.getPrototypeOf(error)), error)
}

function warnOfChanges (config: Readonly<Record<string, unknown>>, warningsOf: typeof topicChangeWarnings): void {
  for (const warning of warningsOf(config)) warnOnce(warning)
}

function setting (name: string, value: string): { name: string, value: string } {
  return { name, value: withoutUnit(name, String(value), refuseUnit) }
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) > 0

async function rebalancerOf ({ router }: OpenClient): Promise<Rebalancer> {
  return await (await import('./rebalancer.ts')).Rebalancer.open(router.cluster)
}
