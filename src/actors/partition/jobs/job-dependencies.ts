/** The state that the job queue shares with the components that serve its requests. */
import type { QueueTime } from '../pending/queue-time.ts'
import type { PendingSlots } from '../../../storage/pending/slots.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { BusySlots } from '../pending/busy-slots.ts'
import type { PendingReplica } from '../pending/io.ts'
import type { Debounces } from './limits/debounces.ts'
import type { Flows } from './flows/flows.ts'
import type { JobAccess } from './job-access.ts'
import type { JobBodies } from './queue/job-bodies.ts'
import type { JobEntries } from './queue/job-entries.ts'
import type { JobHistories } from './queue/job-histories.ts'
import type { JobLimits } from './job-limits.ts'
import type { JobResponses } from './job-responses.ts'
import type { Progress } from './flows/progress.ts'
import type { JobQuotas } from './queue/job-quotas.ts'
import type { Reservations } from './queue/reservations.ts'
import type { Tubes } from './queue/tubes.ts'
import type { ExpiryMs } from '../../../base/timing/dates.ts'

/** Selects the fields of the job queue's shared state that one component needs. */
export type JobDependencies<Name extends keyof AllDependencies> = Pick<AllDependencies, Name>

export interface AllDependencies extends QueueHost {
  readonly replica: PendingReplica
  readonly busy: BusySlots
  readonly access: JobAccess
  readonly jobLimits: JobLimits
  readonly tables: Readonly<JobTables>
  readonly time: QueueTime
  /** Returns the monotonic deadline of a reservation that begins now. */
  readonly deadlineOf: (slot: number) => number
  /** Whether all brokers can read what this version newly stores. */
  readonly hasNewLevel: () => boolean
  readonly responses: JobResponses
  readonly entries: JobEntries
  readonly bodies: JobBodies
  readonly reservations: Reservations
  readonly histories: JobHistories
  readonly progress: Progress
  readonly quotas: JobQuotas
}

/** The stored jobs and their indexes. A leader change replaces the fields, so components must not cache them. */
export interface JobTables {
  store: PendingStore
  slots: PendingSlots
  tubes: Tubes
  flows: Flows
  debounces: Debounces
}

/** What the queue needs to know from its partition. */
export interface QueueHost {
  /** Whether the disk is so full that jobs can no longer be reserved, and only running ones can be finished. */
  readonly isDiskFull: () => boolean
  /** Whether disk space is so low that the rest must be saved for reserving jobs and freeing old log segments. */
  readonly isDiskLow: () => boolean
  /** Returns the date by which results and buried jobs expire. */
  readonly expiryMs: (now: number) => ExpiryMs
}
