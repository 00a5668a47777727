/**
 * The alert rules. Each states its condition twice, side by side: as a check of a sample for the built-in evaluator,
 * and as PromQL over /metrics for the Prometheus rules file. Both take their thresholds from the same settings.
 */
import { type archiveProblems, outageCauses } from '../../runtime/metrics/metrics.ts'
import { largestUses } from '../../runtime/metrics/memory-uses.ts'
import { clockToleranceMs } from '../../base/timing/dates.ts'
import { diskStalledSeconds, unfitCauses, unfitReasons } from '../../protocol/domain/unfitness.ts'
import type { MonitorConfig } from '../../config/monitor-settings.ts'
import { nearLimitRatio, type RuleName } from '../../protocol/domain/alert.ts'
import { exactDuration } from '../../base/text/units.ts'
import { blockageAsText } from './blocked-keys.ts'
import { firstCountOf, increaseOf, rateOf } from './counter-queries.ts'
import { quotaKinds } from '../../protocol/domain/prefix-quota.ts'
import { expiringRatio } from './offset-samples.ts'
import { parseQuotaSubject } from './quota-samples.ts'
import type { Sample, Signal, Values } from './sample.ts'
import { type SharedLimit, sharedLimits } from '../../runtime/metrics/shared-limits.ts'

const outageReasons = {
  denied: 'access to the store is refused; check the key, its rights and any certificate',
  unmarked: 'the store lacks its marker; check the mount and archive.store',
  unreachable: 'the store does not respond, or is too slow',
  full: 'the store is full',
  unset: 'archive.store is not set'
}

const memoryPercent = 85
const hourMs = 3_600_000
const usesOf = (sample: Sample): string => `the largest uses are ${largestUses(use => sample.get('memory.use', use))}`

const someTopics = ([first, ...others]: readonly string[]): string =>
  `topic ${first}${others.length === 0 ? '' : ` or ${others.length === 1 ? others[0] : `${others.length} others`}`}`

export interface Rule {
  readonly severity: 'critical' | 'warning'
  /** What an alert is about. In PromQL the label has the same name, except `consumergroup` for a group. */
  readonly resource: 'cluster' | 'broker' | 'topic' | 'group' | 'tube' | 'limit'
  /**
   * Which broker reports the alert: the active `controller`, the `leader` of the group or tube, or `each` broker for
   * itself. In Prometheus the last kind keeps the label `instance`.
   */
  readonly reporter: 'controller' | 'leader' | 'each'
  /** The condition in words, with its thresholds. */
  readonly condition: string
  readonly remedy: string
  /** How long the condition must hold before the alert fires. */
  readonly forMs: number
  /** For rules that count events: how long the condition holds after the last one (the range of PromQL `increase`). */
  readonly windowMs?: number
  readonly promql: string
  /** A template for the summary in Prometheus, if the condition and the labels do not say enough. */
  readonly template?: string
  /** Returns the value of each subject that meets the condition, or undefined if the sample cannot tell. */
  check(sample: Sample): Values | undefined
  /** The signal that counts the subjects that meet the condition, but are not in the sample. */
  readonly omitted?: Signal
  /** @param subject  the name to show, which is cut short if `key`, its name in the sample, is long */
  summary(subject: string, value: number, sample: Sample, key: string): string
}

/** A group's lag counts as rising if it is higher than it was this long ago. */
export const lagStepMs = ({ alertsLagForMs }: MonitorConfig): number => Math.ceil(alertsLagForMs / 3)

