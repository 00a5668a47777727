/** The controller's requests that store what alerts depend on: silences, quotas for names, and the newest backup. */
import type { Silence } from '../../protocol/domain/alert.ts'
import type { BackupNote, NotedStore } from '../../protocol/domain/backup-note.ts'
import type { StoredQuota } from '../../protocol/domain/prefix-quota.ts'
import type { Reply, Request } from '../../runtime/actor.ts'
import type { Outcome } from './outcome.ts'

/**
 * Stores a silence, which mutes matching alerts for a time. If its end time equals its start time, the stored silence
 * with the same id is removed instead.
 */
export interface AlterSilence extends Request<SilenceAltered> {
  readonly kind: 'alter-silence'
  readonly silence: Silence
}

export interface SilenceAltered extends Reply, Outcome {
  readonly kind: 'silence-altered'
}

/** Changes limits of a quota for names. */
export interface AlterPrefixQuota extends Request<NoteDecided> {
  readonly kind: 'alter-prefix-quota'
  readonly name: string
  /** -1 removes a limit. */
  readonly changes: StoredQuota['limits']
}

/** Records a finished backup, unless a newer one is known. */
export interface NoteBackup extends Request<NoteDecided> {
  readonly kind: 'note-backup'
  readonly backup: BackupNote
  readonly place?: NotedStore
  /** The time on the requesting broker, because the controller has no wall clock. */
  readonly nowMs: number
}

export interface NoteDecided extends Reply, Outcome {
  readonly kind: 'note-decided'
}
