/**
 * The versions of the formats and protocols that this program uses. A change to a format raises its number here, and
 * docs/internals/storage.md or docs/internals/controller.md must say how the older format is still read.
 *
 * A *feature level* covers everything that all brokers of a cluster must understand before any of them may use it, such
 * as new kinds of metadata records and new messages between brokers. The controller raises the cluster's level once
 * every broker supports a higher one, and never lowers it. Two versions can therefore run side by side during a rolling
 * upgrade.
 */

/**
 * The supported versions of the peer protocol, both inclusive. After the hello that opens a connection, two brokers use
 * the highest version that both support. From version 2 on, the welcome names the thread that accepted the connection.
 */
export const protocolRange = { min: 1, max: 2 } as const

/** The lowest API key of RingMQ's own APIs, which extend the Kafka protocol. */
export const ownApiKey = 10000

/** The name under which ApiVersions and UpdateFeatures expose the cluster's feature level to Kafka's clients. */
export const levelFeature = 'ringmq.version'

/** The feature levels that this program supports, both inclusive. */
export const featureRange = { min: 1, max: 17 } as const

/**
 * From this feature level on, topics can have `ringmq.dedup`. Earlier versions cannot read what the replicas of such
 * topics write.
 */
export const dedupLevel = 7

/** From this feature level on, jobs can be postponed and have a crash count. Older versions cannot replay either. */
export const jobCrashesLevel = 8

/**
 * From this level on, topics can be compacted, carry the broker's timestamps, store batches uncompressed, and have a
 * `min.insync.replicas` above their replica count. Earlier versions would ignore or misread these settings, and delete
 * the keys of a compacted topic by retention.
 */
export const compactionLevel = 9

/** From this feature level on, the metadata log stores broker settings. Earlier versions do not know that record. */
export const brokerConfigLevel = 9

/**
 * From this feature level on, the metadata stores users, ACLs, quotas and additional listeners, and brokers ask each
 * other for offsets over their peer connections instead of their client ports.
 */
export const securityLevel = 10

/**
 * From this feature level on, the logs of a thread may share one fsync by writing to a common journal file. Earlier
 * versions would not replay it, so a broker must not use one while a rolling upgrade can still be undone.
 */
export const journalLevel = 11

/**
 * From this feature level on, brokers serve the web console: they accept clients on their broker-to-broker connections,
 * and know the APIs and the metadata records that the console needs.
 */
export const consoleLevel = 12

/**
 * From this feature level on, logs may hold schedules, delivery conditions, job results, flows, tube limits and
 * compressed delayed messages. Earlier versions would silently skip some of this data, and misread the rest.
 */
export const schedulesLevel = 13

/**
 * Returns why a cluster below {@link schedulesLevel} rejects a request, or undefined if its level suffices.
 * @param features  the subject of the sentence, in the plural
 */
export function schedulesLevelProblem (features: string, featureLevel: number): string | undefined {
  if (featureLevel >= schedulesLevel) return undefined
  return `${features} need feature level ${schedulesLevel}, and the cluster is at ${featureLevel}: upgrade all brokers`
}

/**
 * From this feature level on, the offsets reported to clients exclude the broker's internal batches, and fetches return
 * no placeholders for them. A consumer's position may therefore stay just before such batches. Once retention has
 * removed them, an older broker could reject that position as out of range.
 */
export const visibleOffsetsLevel = 14

/**
 * From this feature level on, a removed broker cannot rejoin with its data folders until an operator admits it. Earlier
 * versions do not know the metadata record for that admission.
 */
export const admissionLevel = 14

/**
 * From this feature level on, logs hold more data for managing jobs and schedules, such as debounce ids and the tokens
 * that identify retried requests. Earlier versions cannot replay that data.
 */
export const jobControlLevel = 14

/** From this feature level on, a retry or dead-letter topic records who set it up. Older controllers reject that. */
export const retryOwnersLevel = 14

/** From this feature level on, all brokers take part in backups, and the metadata records the last one. */
export const backupLevel = 14

/**
 * From this feature level on, coordinators log group settings, the members of KIP-848 and share groups, and the
 * progress of share groups. Earlier versions cannot replay those entries.
 */
export const groupProtocolsLevel = 14

/**
 * From this feature level on, brokers tell each other whether they are fit to lead, and awake partitions rely on the
 * links between brokers instead of frequent heartbeats. Earlier versions would start elections without those.
 */
export const healthLevel = 15

