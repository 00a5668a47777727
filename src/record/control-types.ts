/** The types of control records. Stored for ever: a number is never used again. */
export const ControlType = {
  /** Kafka's: a transaction ends. */
  abort: 0,
  commit: 1,
  /** Kafka's: a leader's term begins. */
  leaderChange: 2,
  /** Who is in the Raft group. */
  configuration: 100,
  /** Where the log is to start. */
  logStart: 101,
  /** Of a partition's pending messages. */
  put: 1000,
  deliver: 1001,
  change: 1002,
  end: 1003,
  relocated: 1004,
  /** Stands in no log: an answer to a client has it in place of hidden batches. */
  filler: 1005,
  /** Stands for a batch of an idempotent producer whose messages were all there already. */
  repeated: 1006
} as const
