/** The events that a log reports to its owner, and the completion messages of its own I/O. */
import type { Message } from '../../base/effect.ts'

/** The reason why the log rejects appends at the moment. The owner returns an error to writers, which may retry. */
export type LogRejection = 'full' | 'sync-failed' | 'truncating' | 'broken' | 'closed'

/** The change that the log reports to its owner after it has handled the completion of a write or a background job. */
export type LogEvent =
  'none' |
  /** `durableEndOffset` advanced. */
  'durable' |
  /** The log has started a new segment file, which is a good moment to save a snapshot of the producers' state. */
  'rolled' |
  /**
   * A disk failure removed the batches that were not safely written. `logEndOffset` fell, appends are rejected (see
   * `rejection`), and the owner must fail the writers of those batches. This can also arrive instead of 'truncated'.
   */
  'cut' |
  /** Appends are accepted again. */
  'ready' |
  /** The log cannot repair itself, and `failure` says why. The owner must close and reopen it, or quarantine it. */
  'broken' |
  /** `logStartOffset` advanced and is durable. */
  'start-moved' |
  /** The requested truncation or restart has completed. */
  'truncated' |
  /** Compaction has replaced one or more segments by a compacted one; see `compaction.swapped`. */
  'swapped' |
  /** A compaction round has ended; see `compaction.outcome`. */
  'round-ended' |
  /** 'cleaned-saved' means that `compaction.save` has ended; 'times-loaded' that `compaction.loadTimes` succeeded. */
  'cleaned-saved' |
  'times-loaded'

export interface LogMessage extends Message {
  readonly kind: `log-${string}`
}

export interface LogWritten extends LogMessage {
  readonly kind: 'log-written'
  error: unknown
}

/** Tells a log that the shared journal accepts no more writes, so that the log syncs itself and stops using it. */
export const journalEnded: LogMessage = { kind: 'log-journal-ended' }

export interface LogJobDone extends LogMessage {
  readonly kind: 'log-job-done'
  readonly job: JobName
  readonly error: unknown
  /** The job's result, whose type depends on the job. */
  readonly value: unknown
}

/** A log's background jobs: all its file work except writing batches. Some are {@link exclusiveJobs}. */
export type JobName =
  WriterJob |
  'relax' |
  'checkpoint' |
  'move-start' |
  'remove' |
  'retention' |
  'rows' |
  'aborted' |
  'unlogged' |
  'swap-rebuilt' |
  CompactionJob

export type CompactionJob = 'clean-start' | 'clean-map' | 'clean-copy' | 'swap' | 'clean-end' | 'cleaned' | 'times'

/** Background jobs that may take minutes. They change no log file, so a truncation or repair does not wait for them. */
export const longJobs: ReadonlySet<JobName> = new Set<JobName>(['clean-map', 'clean-copy'])

/** The jobs that need exclusive access to the log's files. No batches are written while one of them runs. */
const exclusiveJobNames = [
  'roll',
  'sync-first',
  'sync-group',
  'take-ticket',
  'return-ticket',
  'clear',
  'repair',
  'resume',
  'truncate',
  'restart'
] as const
export const exclusiveJobs: ReadonlySet<JobName> = new Set(exclusiveJobNames)

/** The jobs of {@link LogWriter}. */
export type WriterJob = typeof exclusiveJobNames[number] | 'sync' | 'probe-space'

export const isWriterJob = (job: JobName): job is WriterJob =>
  exclusiveJobs.has(job) || job === 'sync' || job === 'probe-space'
