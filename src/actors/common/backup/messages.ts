/** The requests of a backup to partitions, coordinators and the controller. They never leave their broker. */
import type { CutStep } from '../../../protocol/domain/cut-steps.ts'
import type { ReadPlan } from '../../../storage/log/log.ts'
import type { Message, Reply, Request } from '../../../runtime/actor.ts'

/** Performs one step of a backup's cut. */
export interface BackupStep extends Request<BackupStepped> {
  readonly kind: 'backup-step'
  readonly cutId: number
  /** Only the controller serves `describe`. */
  readonly step: CutStep | 'describe' | 'survey'
}

/** The part of a log that belongs to a cut. The fields are those of a manifest's `LogBounds`. */
export interface CutBounds {
  readonly firstOffset: number
  readonly previousTerm: number
  readonly logStart: number
  readonly visibleStart: number
  readonly visibleEnd: number
  readonly end: number
  readonly lastTerm: number
}

/** The fields are those of `survey` in BackupStep's response. */
export interface LogSurvey extends Pick<BackupFound, 'bytes' | 'cleanEnd' | 'purgeEnd'> {
  readonly firstOffset: number
  readonly end: number
  readonly lastTerm: number
  readonly lastCrc: number
  readonly stateSha256: string
  readonly historyEnd?: number
  readonly historyDigest?: string
}

export interface CutTopic {
  readonly name: string
  readonly topicId: string
  /** The kind of state in an internal topic, or ''. */
  readonly holds: string
  /** Changes whenever a release of the topic's slots begins or ends. */
  readonly slotRelease: string
  /** The node id of each partition's leader, or -1. */
  readonly leaders: readonly number[]
}

export interface BackupStepped extends Reply {
  readonly kind: 'backup-stepped'
  readonly errorCode: number
  readonly bounds?: CutBounds | undefined
  readonly survey?: LogSurvey | undefined
  readonly metadata?: { readonly featureLevel: number, readonly topics: readonly CutTopic[] }
}

/** Requests the location of stored batches, or a piece of a hold's snapshot. */
export interface BackupRead extends Request<BackupFound> {
  readonly kind: 'backup-read'
  readonly cutId: number
  readonly isSnapshot: boolean
  readonly fromFollower?: boolean
  readonly isHistory?: boolean
  readonly offset: number
  readonly end: number
  readonly bytesMax: number
}

/** The fields are those of BackupRead's response. If there is a `plan`, the requester reads the data itself. */
export interface BackupFound extends Reply {
  readonly kind: 'backup-found'
  readonly errorCode: number
  readonly firstOffset?: number
  readonly end?: number
  readonly bytes?: number
  readonly cleanEnd?: number
  readonly purgeEnd?: number
  readonly cleanTo?: number
  readonly schedules?: number
  readonly hasHistory?: boolean
  readonly previousTerm?: number
  readonly data?: Uint8Array
  readonly plan?: ReadPlan | undefined
}

/** Makes a replica check whether its holds or its pause must end. */
export interface BackupCheck extends Message {
  readonly kind: 'backup-check'
  readonly cause: 'tick' | 'pause-due' | 'disk-short'
}

export type BackupRequest = BackupStep | BackupRead
export type BackupMessage = BackupRequest | BackupCheck

export const isBackupMessage = (message: Message): message is BackupMessage =>
  message.kind === 'backup-step' || message.kind === 'backup-read' || message.kind === 'backup-check'