/**
 * From this feature level on, members of consumer groups can have long patterns. An older coordinator would find no
 * topic for one, and revoke the member's partitions.
 */
export const longPatternsLevel = 15

/** From this feature level on, schedules can have `overlap: 'wait'`. An older leader would take that for `allow`. */
export const waitingRunsLevel = 15

/** From this feature level on, a buried job records that it was debounced. Earlier versions cannot replay that. */
export const debouncedBurialsLevel = 15

/**
 * From this feature level on, the metadata stores the plan of a rebalance, and the metadata group may give up surplus
 * voters. A cluster whose founders all support it has three replicas by default.
 */
export const rebalanceLevel = 15

/** From this feature level on, topics can have `ringmq.delay.key.partitions`, which earlier versions do not report. */
export const keyPartitionsLevel = 15

/** From this feature level on, a share state may have form 2. An older leader would take parked records as finished. */
export const parkedKeysLevel = 15

/** From this feature level on, suspects come in groups. An older leader would count a group's crash against each. */
export const suspectGroupsLevel = 15

/** From this level on, an operator can skip a record of a share group. */
export const shareSkipLevel = 15

/** From this level on, the metadata notes the last backup in each of several stores. */
export const storeNotesLevel = 15

/** From this level on, a broker's registration says how long it keeps the offsets of idle groups. */
export const offsetsRetentionLevel = 15

/** A cluster whose founders all support this level has one replica by default until it gets a third broker. */
export const twoBrokersLevel = 16

/** From this level on, brokers compare their clocks, and each stores the date up to which it has run. */
export const clockLevel = 16

/**
 * From this level on, the metadata stores reassignments that wait for a place, and a throttle that outlasts a plan.
 * Brokers report full disks and stalled moves, and the controller says why a move waits.
 */
export const moveLimitsLevel = 16

/** From this level on, a broker with a full disk learns of metadata and deletions that its logs cannot store. */
export const fullDisksLevel = 16

/** From this level on, a consumer group remembers that it has begun, also after it has lost all its offsets. */
export const begunGroupsLevel = 16

/** From this level on, a member of a share group can say how long a record waits for its next delivery. */
export const shareWaitsLevel = 16

/** From this level on, the response to a job's release and its receipt say whether the job was cancelled instead. */
export const cancelledReleasesLevel = 16

/** From this level on, share groups tell keys apart by 52 bits of their hash, and save parked keys under those. */
export const wideKeysLevel = 16

/** From this level on, a dead-letter topic stores the fences of its letters, and drops those that come late. */
export const letterFenceLevel = 16

/** From this level on, a request can change some limits of a tube, and leave the others as the leader has them. */
export const partialLimitsLevel = 16

/** From this level on, members of the classic protocol and of KIP-848 share the partitions of one group. */
export const mixedGroupsLevel = 16

/** From this level on, a leader seals its log before a transfer, so that its successor need not write an entry. */
export const sealedTransfersLevel = 16

/** From this level on, the metadata stores cluster-wide defaults for the settings of topics. */
export const topicDefaultsLevel = 16

/** From this level on, every broker enforces quotas while security is off, so they can be set then too. */
export const anonymousQuotasLevel = 16

/** From this level on, topics can be tiered: their logs and snapshots list the segments that are in the archive. */
export const tieredLevel = 16

/** From this level on, a backup can ask a broker for the status of many logs at once. */
export const surveyLevel = 17

/** From this level on, a large `.rows` file is written in parts. Earlier versions skip it, and replay the log. */
export const storeInPartsLevel = 17

/** From this level on, a log's checkpoint lists offsets that hold no hidden batch. Earlier versions ignore the list. */
export const savedSpansLevel = 17

/** From this level on, a group's coordinator asks other brokers how many messages wait in its retry topics. */
export const pendingCountLevel = 17

/** From this level on, brokers tell each other the dates by which they delete, and those that they estimate. */
export const sharedExpiryLevel = 17

/** From this level on, `meta/clock` lists the times during which the date was estimated. */
export const dateGapsLevel = 17

/** From this level on, brokers register their defaults of retention, of which the longest applies to tiered topics. */
export const agreedRetentionLevel = 17

/**
 * From this level on, a broker notes in `meta/archive` which folder has its marker. It also registers a tag of its
 * `archive.store`, and reports whether it can use that store.
 */
export const storePointerLevel = 17

/** From this level on, followers repair the archive too, because its manifests show them deletions that they lack. */
export const archiveRepairLevel = 17

/** From this level on, tiered logs say why they delete, and the archive has manifests, which count its grace. */
export const graceLevel = 17

