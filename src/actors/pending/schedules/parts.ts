/** The state that the components of a leader's schedules share. */
import { ErrorCode } from '../../../domain/error-code.ts'
import type { Offset } from '../../../base/ids.ts'
import type { Owner } from '../../../domain/owner.ts'
import type { ZoneTable } from '../../../base/timing/zones.ts'
import { jobControlLevel } from '../../../base/versions.ts'
import type { EntryWriter } from '../../../pending/entries.ts'
import type { PendingStore } from '../../../pending/store.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { BusyRows } from '../busy-rows.ts'
import type { DiskSpace } from '../disk-space.ts'
import type { PendingReplica } from '../ports.ts'
import type { PendingReads } from '../reads.ts'
import type { TurnShare } from '../turn-share.ts'
import type { Rejection, Runs } from './runs.ts'

/** Feeds the metrics and the log. */
export interface ScheduleEvents {
  /** Reports committed ticks. */
  ticked(runs: number, droppedTicks: number): void
  /** Reports those of the dropped ticks that were too late. */
  missed(ticks: number): void
  warn(schedule: { readonly name: string, readonly tube: string }, problem: string): void
}

/** The users, ACLs and quotas of the leader's thread. The empty tube stands for the partition's topic. */
export interface OwnerRights {
  canDecide(owner: Owner): boolean
  isDeleted(owner: Owner): boolean
  mayWrite(owner: Owner, tube: string): boolean
  /** Records it in the audit log if the owner lacks Write, also if the mode `migrate` tolerates that. */
  audit(owner: Owner, tube: string): void
  /** Charges the produce quota, and returns the time until it is out of debt. */
  charge(owner: Owner, bytes: number): number
}

export interface ScheduleParts {
  readonly replica: PendingReplica
  readonly reads: PendingReads
  readonly share: TurnShare
  readonly busy: BusyRows
  readonly space: DiskSpace
  readonly zones: ZoneTable
  readonly events: ScheduleEvents
  readonly runs: Runs
  /** Undefined if security is off. */
  readonly ownerRights?: OwnerRights | undefined
  readonly featureLevel: () => number
  readonly store: () => PendingStore
  /** The shared writer. Each component appends its entries before it returns, so the next one finds it empty. */
  readonly entries: EntryWriter
  /** Calls `applied` once the store has reached `end`, and never while it is applying a batch. */
  readonly whenApplied: (end: Offset, applied: (out: Outbox) => void) => void
}

/** The cost of computing a cron tick, in the unit of {@link TurnShare}. */
export const cronTickWork = 4096

/** Returns undefined if the cluster has the control of schedules. @param features  a subject in the plural */
export function levelRejection ({ featureLevel }: ScheduleParts, features: string): Rejection | undefined {
  if (featureLevel() >= jobControlLevel) return undefined
  return [
    ErrorCode.UNSUPPORTED_VERSION,
    `${features} need feature level ${jobControlLevel}, and the cluster is at ${featureLevel()}: upgrade all brokers`
  ]
}
