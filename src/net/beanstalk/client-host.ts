/** The state and services that all beanstalkd clients of a thread share. */
import type { ThreadCounters } from '../../runtime/metrics/metrics.ts'
import type { Backlog } from '../backlog.ts'
import type { FramePool } from '../frame-pool.ts'
import type { JobsIo } from './jobs-io.ts'
import type { ProcessStats } from './stats.ts'
import type { TubeReferences } from './tube-references.ts'

export interface ClientHost {
  readonly io: JobsIo
  /** Memory for the bodies of jobs. */
  readonly pool: FramePool
  readonly backlog: Backlog
  readonly tubes: TubeReferences
  readonly metrics: ThreadCounters
  readonly jobBytesMax: number
  /** Whether the broker is stopping and accepts no new jobs. */
  readonly isDraining: boolean
  /** Wall clock, milliseconds. */
  wallMs(): number
  stats(): ProcessStats
}