/** From this level on, brokers tell each other when they are short of memory, and which puts come from workers. */
export const fullnessLevel = 17

/** From this level on, the job queue's leader reports the sizes of tubes. */
export const tubeBytesLevel = 17

/** From this level on, the fairness keys of jobs can have a rate, and be held. Older versions cannot replay either. */
export const keyLimitsLevel = 17

/** Returns why a cluster below {@link keyLimitsLevel} rejects an option, or undefined if its level suffices. */
export function keyLimitsLevelProblem (option: 'keyRate' | 'holdKey', featureLevel: number): string | undefined {
  if (featureLevel >= keyLimitsLevel) return undefined
  return `${option} needs feature level ${keyLimitsLevel}, and the cluster is at ${featureLevel}: upgrade all brokers`
}

/** From this level on, a delay that begins during a clock jump is stored with its beginning. */
export const jumpDelaysLevel = 17

/** From this level on, brokers tell each other their incarnations and reject duplicates, which write `meta/copy-of`. */
export const duplicateBrokersLevel = 17

/** From this level on, jobs and share states store counts of postponements, and share states the dates of waits. */
export const postponementsLevel = 17

/** The feature level of a cluster whose metadata log records none. */
export const firstFeatureLevel = 1

/** The features that each level introduced, for docs/operations/upgrade.md. */
export const featureLevels: Readonly<Record<number, string>> = {
  1: 'replicated partitions, a metadata log with brokers, assignments and reassignments',
  2: 'consumer groups stored in `__consumer_offsets`',
  3: 'delayed and half messages',
  4: 'jobs',
  5: 'transactions',
  6: 'ordered messages',
  7: 'deduplication of messages',
  8: 'postponed jobs, and a count of the crashes of each job',
  9: 'compaction, replication throttles, `LogAppendTime`, `uncompressed`, and a `min.insync.replicas` above the ' +
    'replica count',
  10: 'users, ACLs, quotas, and further Kafka listeners in a cluster',
  11: 'journals, through which partitions share their syncs',
  12: 'the console, the HTTP API and silences of alerts',
  13: 'schedules; conditions, priorities and compression of delayed messages; results, stored errors, flows, keys ' +
    'and limits of jobs; the release of ordered slots',
  14: 'end offsets that follow the last message; removed brokers stay out until they are admitted; cancelling, ' +
    'debounce, search, strict rates, stack traces and trace context of jobs; control of schedules; ' +
    'owners of schedules and of claims on dead letters; backups of a running cluster; KIP-848 consumer groups, ' +
    'share groups and group settings',
  15: 'brokers that are unfit to lead; fewer heartbeats; rebalancing; three replicas by default in new clusters; ' +
    'schedules whose runs wait; pinned partitions for the keys of delayed messages; ' +
    'parked keys and skips in share groups; a note of the last backup in each store; ' +
    'the longest `offsets.retention_minutes` of any broker applies',
  16: 'tiered storage; brokers compare their clocks; ' +
    'reassignments that wait for a place, reasons for waiting moves, and a throttle for drains; ' +
    'deletions that reach a broker whose logs are full; ' +
    'consumer groups that remember that they have begun; ' +
    'waits that a share consumer chooses; ' +
    'releases that report a cancelled job; ' +
    'changes of single limits of a tube; ' +
    'share groups tell keys apart by a wider hash; ' +
    'one dead letter although its writer loses its lock; ' +
    'groups with members of both protocols; ' +
    'leadership transfers that take no offset; ' +
    'defaults of topics that change at run time; ' +
    'quotas without security; ' +
    'restores that follow racks; one replica by default in new clusters of two brokers',
  17: 'the longest default retention of any broker applies to tiered topics; ' +
    'brokers compare their stores, and one that cannot use the archive gives way; ' +
    'large backlogs are saved without a copy in memory; ' +
    'backups skip unchanged partitions; ' +
    'a rate and a hold for each fairness key of jobs; ' +
    'counts of postponements; the waits of share groups go on while brokers are down; ' +
    'fetches stay cheap after a restart; ' +
    'brokers reject the copy of a running broker; ' +
    'brokers that boot with an old date agree on the date of their last run; ' +
    'delays that begin while the date is in doubt keep their length; ' +
    'leaders refuse new state while any replica is short of memory; ' +
    'the grace before archived objects are removed; notes of topics and deletions in the archive; ' +
    'a returning broker deletes by the date of the majority; brokers remember the folder of their archive'
}
