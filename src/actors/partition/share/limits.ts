/** The bounds and times of share groups at a partition's leader. They are read at each use, so tests can lower them. */
import { consumerWaitDaysMax, shareBackOffMsMax } from '../../../protocol/domain/dead-letters.ts'
import { shareReplyMsMax } from './messages.ts'

const mib = 2 ** 20

export const shareLimits = {
  /** The unfinished records in a window, normally and while the thread or the coordinator is short of memory. */
  windowMax: 10_000,
  smallWindowMax: 100,
  parkedKeysMax: 1000,
  /** Healthy keys are parked if a full window needs longer than this to advance by half of its size. */
  parkAfterMs: 500,
  /** A parked key waits for keys that are at most this many times slower, to share their reads. */
  scanGroupSlowdownMax: 64,
  /** The part of the log that such keys may span, and so may the slots of one. Several must fit into the cache. */
  scanGroupBytes: 2 * mib,
  /** How fast the first scans of a thread pass over parked records, and its second scans over other records. */
  passedBytesPerSecond: 128 * mib,
  /**
   * The memory of a thread's windows from which they are kept small, and from which no state opens. The difference
   * keeps one group's backlog from shutting out other groups and partitions.
   */
  shortWindowBytes: 64 * mib,
  windowBytesMax: 80 * mib,
  /** The memory of a thread's cached batches. */
  cacheBytesMax: 32 * mib,
  /** The records of one state whose last errors are kept. */
  errorsMax: 1000,
  responseBytesMax: 8 * mib,
  /** The size of one state's responses that wait for a save. */
  unsavedBytesMax: 16 * mib,
  /** The requests that wait at one state. */
  requestsMax: 4000,
  /** The size of a read of new records, and of a read of records in the window, which may lie far apart. */
  scanBytes: 256 * 1024,
  rereadBytes: 32 * 1024,
  /** The reads of a thread that wait for the disk. Each holds at least a whole batch, and every state may have one. */
  openReadsMax: 8,
  /** After this many reads, an acquisition takes the records that it has found. */
  readsMax: 8,
  saveBytesPerSecond: 4 * mib,
  /** How long a request waits for the coordinator or the disk. */
  replyMs: shareReplyMsMax,
  /** How often a leader with fetches but without saves checks its epoch and the settings. */
  checkMs: 5000,
  /** How long a state without requests and locks stays open, and how long a subscription lasts. */
  idleMs: 60_000,
  /** How often a leader asks whether the holders of locks beyond their first duration are still members. */
  holderCheckMs: 1000,
  backoffMsMax: shareBackOffMsMax,
  /** The longest wait that a member can choose. */
  waitMsMax: consumerWaitDaysMax * 86_400_000,
  /** A shorter wait gets no date, because it ends sooner than a broker could restart or a leader change. */
  datedWaitMsMin: 500,
  /** A key with this many slots behind its head takes turns with other keys, although its offsets are lower. */
  backlogSlots: 256,
  /** How long a woken fetch has to acquire before the next one is woken. */
  wakeMs: 20,
  /** How long a fetch waits while others need its member's acknowledgements. */
  yieldMs: 10,
  /** How long records are kept for the members that hold less than their share. */
  reservedMs: 50
}
