# Written by `npm run docs monitoring`; add `-- BROKER.yaml` for the thresholds of your own settings.
# The rules expect one Prometheus job for each cluster.
groups:
  - name: ringmq
    rules:
      - alert: RingMQScrapeFails
        expr: up == 0 and on (job, instance) present_over_time(ringmq_build_info[1d]) or up{pod!=""} == 0 and on (job,
          namespace, pod) present_over_time(ringmq_build_info[1d]) unless on (job, namespace, pod) ringmq_build_info
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Prometheus cannot scrape a broker
          description: Check that the broker runs, and that Prometheus's user has the role monitor.
      - alert: RingMQClusterDown
        expr: max by (job, namespace) (present_over_time(ringmq_build_info[15d])) unless on (job, namespace) ringmq_build_info
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Prometheus reaches no broker of a cluster
          description: Check that the brokers or their pods run. If you have removed the cluster, silence this for 15 days.
      - alert: RingMQBrokerDown
        expr: max by (job, broker) (ringmq_broker_down) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A broker is down
          description: Start the broker, or replace it. Its log says why it stopped. If its process still runs, it is frozen or
            cut off from the other brokers.
      - alert: RingMQBrokerUnfit
        expr: max by (job, broker, cause) (ringmq_broker_unfit) > 0
        labels:
          severity: critical
        annotations:
          summary: A broker is unfit to lead, because of its disk, its clock, or its links to other brokers or the archive
          description: Free or repair the disk, or repair the clock, the network or the access to the archive. For a link, the log
            names both ends.
      - alert: RingMQDiskStalled
        expr: ringmq_disk_wait_seconds >= 10
        labels:
          severity: critical
        annotations:
          summary: A disk operation has not finished for 10 s
          description: Check the volume of the data folder, and the kernel's log. A restart of the broker does not help.
      - alert: RingMQClockWrong
        expr: ringmq_clock_difference_seconds != 0
        labels:
          severity: critical
        annotations:
          summary: A broker's clock differs from those of other brokers by more than 60 s, or is behind its last run
          description: Compare the machines' clocks with the true time, and repair the synchronization of the wrong one. The
            broker needs no restart. If the clock is right and the last run was ahead, restart the broker once with
            --log-clock-jump-wait 0.
      - alert: RingMQActorsCrashing
        expr: ringmq_crashing_actors > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A part of a broker crashes again after each restart
          description: The line "actor crashed" in the broker's log has the error.
      - alert: RingMQNoController
        expr: ringmq_controller_known == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A broker knows no active controller
          description: Start the missing brokers, or repair the network. Until then, topics and users cannot change, and
            partitions that lack a majority serve nothing. /cluster/status names the brokers and partitions. If their
            disks are lost, see docs/operations/disasters.md.
      - alert: RingMQOfflinePartitions
        expr: max by (job) (ringmq_offline_partitions and ringmq_active_controller == 1) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A partition has no leader
          description: If brokers are down, start them. "ringmq cluster status" names the partitions. If most replicas have lost
            their data, rebuild the topic; see docs/operations/damaged-data.md.
      - alert: RingMQUnderReplicated
        expr: max by (job, broker) (ringmq_broker_replicas_behind) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A broker has replicas that are out of sync
          description: Check the broker's disk and network, and the replication throttle.
      - alert: RingMQTooFewReplicas
        expr: max by (job, topic) (ringmq_topic_partitions_lacking_replicas) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A topic has fewer than three replicas on three or more brokers, and nobody is known to have chosen that
          description: Unless "ringmq cluster status" shows that replicas are being added, check the free disk space, and run
            "ringmq cluster rebalance --replicas 3 --execute". If the topic needs no more replicas, silence the alert.
      - alert: RingMQPartitionsDependOnRack
        expr: max by (job, topic) (ringmq_topic_rack_exposed_partitions) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The loss of one rack would stop a partition, although the cluster has racks enough
          description: '"ringmq cluster status" names the partitions, and "ringmq cluster rebalance --execute" spreads them.'
      - alert: RingMQVotersDependOnRack
        expr: max by (job, broker) (ringmq_voter_rack_exposed) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The loss of one rack would leave no controller, although the cluster has racks enough
          description: Start or drain the brokers that are down. The controller then spreads the voters by itself.
      - alert: RingMQQuarantinedPartitions
        expr: ringmq_quarantined_partitions > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A partition is not served, because its log is damaged or missing, or disagrees with its leader
          description: The broker's log names the partition. Delete nothing, and follow docs/operations/damaged-data.md.
      - alert: RingMQDamageFound
        expr: (increase(ringmq_damaged_segments_total[80s]) or idelta(ringmq_damaged_segments_total[5m])) > 0 or
          (ringmq_damaged_segments_total > 0 unless ringmq_damaged_segments_total offset 80s) and on (job, instance)
          (ringmq_build_info offset 80s or process_uptime_seconds < 80)
        labels:
          severity: warning
        annotations:
          summary: A broker has just found a damaged segment file, or has begun to copy a log that it lost or set aside
          description: Check the disk and the kernel's log. The broker repairs the file itself, if another replica is intact.
      - alert: RingMQDamageNotRepaired
        expr: ringmq_unrepaired_segments > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A damaged segment file is not repaired, so consumers may be stuck at it
          description: The broker's log names the partition, and what the repair lacks. Start any broker that is down. If no copy
            is intact, delete nothing, and follow docs/operations/damaged-data.md#if-no-copy-is-intact.
      - alert: RingMQDiskFull
        expr: ringmq_disk_used_ratio > 0.9
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disk of the data folder is more than 90 % full
          description: Enlarge the disk. Deleting messages or lowering retention frees only whole segments, so first read
            docs/operations/troubleshooting.md#disk-full.
      - alert: RingMQMemoryNearlyFull
        expr: ringmq_memory_fill_ratio > 0.85
        labels:
          severity: warning
        annotations:
          summary: A broker uses more than 85 % of its memory budget
          description: The metric ringmq_memory_use_bytes shows what grows. Drain that backlog, stop the client that causes it, or
            give the broker more memory; see docs/operations/memory.md.
      - alert: RingMQMemoryFull
        expr: ringmq_memory_fullness > 0
        labels:
          severity: critical
        annotations:
          summary: A broker is short of memory, and refuses new jobs, delayed messages and producers
          description: Start workers, delete what is no longer needed, or give the broker more memory. It accepts again by itself,
            and a restart does not shrink a backlog; see docs/operations/memory.md.
      - alert: RingMQArchiveBacklog
        expr: ringmq_archive_backlog_seconds > 900
        labels:
          severity: warning
        annotations:
          summary: A closed segment of a tiered topic has waited more than 15 min for its upload
          description: '"ringmq topic describe" shows the backlog and any error. Without an error, check the bandwidth to the
            store. An open transaction can also hold the uploads back. The disks grow until the uploads catch up.'
      - alert: RingMQArchiveUnavailable
        expr: ringmq_archive_problems{problem="unavailable"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The archive's store is down, too slow or full, or denies a broker's requests
          description: The broker's log has the error. Check the store, its mount, archive.store and the credentials. Also check
            that the store has free space. Changed environment variables need a restart. Uploads and reads resume by
            themselves.
      - alert: RingMQArchiveUnverified
        expr: ringmq_archive_problems{problem="unverified"} > 0
        labels:
          severity: critical
        annotations:
          summary: The archive's store has accepted an object, and then returned nothing or other bytes
          description: Repair the store, or a proxy or cache in front of it. The brokers keep these messages on disk, and upload
            them again.
      - alert: RingMQArchiveNotShared
        expr: ringmq_archive_problems{problem="unshared"} > 0
        labels:
          severity: critical
        annotations:
          summary: A broker does not share the archive's store with the others
          description: Give all brokers an archive.store that names the same bucket or network folder, and check its mount.
      - alert: RingMQArchiveObjectMissing
        expr: ringmq_archive_problems{problem="missing"} > 0
        labels:
          severity: critical
        annotations:
          summary: An object of the archive is missing or damaged, so consumers cannot read past it
          description: '"ringmq archive check" names the objects. Stop any lifecycle rule of the bucket, and follow
            docs/operations/tiered-storage.md.'
      - alert: RingMQArchiveDiskError
        expr: ringmq_archive_problems{problem="local"} > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A broker cannot read a segment for its upload, or cannot save a download from the archive
          description: The broker's log names the file. Check the disk of the data folder, and its free space.
      - alert: RingMQArchiveRetentionDiffers
        expr: max by (job, broker) (ringmq_broker_retention_differs) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A broker's default retention is not that of most brokers
          description: Start all brokers with the same log.retention_ms and log.retention_bytes. Until then, the longest applies
            to topics that have no limit of their own.
      - alert: RingMQArchiveRemovalSuspended
        expr: ringmq_archive_problems{problem="copied"} > 0
        labels:
          severity: critical
        annotations:
          summary: The archive has uploads that the cluster's logs lack, so the brokers remove none of their objects
          description: Stop any copy of this cluster that uses the same store. If you have put back an older data folder or
            removed that of a partition, take the history back with "ringmq backup replay --archive". Then run "ringmq
            archive resume".
      - alert: RingMQBackupOld
        expr: time() - max by (job) (ringmq_last_backup_timestamp_seconds > 0) > 172800
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The newest backup is more than 2 days old
          description: Check the job that runs "ringmq backup create". If you no longer make backups, add BackupOld to
            alerts.disabled.
      - alert: RingMQExpirySuspended
        expr: ringmq_expiry_suspended > 0
        labels:
          severity: warning
        annotations:
          summary: A broker runs with --restore-from, so old messages and consumer groups do not expire
          description: Check the restored data and the retention of its topics. Then restart the broker without --restore-from and
            --restore-backup, before its disk fills.
      - alert: RingMQRetentionPaused
        expr: ringmq_retention_paused_partitions > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A broker deletes nothing by age or size, because no active controller confirms its settings
          description: Start the missing brokers, or repair the network, before the disk fills.
      - alert: RingMQTopicSkew
        expr: max by (job, topic) (ringmq_topic_skew_ratio > 2 and ringmq_topic_busiest_partition_rate > 100)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: An ordered topic's busiest partition gets more than 2 times the mean of the others, and more than 100
            messages/s
          description: One message group dominates. Split it into several groups, for example by customer or order.
      - alert: RingMQRoutingFailures
        expr: (increase(ringmq_ordered_routing_failures_total[30s]) or idelta(ringmq_ordered_routing_failures_total[5m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Ordered messages cannot be assigned a partition
          description: New message groups need the controller. Check that a majority of the brokers is running.
      - alert: RingMQDeliveriesLate
        expr: histogram_quantile(0.99, (rate(ringmq_pending_late_seconds_bucket[1m]) or
          irate(ringmq_pending_late_seconds_bucket[5m]))) > 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: More than 1 % of the delayed messages are delivered over 1 s late
          description: Check the broker's CPU, disk and clock, and spread due times that coincide.
      - alert: RingMQDeliveriesOverdue
        expr: ringmq_pending_overdue_seconds > 10
        labels:
          severity: critical
        annotations:
          summary: A delayed message is more than 10 s overdue
          description: Check the broker's free disk space, and its log for a segment that cannot be read.
      - alert: RingMQSchedulesOverdue
        expr: ringmq_schedule_overdue_seconds > 10
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The run of a schedule is more than 10 s overdue
          description: '"ringmq schedule list" shows which. Check the free disk space, and whether the job queue is full.'
      - alert: RingMQScheduleTicksMissed
        expr: ringmq_schedule_missed_ticks > 0
        labels:
          severity: warning
        annotations:
          summary: A schedule has dropped runs in the last 15 minutes because they were too late, or despite its window
          description: The log names the schedules. "ringmq schedule trigger" runs one now. A longer window keeps late runs, and
            the overlap policy "wait" keeps those that fall due during an unfinished run.
      - alert: RingMQSchedulesSuspended
        expr: ringmq_schedules_suspended > 0
        labels:
          severity: warning
        annotations:
          summary: A schedule is due, but its owner was deleted or lacks a right
          description: '"ringmq security status" shows which. Restore the right, or set, pause or delete the schedule.'
      - alert: RingMQGroupLagRising
        expr: (max by (job, consumergroup) (ringmq_consumergroup_lag_sum) > max by (job, consumergroup)
          (ringmq_consumergroup_lag_sum offset 5m) or max by (job, consumergroup) (ringmq_consumergroup_stalled) == 1)
          and max by (job, consumergroup) (ringmq_consumergroup_lag_seconds) > 60 and max by (job, consumergroup)
          (ringmq_consumergroup_idle_seconds) < 86400
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The lag of a consumer group that was active within 24 h keeps rising or is not being read, and exceeds 60 s
          description: The consumers are gone, stuck or too slow. Check them, or add more. Delete a group that is not needed.
      - alert: RingMQRetriesWaiting
        expr: max by (job, consumergroup) (ringmq_consumergroup_waiting_retries) > 100
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: More than 100 messages of a consumer group wait for another attempt
          description: Its handler fails or postpones them, and the consumer's log has the errors. Fix the cause before the
            messages become dead letters.
      - alert: RingMQKeyBlocked
        expr: max by (job, consumergroup, topic, partition) (ringmq_consumergroup_blocked_offset)
        labels:
          severity: warning
        annotations:
          summary: A key of a share group is blocked at offset {{ $value | printf "%.0f" }}
          description: '"ringmq group keys" shows the key. Fix its handler, or skip the message with "ringmq group skip".'
      - alert: RingMQUnreadMessagesExpiring
        expr: max by (job, consumergroup) (ringmq_consumergroup_lag_retention_ratio) > 0.5
        labels:
          severity: warning
        annotations:
          summary: A message that a group has not finished has reached 50 % of its topic's retention
          description: Start or repair the group's consumers, or raise the topic's retention.ms. Delete a group that is not needed.
      - alert: RingMQUnfinishedMessagesDeleted
        expr: max by (job, consumergroup) (ringmq_consumergroup_lost_offsets) > 0
        labels:
          severity: critical
        annotations:
          summary: Messages were deleted before a group had finished them
          description: Raise the topic's retention, repair what holds the group up, and send the messages again. Delete a group
            that is not needed. For a share group, the leader's log has the line "share group has lost records".
      - alert: RingMQGroupsEvicted
        expr: (increase(ringmq_evicted_groups_total[1h]) or idelta(ringmq_evicted_groups_total[5m])) > 0 or
          (ringmq_evicted_groups_total > 0 unless ringmq_evicted_groups_total offset 1h) and on (job, instance)
          (ringmq_build_info offset 1h or process_uptime_seconds < 3600)
        labels:
          severity: warning
        annotations:
          summary: A full coordinator or quota has deleted idle consumer groups within the last hour
          description: The line "an idle group was evicted" in the broker's log has their offsets. Delete the groups that are not
            needed, raise the quota, or stop the client that adds groups.
      - alert: RingMQJobsWaiting
        expr: max by (job, tube) (ringmq_tube_oldest_ready_seconds > 300 and ringmq_tube_paused == 0 unless ringmq_tube_limited
          == 1)
        labels:
          severity: warning
        annotations:
          summary: A ready job has waited more than 5 min in a tube that no pause or limit holds back
          description: Start more workers.
      - alert: RingMQDeadLetters
        expr: (increase(ringmq_dead_letters_total[15m]) or idelta(ringmq_dead_letters_total[5m])) > 0 or
          (ringmq_dead_letters_total > 0 unless ringmq_dead_letters_total offset 15m) and on (job, instance)
          (ringmq_build_info offset 15m or process_uptime_seconds < 900)
        labels:
          severity: warning
        annotations:
          summary: A consumer has given up on a message within 15 min
          description: Read the errors with "ringmq dlq list", fix their cause, then redrive or drop the messages.
      - alert: RingMQJobsBuried
        expr: max by (job, tube) (ringmq_tube_buried) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A tube has failed jobs
          description: Inspect the jobs, then kick or delete them.
      - alert: RingMQHalfMessagesInDoubt
        expr: ringmq_half_messages_in_doubt > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: No producer has decided a half message
          description: Find the messages with "ringmq half list", then commit them or roll them back.
      - alert: RingMQHangingTransactions
        expr: ringmq_transactions_hanging > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A transaction is open for longer than the maximum timeout
          description: It blocks read-committed consumers. Check that all partitions of __transactions have a leader.
      - alert: RingMQLimitNear
        expr: ringmq_limit_used_ratio > 0.8 or ringmq_quota_used_ratio > 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: More than 80 % of a limit that all clients share, or of a quota for names, is in use
          description: Delete what is unused, or stop the client that adds it. For a quota, see "ringmq quota use". For a shared
            limit, the line "the limit on" in the broker's log says what uses it; see
            docs/operations/troubleshooting.md.
      - alert: RingMQIncompleteChain
        expr: ringmq_certificate_chains_incomplete > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A listener's certificate seems to lack an intermediate
          description: "\"ringmq security status\" names the file and the issuer. Append the issuer's certificate."
      - alert: RingMQCertificateExpires
        expr: (ringmq_certificate_expiry_seconds > 0) - time() < 1209600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A certificate, or a revocation list that is due for renewal, expires within 14 days
          description: '"ringmq security status" names the file. Renew it; the broker needs no restart.'
      - alert: RingMQSecurityReloadFailed
        expr: ringmq_security_files_invalid > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A changed file in security.dir is invalid
          description: '"ringmq security status" names the file. Repair it, because it would prevent the next start.'
      - alert: RingMQLoginUnavailable
        expr: ringmq_logins_unavailable > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A configured way to log in admits nobody
          description: '"ringmq security status" and the log of the broker name the cause.'
      - alert: RingMQFailedLogins
        expr: 60 * (rate(ringmq_logins_total{outcome="rejected"}[1m]) or irate(ringmq_logins_total{outcome="rejected"}[5m])) >
          30
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: More than 30 logins fail per minute
          description: The audit log names the users and addresses. A client has an old password, or is guessing.
