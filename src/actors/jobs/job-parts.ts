/** The state that the job queue shares with the components that serve its requests. */
import type { Rows } from '../../pending/rows.ts'
import type { PendingStore } from '../../pending/store.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { BusyRows } from '../pending/busy-rows.ts'
import type { PendingReplica } from '../pending/ports.ts'
import type { Debounces } from './limits/debounces.ts'
import type { Flows } from './flows/flows.ts'
import type { JobAccess } from './job-access.ts'
import type { JobBodies } from './queue/job-bodies.ts'
import type { JobEntries } from './queue/job-entries.ts'
import type { JobHistories } from './queue/job-histories.ts'
import type { JobLimits } from './job-limits.ts'
import type { JobResponses } from './job-responses.ts'
import type { Progress } from './flows/progress.ts'
import type { Reservations } from './queue/reservations.ts'

export interface JobParts {
  readonly replica: PendingReplica
  readonly busy: BusyRows
  readonly access: JobAccess
  readonly jobLimits: JobLimits
  readonly store: () => PendingStore
  readonly rows: () => Rows
  readonly flows: () => Flows
  readonly debounces: () => Debounces
  readonly dateMs: () => number
  /** Returns the monotonic time, in milliseconds. */
  readonly now: () => number
  /** Returns the monotonic deadline of a reservation that begins now. */
  readonly deadlineOf: (row: number) => number
  /** Returns the cluster's feature level as this broker knows it. */
  readonly featureLevel: () => number
  readonly responses: JobResponses
  readonly entries: JobEntries
  readonly bodies: JobBodies
  readonly reservations: Reservations
  readonly histories: JobHistories
  readonly progress: Progress
  /** Calls `respond` after a ReadIndex round, or never if the leader is deposed first. */
  readonly confirm: (out: Outbox, respond: () => void) => void
}
