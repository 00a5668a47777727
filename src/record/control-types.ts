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
  /** Ordered producers must have routed their batches by this generation of the slot table, or a later one. */
  slotFence: 103,
  /** The types from `put` to `relocated` record changes to a partition's pending messages. */
  put: 1000,
  deliver: 1001,
  change: 1002,
  end: 1003,
  relocated: 1004,
  /** A filler is never stored. It replaces hidden batches in a fetch response. */
  filler: 1005,
  /** Replaces an idempotent producer's batch whose messages were all duplicates. */
  repeated: 1006,
  /** Replaces a run of batches that compaction removed. */
  gap: 1007,
  /** Holds entries of several of the types from `put` to `relocated`, which take effect together. */
  step: 1008
} as const
