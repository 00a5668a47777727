/** The limits that all clients share, and beyond which they are refused. A gauge, an alert and the log watch them. */

/** Maps each value of the label `limit` to the words that follow "the limit on". */
export const sharedLimits = {
  groups: 'the consumer groups of a coordinator',
  group_members: 'the group members of a coordinator',
  group_patterns: 'the subscribed patterns of a coordinator',
  group_bytes: 'the size of the groups and offsets of a coordinator',
  share_progress: 'the saved progress of share groups at a coordinator',
  share_windows: "the memory for a thread's share groups",
  transactional_ids: 'the transactional ids of a coordinator',
  transaction_bytes: 'the size of the transactional ids and transactions of a coordinator',
  aborted_transactions: 'the aborted transactions of a partition',
  waiting_messages: 'the delayed and half messages of a partition (ringmq.pending.max)',
  schedules: 'the schedules of a partition or the job queue',
  jobs: 'jobs',
  tubes: 'tubes with jobs',
  reserved_jobs: 'reserved jobs',
  waiting_reserves: 'waiting reserves',
  fairness_keys: 'the fairness keys of jobs',
  kept_job_keys: 'the idempotency keys of finished jobs',
  debounce_ids: 'the debounce ids of jobs',
  job_key_bytes: 'the size of the idempotency keys of jobs',
  limited_tubes: 'tubes with limits',
  paused_tubes: 'paused tubes',
  result_waits: 'waits for results',
  awaited_jobs: 'awaited jobs',
  connections: 'connections (max_connections)',
  job_connections: 'the connections of beanstalkd clients (max_connections)',
  replicas: "the replicas that a broker's open files and memory allow",
  partitions: "the cluster's partitions",
  users: 'users',
  acls: 'ACLs',
  quotas: 'quotas',
  security_bytes: 'the size of users, ACLs and quotas'
} as const

export type SharedLimit = keyof typeof sharedLimits
export const sharedLimitNames = Object.keys(sharedLimits) as SharedLimit[]

/** Lists the names of what uses a limit, each with its amount. It is called only for a line in the log. */
export type Holders = () => Iterable<readonly [name: string, amount: number]>
export type ReportLimit = (limit: SharedLimit, used: number, max: number, holders?: Holders) => void
