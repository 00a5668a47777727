/** The settings of the short rounds. */
export const backlogBytes = 24e6
export const short = {
  limit: 'link',
  backlogBytes,
  bytesPerSecond: 6e6,
  partitions: 12,
  threads: 1,
  messagesPerSecond: 30,
  probe: { periodMs: 0, successes: 1 },
  // Elections on a busy machine would make leaders read some batches twice.
  flags: ['--raft-election-rtt', '60', '--log-flush', 'os']
} as const
