/** The settings of one log. The broker sets the defaults, and a topic can override them. */

/**
 * Defines when an append counts as durable:
 * - `always`: once it is synced.
 * - `interval`: once it is handed to the operating system. The log syncs every `flushIntervalMs`.
 * - `os`: once it is handed to the operating system, without periodic syncs.
 */
export type FlushMode = 'always' | 'interval' | 'os'

export interface LogConfig {
  readonly flush: FlushMode
  readonly flushIntervalMs: number
  readonly segmentBytesMax: number
  /** A segment older than this is closed at the next retention run. */
  readonly segmentMs: number
  readonly indexIntervalBytes: number
  /** -1 means no time limit. */
  readonly retentionMs: number
  /** -1 means no size limit. */
  readonly retentionBytes: number
  /** Whether the topic is compacted. In an old log, this affects the end offset that clients are told. */
  readonly isCompacted: boolean
  /** Undefined if the topic has never been tiered. */
  readonly archive?: ArchiveConfig | undefined
}

export interface ArchiveConfig {
  /** It is 1 at first, and the controller raises it whenever `remote.storage.enable` changes. */
  readonly generation: number
  readonly isEnabled: boolean
  /** Whether uploads are paused, `remote.log.copy.disable`. */
  readonly isPaused: boolean
  /** The limits for files that are in the archive too, `local.retention.*`. -1 means no limit. */
  readonly local: Pick<LogConfig, 'retentionMs' | 'retentionBytes'>
  /** See `Grace` in domain/archive.ts. Default: none. */
  readonly grace?: { readonly setMs: number, readonly defaultMs: number | undefined }
}

export const defaultLogConfig: LogConfig = {
  flush: 'always',
  flushIntervalMs: 1000,
  segmentBytesMax: 1 << 30,
  segmentMs: 7 * 24 * 3600 * 1000,
  indexIntervalBytes: 16384,
  retentionMs: 7 * 24 * 3600 * 1000,
  retentionBytes: -1,
  isCompacted: false
}