export function alertRules (config: MonitorConfig): Readonly<Record<RuleName, Rule>> {
  const { alertsForMs: forMs, alertsBrokerForMs, alertsDiskPercent, alertsSkewRate, alertsFailedLogins } = config
  const [late, overdue, lagAge, abandoned, jobWait, certificate] = [
    config.alertsLateMs / 1000,
    config.alertsOverdueMs / 1000,
    config.alertsLagAgeMs / 1000,
    config.alertsAbandonedAfterMs / 1000,
    config.alertsJobWaitMs / 1000,
    config.alertsCertificateMs / 1000
  ]
  const backupAge = config.alertsBackupAgeMs / 1000
  const backlog = config.alertsArchiveBacklogMs / 1000
  const needsBackup = config.alertsBackupRequired
  const skew = config.alertsSkewPercent / 100
  const lagStep = exactDuration(lagStepMs(config))
  const routingWindowMs = Math.ceil(forMs / 2) || 1
  // The alert about new damage lasts until the one about unrepaired damage can take over.
  const damageWindowMs = forMs + 2 * config.monitorIntervalMs || 1
  const own = { resource: 'broker', reporter: 'each', forMs } as const
  const ofGroup = (metric: string): string => `max by (job, consumergroup) (ringmq_consumergroup_${metric})`
  const ofArchive = (problem: (typeof archiveProblems)[number]) => ({
    ...own,
    severity: 'critical' as const,
    promql: `ringmq_archive_problems{problem="${problem}"} > 0`,
    check: above(`archiveProblem-${problem}`, 0)
  })
  return {
    BrokerDown: {
      severity: 'critical',
      resource: 'broker',
      reporter: 'controller',
      condition: 'A broker is down',
      remedy: 'Start the broker, or replace it. Its log says why it stopped. If its process still runs, it is ' +
        'frozen or cut off from the other brokers.',
      forMs: alertsBrokerForMs,
      promql: 'max by (job, broker) (ringmq_broker_down) > 0',
      check: above('isDown.broker', 0),
      summary: broker => `Broker ${broker} is down`
    },
    BrokerUnfit: {
      severity: 'critical',
      resource: 'broker',
      reporter: 'controller',
      condition:
        'A broker is unfit to lead, because of its disk, its clock, or its links to other brokers or the archive',
      remedy: 'Free or repair the disk, or repair the clock, the network or the access to the archive. ' +
        'For a link, the log names both ends.',
      forMs: 0,
      promql: 'max by (job, broker, cause) (ringmq_broker_unfit) > 0',
      check: above('unfit.broker', 0),
      summary: (broker, value) => `Broker ${broker} is unfit to lead, because ${unfitReasons[unfitCauses[value - 1]!]}`
    },
    DiskStalled: {
      ...own,
      severity: 'critical',
      condition: `A disk operation has not finished for ${span(diskStalledSeconds)}`,
      remedy: "Check the volume of the data folder, and the kernel's log. A restart of the broker does not help.",
      forMs: 0,
      promql: `ringmq_disk_wait_seconds >= ${diskStalledSeconds}`,
      check: above('diskWait', diskStalledSeconds - 1),
      summary: (broker, seconds) => `The disk of broker ${broker} has been stalled for ${span(seconds)}`
    },
    ClockWrong: {
      ...own,
      severity: 'critical',
      condition: `A broker's clock differs from those of other brokers by more than ${clockToleranceMs / 1000} s, ` +
        'or is behind its last run',
      remedy: "Compare the machines' clocks with the true time, and repair the synchronization of the wrong one. " +
        'The broker needs no restart. If the clock is right and the last run was ahead, restart the broker once with ' +
        '--log-clock-jump-wait 0.',
      forMs: 0,
      promql: 'ringmq_clock_difference_seconds != 0',
      check: sample => select(sample, 'clockDifference', key => Math.abs(sample.get('clockDifference', key))),
      summary: (broker, seconds) =>
        `The clock of broker ${broker} is ${span(Math.abs(seconds))} ${seconds > 0 ? 'ahead of' : 'behind'} ` +
        `those of other brokers${seconds > 0 ? '' : ' or the date of its last run'}`
    },
    ActorsCrashing: {
      ...own,
      severity: 'critical',
      condition: 'A part of a broker crashes again after each restart',
      remedy: `The line "actor crashed" in the broker's log has the error.`,
      promql: 'ringmq_crashing_actors > 0',
      check: above('crashingActors', 0),
      summary: (broker, count) => `Broker ${broker} keeps restarting ${counted(count, 'crashed actor')}`
    },
    NoController: {
      ...own,
      severity: 'critical',
      condition: 'A broker knows no active controller',
      remedy: 'Start the missing brokers, or repair the network. Until then, topics and users cannot change, and ' +
        'partitions that lack a majority serve nothing. /cluster/status names the brokers and partitions. If their ' +
        'disks are lost, see docs/operations/disasters.md.',
      promql: 'ringmq_controller_known == 0',
      check: above('hasNoController', 0),
      summary: (broker, _, { signals }) => {
        const names = [...signals.get('isUnreachable.broker')?.keys() ?? []].join(', ')
        return `Broker ${broker} knows no active controller${names && `, and cannot reach ${names}`}`
      }
    },
    OfflinePartitions: {
      severity: 'critical',
      resource: 'cluster',
      reporter: 'controller',
      condition: 'A partition has no leader',
      remedy: 'If brokers are down, start them. "ringmq cluster status" names the partitions. If most replicas have ' +
        'lost their data, rebuild the topic; see docs/operations/damaged-data.md.',
      forMs,
      promql: 'max by (job) (ringmq_offline_partitions and ringmq_active_controller == 1) > 0',
      check: above('offline', 0),
      summary: (_, count) => `No leader for ${counted(count, 'partition')}`
    },
    UnderReplicated: {
      severity: 'warning',
      resource: 'broker',
      reporter: 'controller',
      condition: 'A broker has replicas that are out of sync',
      remedy: "Check the broker's disk and network, and the replication throttle.",
      forMs: alertsBrokerForMs,
      promql: 'max by (job, broker) (ringmq_broker_replicas_behind) > 0',
      check: above('behind.broker', 0),
      summary: (broker, count) => `Broker ${broker} has ${counted(count, 'replica')} out of sync`
    },
    TooFewReplicas: {
      severity: 'warning',
      resource: 'topic',
      reporter: 'controller',
      condition:
        'A topic has fewer than three replicas on three or more brokers, and nobody is known to have chosen that',
      remedy:
        'Unless "ringmq cluster status" shows that replicas are being added, check the free disk space, and run ' +
        '"ringmq cluster rebalance --replicas 3 --execute". If the topic needs no more replicas, silence the alert.',
      forMs,
      promql: 'max by (job, topic) (ringmq_topic_partitions_lacking_replicas) > 0',
      check: above('lacking.topic', 0),
      summary: (topic, count) => `The loss of one broker would stop ${counted(count, 'partition')} of ${topic}`
    },
    PartitionsDependOnRack: {
      severity: 'warning',
      resource: 'topic',
      reporter: 'controller',
      condition: 'The loss of one rack would stop a partition, although the cluster has racks enough',
      remedy: '"ringmq cluster status" names the partitions, and "ringmq cluster rebalance --execute" spreads them.',
      forMs,
      promql: 'max by (job, topic) (ringmq_topic_rack_exposed_partitions) > 0',
      check: above('exposed.topic', 0),
      summary: (topic, count) => `The loss of one rack would stop ${counted(count, 'partition')} of ${topic}`
    },
    VotersDependOnRack: {
      severity: 'warning',
      resource: 'broker',
      reporter: 'controller',
      condition: 'The loss of one rack would leave no controller, although the cluster has racks enough',
      remedy: 'Start or drain the brokers that are down. The controller then spreads the voters by itself.',
      forMs,
      promql: 'max by (job, broker) (ringmq_voter_rack_exposed) > 0',
      check: above('isExposedVoter.broker', 0),
      summary: broker => `Too many voters share a rack with broker ${broker}`
    },
    QuarantinedPartitions: {
      ...own,
      severity: 'critical',
      condition: 'A partition is not served, because its log is damaged or missing, or disagrees with its leader',
      remedy: "The broker's log names the partition. Delete nothing, and follow docs/operations/damaged-data.md.",
      promql: 'ringmq_quarantined_partitions > 0',
      check: above('quarantined', 0),
      summary: (broker, count) => `Broker ${broker} has ${counted(count, 'damaged partition')}`
    },
    DamageFound: {
      ...own,
      severity: 'warning',
      condition: 'A broker has just found a damaged segment file, or has begun to copy a log that it lost or set aside',
      remedy: "Check the disk and the kernel's log. The broker repairs the file itself, if another replica is intact.",
      forMs: 0,
      windowMs: damageWindowMs,
      promql: `${increaseOf('ringmq_damaged_segments_total', damageWindowMs)} > 0 or ` +
        firstCountOf('ringmq_damaged_segments_total', damageWindowMs),
      check: above('damageFound', 0),
      summary: broker => `Broker ${broker} has found damaged data on its disk`
    },
    DamageNotRepaired: {
      ...own,
      severity: 'critical',
      condition: 'A damaged segment file is not repaired, so consumers may be stuck at it',
      remedy: "The broker's log names the partition, and what the repair lacks. Start any broker that is down. If no " +
        'copy is intact, delete nothing, and follow docs/operations/damaged-data.md#if-no-copy-is-intact.',
      promql: 'ringmq_unrepaired_segments > 0',
      check: above('unrepaired', 0),
      summary: (broker, count) => `Broker ${broker} cannot repair ${counted(count, 'damaged segment')}`
    },
    DiskFull: {
      ...own,
      severity: 'critical',
      condition: `The disk of the data folder is more than ${alertsDiskPercent} % full`,
      remedy: 'Enlarge the disk. Deleting messages or lowering retention frees only whole segments, so first read ' +
        'docs/operations/troubleshooting.md#disk-full.',
      promql: `ringmq_disk_used_ratio > ${alertsDiskPercent / 100}`,
      check: above('broker.diskUsed', alertsDiskPercent / 100),
      summary: (broker, share) => `The disk of broker ${broker} is ${Math.round(100 * share)} % full`
    },
    MemoryNearlyFull: {
      ...own,
      severity: 'warning',
      condition: `A broker uses more than ${memoryPercent} % of its memory budget`,
      remedy: 'The metric ringmq_memory_use_bytes shows what grows. Drain that backlog, stop the client that causes ' +
        'it, or give the broker more memory; see docs/operations/memory.md.',
      // The ratio swings with the garbage, so a wait would restart until the broker is full.
      forMs: 0,
      promql: `ringmq_memory_fill_ratio > ${memoryPercent / 100}`,
      check: above('memoryFill', memoryPercent / 100),
      summary: (broker, share, sample) =>
        `Broker ${broker} uses ${Math.round(100 * share)} % of its memory budget; ${usesOf(sample)}`
    },
    MemoryFull: {
      ...own,
      severity: 'critical',
      condition: 'A broker is short of memory, and refuses new jobs, delayed messages and producers',
      remedy: 'Start workers, delete what is no longer needed, or give the broker more memory. It accepts again by ' +
        'itself, and a restart does not shrink a backlog; see docs/operations/memory.md.',
      forMs: 0,
      promql: 'ringmq_memory_fullness > 0',
      check: above('memoryFullness', 0),
      summary: (broker, _level, sample) =>
        `Broker ${broker} is short of memory, and refuses new state; ${usesOf(sample)}`
    },
    ArchiveBacklog: {
      ...own,
      severity: 'warning',
      condition: `A closed segment of a tiered topic has waited more than ${span(backlog)} for its upload`,
      remedy: '"ringmq topic describe" shows the backlog and any error. Without an error, check the bandwidth to ' +
        'the store. An open transaction can also hold the uploads back. The disks grow until the uploads catch up.',
      forMs: 0,
      promql: `ringmq_archive_backlog_seconds > ${backlog}`,
      check: above('archiveBacklog', backlog),
      summary: (broker, seconds) => `The uploads of broker ${broker} to the archive are ${span(seconds)} behind`
    },
    ArchiveUnavailable: {
      ...ofArchive('unavailable'),
      condition: "The archive's store is down, too slow or full, or denies a broker's requests",
      remedy: "The broker's log has the error. Check the store, its mount, archive.store and the credentials. " +
        'Also check that the store has free space. Changed environment variables need a restart. ' +
        'Uploads and reads resume by themselves.',
      summary: (broker, _count, sample) => {
        const cause = outageCauses.find(cause => sample.get(`archiveOutage-${cause}`) > 0)
        const because = cause === undefined ? '' : `, because ${outageReasons[cause]}`
        return `The archive is unavailable to broker ${broker}${because}`
      }
    },
    ArchiveUnverified: {
      ...ofArchive('unverified'),
      condition: "The archive's store has accepted an object, and then returned nothing or other bytes",
      remedy: 'Repair the store, or a proxy or cache in front of it. The brokers keep these messages on disk, and ' +
        'upload them again.',
      forMs: 0,
      summary: broker => `The archive's store loses or changes what broker ${broker} uploads`
    },
    ArchiveNotShared: {
      ...ofArchive('unshared'),
      condition: "A broker does not share the archive's store with the others",
      remedy: 'Give all brokers an archive.store that names the same bucket or network folder, and check its mount.',
      forMs: 0,
      summary: broker => `Broker ${broker} does not share the archive's store with the other brokers`
    },
    ArchiveObjectMissing: {
      ...ofArchive('missing'),
      condition: 'An object of the archive is missing or damaged, so consumers cannot read past it',
      remedy: '"ringmq archive check" names the objects. Stop any lifecycle rule of the bucket, and follow ' +
        'docs/operations/tiered-storage.md.',
      forMs: 0,
      summary: (broker, count) =>
        `Broker ${broker} finds archived objects of ${counted(count, 'partition')} missing or damaged`
    },
    ArchiveDiskError: {
      ...ofArchive('local'),
      condition: 'A broker cannot read a segment for its upload, or cannot save a download from the archive',
      remedy: "The broker's log names the file. Check the disk of the data folder, and its free space.",
      summary: (broker, count) =>
        `A disk error on broker ${broker} keeps ${counted(count, 'partition')} from using the archive`
    },
    ArchiveRetentionDiffers: {
      severity: 'warning',
      resource: 'broker',
      reporter: 'controller',
      condition: "A broker's default retention is not that of most brokers",
      remedy: 'Start all brokers with the same log.retention_ms and log.retention_bytes. Until then, the longest ' +
        'applies to topics that have no limit of their own.',
      forMs,
      promql: 'max by (job, broker) (ringmq_broker_retention_differs) > 0',
      check: above('hasOddRetention.broker', 0),
      summary: broker => `The log.retention_ms or log.retention_bytes of broker ${broker} differs from the others'`
    },
    ArchiveRemovalSuspended: {
      ...ofArchive('copied'),
      condition: "The archive has uploads that the cluster's logs lack, so the brokers remove none of their objects",
      remedy: 'Stop any copy of this cluster that uses the same store. If you have put back an older data ' +
        'folder or removed that of a partition, take the history back with "ringmq backup replay --archive". Then ' +
        'run "ringmq archive resume".',
      forMs: 0,
      summary: broker => `Broker ${broker} has suspended removal, because a copy of the cluster may use its archive`
    },
    // Before the first backup, the sampled age is infinite and the exported timestamp is 0.
    BackupOld: {
      severity: 'warning',
      resource: 'cluster',
      reporter: 'controller',
      condition: `The newest backup is more than ${span(backupAge)} old${needsBackup ? ', or there is none' : ''}`,
      remedy: 'Check the job that runs "ringmq backup create". If you no longer make backups, add BackupOld to ' +
        'alerts.disabled.',
      forMs,
      promql: `time() - max by (job) (ringmq_last_backup_timestamp_seconds${needsBackup ? '' : ' > 0'}) > ${backupAge}`,
      check: above('backupAge', backupAge, sample => needsBackup || sample.get('backupAge') < Infinity),
      summary: (_, seconds) =>
        seconds === Infinity ? 'The cluster has no backup' : `The newest backup is ${span(seconds)} old`
    },
    ExpirySuspended: {
      ...own,
      severity: 'warning',
      condition: 'A broker runs with --restore-from, so old messages and consumer groups do not expire',
      remedy: 'Check the restored data and the retention of its topics. Then restart the broker without ' +
        '--restore-from and --restore-backup, before its disk fills.',
      forMs: 0,
      promql: 'ringmq_expiry_suspended > 0',
      check: above('isExpirySuspended', 0),
      summary: broker =>
        `Broker ${broker} keeps expired messages and groups, because --restore-from or RINGMQ_RESTORE_FROM is set`
    },
    RetentionPaused: {
      ...own,
      severity: 'warning',
      condition: 'A broker deletes nothing by age or size, because no active controller confirms its settings',
      remedy: 'Start the missing brokers, or repair the network, before the disk fills.',
      promql: 'ringmq_retention_paused_partitions > 0',
      check: above('retentionPaused', 0),
      summary: (broker, count) => `Broker ${broker} has paused the retention of ${counted(count, 'partition')}`
    },
    TopicSkew: {
      severity: 'warning',
      resource: 'topic',
      reporter: 'controller',
      condition: `An ordered topic's busiest partition gets more than ${skew} times the mean of the others, ` +
        `and more than ${alertsSkewRate} messages/s`,
      remedy: 'One message group dominates. Split it into several groups, for example by customer or order.',
      forMs: config.alertsSkewForMs,
      promql: `max by (job, topic) (ringmq_topic_skew_ratio > ${skew} and ` +
        `ringmq_topic_busiest_partition_rate > ${alertsSkewRate})`,
      check: above(
        'busiestRate.topic',
        alertsSkewRate,
        (sample, topic) => sample.get('topic.skew', topic) > skew
      ),
      summary: (topic, rate) =>
        `One partition of topic ${topic} grows by ${Math.round(rate)} offsets/s, far more than the rest`
    },
    RoutingFailures: {
      ...own,
      severity: 'warning',
      condition: 'Ordered messages cannot be assigned a partition',
      remedy: 'New message groups need the controller. Check that a majority of the brokers is running.',
      windowMs: routingWindowMs,
      promql: `${increaseOf('ringmq_ordered_routing_failures_total', routingWindowMs)} > 0`,
      check: above('routingFailures', 0),
      summary: broker => `Broker ${broker} cannot route ordered messages`
    },
    DeliveriesLate: {
      ...own,
      severity: 'warning',
      condition: `More than 1 % of the delayed messages are delivered over ${span(late)} late`,
      remedy: "Check the broker's CPU, disk and clock, and spread due times that coincide.",
      promql: `histogram_quantile(0.99, ${rateOf('ringmq_pending_late_seconds_bucket')}) > ${late}`,
      check: above('broker.lateP99', late),
      summary: (broker, seconds) => `Broker ${broker} delivers delayed messages up to ${span(seconds)} late`
    },
    DeliveriesOverdue: {
      ...own,
      severity: 'critical',
      condition: `A delayed message is more than ${span(overdue)} overdue`,
      remedy: "Check the broker's free disk space, and its log for a segment that cannot be read.",
      forMs: 0,
      promql: `ringmq_pending_overdue_seconds > ${overdue}`,
      check: above('broker.overdue', overdue),
      summary: (broker, seconds) => `A delayed message on broker ${broker} is ${span(seconds)} overdue`
    },
    // A schedule's lateness counts from its due time even across a leader change, unlike that of a delayed message. So
    // this alert waits for the default `forMs` before it fires, which gives a new leader time to catch up.
    SchedulesOverdue: {
      ...own,
      severity: 'critical',
      condition: `The run of a schedule is more than ${span(overdue)} overdue`,
      remedy: '"ringmq schedule list" shows which. Check the free disk space, and whether the job queue is full.',
      promql: `ringmq_schedule_overdue_seconds > ${overdue}`,
      check: above('scheduleOverdue', overdue),
      summary: (broker, seconds) => `A schedule on broker ${broker} is ${span(seconds)} overdue`
    },
    ScheduleTicksMissed: {
      ...own,
      severity: 'warning',
      condition: 'A schedule has dropped runs in the last 15 minutes because they were too late, or despite its window',
      remedy: 'The log names the schedules. "ringmq schedule trigger" runs one now. A longer window keeps late runs, ' +
        'and the overlap policy "wait" keeps those that fall due during an unfinished run.',
      forMs: 0,
      promql: 'ringmq_schedule_missed_ticks > 0',
      check: above('missedTicks', 0),
      summary: (broker, ticks) => `Schedules on broker ${broker} have missed ${ticks} of their runs`
    },
    SchedulesSuspended: {
      ...own,
      severity: 'warning',
      condition: 'A schedule is due, but its owner was deleted or lacks a right',
      remedy: '"ringmq security status" shows which. Restore the right, or set, pause or delete the schedule.',
      forMs: 0,
      promql: 'ringmq_schedules_suspended > 0',
      check: above('suspendedSchedules', 0),
      summary: (broker, count) => `Broker ${broker} has suspended ${count} of its schedules`
    },
    GroupLagRising: {
      severity: 'warning',
      resource: 'group',
      reporter: 'leader',
      condition: `The lag of a consumer group that was active within ${span(abandoned)} keeps rising or is not ` +
        `being read, and exceeds ${span(lagAge)}`,
      remedy: 'The consumers are gone, stuck or too slow. Check them, or add more. Delete a group that is not needed.',
      forMs: config.alertsLagForMs,
      promql: `(${ofGroup('lag_sum')} > ${ofGroup(`lag_sum offset ${lagStep}`)} or ${ofGroup('stalled')} == 1) ` +
        `and ${ofGroup('lag_seconds')} > ${lagAge} and ${ofGroup('idle_seconds')} < ${abandoned}`,
      check: sample =>
        select(
          sample,
          'group.lag',
          group => {
            const rise = sample.get('lagGrowth.group', group)
            const growth = rise > 0 ? rise : Math.max(rise, sample.get('isStalled.group', group))
            // While the age is unknown, its lower bound can raise the alert, but cannot end it.
            const isOld = sample.get('leastLagSeconds.group', group) > lagAge
            return growth > 0 && !isOld ? sample.get('group.lagSeconds', group) - lagAge : growth
          },
          group => sample.get('idleSeconds.group', group) < abandoned
        ),
      summary: (group, lag) => `Group ${group} is ${counted(lag, 'offset')} behind, and does not catch up`
    },
    RetriesWaiting: {
      severity: 'warning',
      resource: 'group',
      reporter: 'leader',
      condition: `More than ${config.alertsWaitingRetries} messages of a consumer group wait for another attempt`,
      remedy: "Its handler fails or postpones them, and the consumer's log has the errors. Fix the cause before " +
        'the messages become dead letters.',
      forMs,
      promql: `${ofGroup('waiting_retries')} > ${config.alertsWaitingRetries}`,
      check: above('retries.group', config.alertsWaitingRetries),
      summary: (group, count) => `Group ${group} has ${counted(count, 'message')} waiting for another attempt`
    },
    KeyBlocked: {
      severity: 'warning',
      resource: 'group',
      reporter: 'leader',
      condition:
        `A message of a share group has failed or held up its key for ${span(config.alertsKeyBlockedMs / 1000)}, ` +
        'or a full window holds up all other keys',
      remedy: '"ringmq group keys" shows the key. Fix its handler, or skip the message with "ringmq group skip".',
      forMs: 0,
      promql: 'max by (job, consumergroup, topic, partition) (ringmq_consumergroup_blocked_offset)',
      template: 'A key of a share group is blocked at offset {{ $value | printf "%.0f" }}',
      check: ({ blockages }) => blockages && new Map(blockages.entries().map(([group, { ageMs }]) => [group, ageMs])),
      summary: (group, ageMs, { blockages }, key) => blockageAsText(group, blockages!.get(key)!, span(ageMs / 1000))
    },
    UnreadMessagesExpiring: {
      severity: 'warning',
      resource: 'group',
      reporter: 'leader',
      condition: `A message that a group has not finished has reached ${
        100 * expiringRatio
      } % of its topic's retention`,
      remedy: "Start or repair the group's consumers, or raise the topic's retention.ms. Delete a group that is not " +
        'needed.',
      forMs: 0,
      promql: `${ofGroup('lag_retention_ratio')} > ${expiringRatio}`,
      check: above('retentionRatio.group', expiringRatio),
      summary: (group, ratio, { topicsAtRisk }, key) =>
        `Group ${group} has not finished a message that has reached ${Math.floor(100 * ratio)} % of the retention ` +
        `of topic ${topicsAtRisk.get(key)?.expiring}`
    },
    UnfinishedMessagesDeleted: {
      severity: 'critical',
      resource: 'group',
      reporter: 'leader',
      condition: 'Messages were deleted before a group had finished them',
      remedy: `Raise the topic's retention, repair what holds the group up, and send the messages again. Delete a ` +
        `group that is not needed. For a share group, the leader's log has the line "share group has lost records".`,
      forMs: 0,
      promql: `${ofGroup('lost_offsets')} > 0`,
      check: above('lost.group', 0),
      summary: (group, count, { topicsAtRisk }, key) =>
        `Group ${group} has lost up to ${counted(count, 'unfinished message')} to deletion in ${
          someTopics(topicsAtRisk.get(key)?.lost ?? [])
        }`
    },
    GroupsEvicted: {
      ...own,
      severity: 'warning',
      condition: 'A full coordinator or quota has deleted idle consumer groups within the last hour',
      remedy:
        `The line "an idle group was evicted" in the broker's log has their offsets. Delete the groups that are ` +
        'not needed, raise the quota, or stop the client that adds groups.',
      forMs: 0,
      windowMs: hourMs,
      promql: `${increaseOf('ringmq_evicted_groups_total', hourMs)} > 0 or ` +
        firstCountOf('ringmq_evicted_groups_total', hourMs),
      check: above('evictedGroups', 0),
      summary: broker => `Broker ${broker} has deleted idle consumer groups to make room for others`
    },
    JobsWaiting: {
      severity: 'warning',
      resource: 'tube',
      reporter: 'leader',
      condition: `A ready job has waited more than ${span(jobWait)} in a tube that no pause or limit holds back`,
      remedy: 'Start more workers.',
      forMs: 0,
      promql: `max by (job, tube) (ringmq_tube_oldest_ready_seconds > ${jobWait} and ringmq_tube_paused == 0 ` +
        'unless ringmq_tube_limited == 1)',
      check: sample =>
        select(sample, 'tube.oldestReady', tube => {
          if (sample.get('isHeld.tube', tube) === 1) return 0
          const excess = sample.get('tube.oldestReady', tube) - jobWait
          return excess <= 0 && sample.get('mayBeOlder.tube', tube) === 1 ? NaN : excess
        }),
      omitted: 'omittedWaiting',
      summary: (tube, seconds) => `A job in tube ${tube} has waited ${span(seconds)} for a worker`
    },
    DeadLetters: {
      severity: 'warning',
      resource: 'topic',
      reporter: 'each',
      condition: `A consumer has given up on a message within ${span(config.alertsDeadLettersMs / 1000)}`,
      remedy: 'Read the errors with "ringmq dlq list", fix their cause, then redrive or drop the messages.',
      forMs: 0,
      windowMs: config.alertsDeadLettersMs,
      promql: `${increaseOf('ringmq_dead_letters_total', config.alertsDeadLettersMs)} > 0 or ` +
        firstCountOf('ringmq_dead_letters_total', config.alertsDeadLettersMs),
      check: above('deadLetters.topic', 0),
      summary: topic => `New dead letters in ${topic}`
    },
    JobsBuried: {
      severity: 'warning',
      resource: 'tube',
      reporter: 'leader',
      condition: 'A tube has failed jobs',
      remedy: 'Inspect the jobs, then kick or delete them.',
      forMs,
      promql: 'max by (job, tube) (ringmq_tube_buried) > 0',
      check: above('tube.buried', 0),
      omitted: 'omittedBuried',
      summary: (tube, count) => `Tube ${tube} has ${counted(count, 'failed job')}`
    },
    HalfMessagesInDoubt: {
      ...own,
      severity: 'warning',
      condition: 'No producer has decided a half message',
      remedy: 'Find the messages with "ringmq half list", then commit them or roll them back.',
      promql: 'ringmq_half_messages_in_doubt > 0',
      check: above('inDoubt', 0),
      summary: (broker, count) => `Broker ${broker} has ${counted(count, 'half message')} in doubt`
    },
    HangingTransactions: {
      ...own,
      severity: 'critical',
      condition: 'A transaction is open for longer than the maximum timeout',
      remedy: 'It blocks read-committed consumers. Check that all partitions of __transactions have a leader.',
      promql: 'ringmq_transactions_hanging > 0',
      check: above('hanging', 0),
      summary: (broker, count) => `Broker ${broker} has ${counted(count, 'hanging transaction')}`
    },
    LimitNear: {
      ...own,
      severity: 'warning',
      resource: 'limit',
      condition: `More than ${
        100 * nearLimitRatio
      } % of a limit that all clients share, or of a quota for names, is in use`,
      remedy: 'Delete what is unused, or stop the client that adds it. For a quota, see "ringmq quota use". For a ' +
        `shared limit, the line "the limit on" in the broker's log says what uses it; see ` +
        'docs/operations/troubleshooting.md.',
      promql: `ringmq_limit_used_ratio > ${nearLimitRatio} or ringmq_quota_used_ratio > ${nearLimitRatio}`,
      check: sample => {
        const [shared, watched, quotas] = (['used.limit', 'watched.quota', 'used.quota'] as const).map(signal =>
          above(signal, nearLimitRatio)(sample)
        )
        return shared && new Map([...shared, ...watched ?? [], ...quotas ?? []])
      },
      summary: (subject, ratio) => {
        const { name, kind } = parseQuotaSubject(subject)
        const what = sharedLimits[subject as SharedLimit] ?? `${quotaKinds[kind]} of the quota "${name}"`
        return `${Math.floor(100 * ratio)} % of the limit on ${what} is in use`
      }
    },
    IncompleteChain: {
      ...own,
      severity: 'warning',
      condition: "A listener's certificate seems to lack an intermediate",
      remedy: `"ringmq security status" names the file and the issuer. Append the issuer's certificate.`,
      promql: 'ringmq_certificate_chains_incomplete > 0',
      check: above('incompleteChains', 0),
      summary: broker => `Broker ${broker} serves a certificate without its issuer`
    },
    CertificateExpires: {
      ...own,
      severity: 'warning',
      condition: `A certificate, or a revocation list that is due for renewal, expires within ${span(certificate)}`,
      remedy: '"ringmq security status" names the file. Renew it; the broker needs no restart.',
      promql: `(ringmq_certificate_expiry_seconds > 0) - time() < ${certificate}`,
      check: sample => select(sample, 'certificateLeft', () => certificate - sample.get('certificateLeft')),
      summary: (broker, seconds) =>
        `A certificate of broker ${broker} ${seconds > 0 ? `expires in ${span(seconds)}` : 'has expired'}`
    },
    SecurityReloadFailed: {
      ...own,
      severity: 'warning',
      condition: 'A changed file in security.dir is invalid',
      remedy: '"ringmq security status" names the file. Repair it, because it would prevent the next start.',
      promql: 'ringmq_security_files_invalid > 0',
      check: above('invalidFiles', 0),
      summary: broker => `Broker ${broker} cannot load a changed security file`
    },
    LoginUnavailable: {
      ...own,
      severity: 'critical',
      condition: 'A configured way to log in admits nobody',
      remedy: '"ringmq security status" and the log of the broker name the cause.',
      promql: 'ringmq_logins_unavailable > 0',
      check: above('loginsUnavailable', 0),
      summary: (broker, count) => `Broker ${broker} admits nobody by ${counted(count, 'configured login')}`
    },
    FailedLogins: {
      ...own,
      severity: 'warning',
      condition: `More than ${alertsFailedLogins} logins fail per minute`,
      remedy: 'The audit log names the users and addresses. A client has an old password, or is guessing.',
      promql: `60 * ${rateOf('ringmq_logins_total{outcome="rejected"}')} > ${alertsFailedLogins}`,
      check: above('failedLogins', alertsFailedLogins),
      summary: (broker, count) => `${counted(count, 'login')} per minute fail on broker ${broker}`
    }
  }
}

