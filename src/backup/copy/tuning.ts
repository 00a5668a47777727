/** The sizes and intervals of a backup. Tests and simulations lower them, because their logs and runs are short. */
export const copyTuning = {
  /** A chunk ends with the read that takes it to this size. */
  chunkBytes: 16 * 1024 ** 2,
  readBytes: 2 * 1024 ** 2,
  /** How many partitions are copied at a time. Each holds one read in memory, unless it is filling a chunk. */
  partitionsMax: 16,
  /** How many chunks of all partitions together are being filled, uploaded or verified at a time. */
  chunksMax: 4,
  /**
   * How many extents of the archive are copied at a time, and how many of their chunks that are no larger than a read.
   */
  extentsMax: 16,
  /** A copy with more chunks than this that are less than half full has them merged. */
  smallChunksMax: 32,
  /** The shortest time between two saves of a draft. */
  draftIntervalMs: 5000,
  /** A large draft is saved less often, so that saving takes at most this share of the time. */
  savingShareMax: 0.05,
  /** A draft of this age belongs to a dead run, and so does an object of this age that no document names. */
  abandonedMs: 86_400_000
}
