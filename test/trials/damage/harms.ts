/** What the trials of replicas damage in a log's folder. */

/** A byte of each field of a batch's header. */
export const fields = {
  baseOffset: 7,
  batchLength: 11,
  partitionLeaderEpoch: 15,
  magic: 16,
  crc: 20,
  attributes: 22,
  lastOffsetDelta: 26,
  baseTimestamp: 34,
  maxTimestamp: 42,
  producerId: 50,
  producerEpoch: 52,
  baseSequence: 56,
  recordCount: 60
}

/** The ending of each kind of file, and the whole folder. The jobs' log also has `.rows`. */
export const files = ['.log', '.index', '.timeindex', '.snapshot', 'checkpoint', 'leader-epochs', 'folder'] as const