/** Returns a rule check that selects the subjects whose value exceeds `limit` and for which `also` holds. */
function above (signal: Signal, limit: number, also?: (sample: Sample, key: string) => boolean): Rule['check'] {
  return sample => select(sample, signal, key => sample.get(signal, key) - limit, key => also?.(sample, key) ?? true)
}

/**
 * Returns the value of each topic, group or other subject that is over its limit (`excessOf` is positive) and passes
 * the filter `also`. If it is unknown whether a subject is over the limit, its value is NaN.
 */
function select (
  sample: Sample,
  signal: Signal,
  excessOf: (key: string) => number,
  also: (key: string) => boolean = () => true
): Values | undefined {
  const values = sample.signals.get(signal)
  if (values === undefined) return undefined
  const selected = new Map<string, number>()
  for (const [key, value] of values) {
    const excess = excessOf(key)
    if (Number.isNaN(excess)) selected.set(key, NaN)
    else if (excess > 0 && also(key)) selected.set(key, value)
  }
  return selected
}

export function counted (exact: number, noun: string): string {
  const count = Math.round(exact)
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Formats seconds in the largest unit of which there are at least two. */
function span (seconds: number): string {
  const [unit, size] =
    ([['days', 86_400], ['h', 3600], ['min', 60]] as const).find(([, size]) => seconds >= 2 * size) ??
      ['s', 1]
  return `${Number((seconds / size).toFixed(seconds < 10 ? 2 : 0))} ${unit}`
}
