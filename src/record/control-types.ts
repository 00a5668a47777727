/** The types of control records. They are stored on disk, so a number must never be reused. */
export const ControlType = {
  /** Kafka's transaction markers. */
  abort: 0,
  commit: 1,
  /** Kafka's record for the start of a leader's term. */
  leaderChange: 2,
  /** The membership of the Raft group. */
  configuration: 100,
  /** A new log start offset. */
  logStart: 101,
  /** How far the replicas compact the log and purge its tombstones. */
  compaction: 102,
  /** The oldest version of the slot table (message groups to partitions) that ordered producers may route by. */
  slotFence: 103,
  /** The types from `put` to `relocated` record changes to a partition's pending messages. */
  put: 1000,
  deliver: 1001,
  change: 1002,
  end: 1003,
  relocated: 1004,
  /** A placeholder in a fetch response for batches that clients must not see. It is never stored. */
  filler: 1005,
  /** Replaces an idempotent producer's batch whose messages were all duplicates. */
  repeated: 1006,
  /** Replaces consecutive batches that compaction removed. */
  gap: 1007,
  /** Holds entries of several of the types from `put` to `relocated`, which take effect together. */
  step: 1008
} as const
