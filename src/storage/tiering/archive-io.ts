/** What all jobs on the archive have in common: their I/O, their limits and their failures. */
import { BackupError, StoreFull } from '../objects/backup-error.ts'
import type { Store } from '../objects/store.ts'
import type { Clock } from '../../base/clock.ts'
import { isError } from '../../base/host/realms.ts'
import type { OutageCause } from '../../runtime/metrics/metrics.ts'
import type { RandomSource } from '../../base/prng.ts'
import type { Disk } from '../disk/disk.ts'
import type { ArchiveExtent } from '../../protocol/domain/archive.ts'
import type { ArchiveFailure, ArchiveProblem } from './requests.ts'
import type { UploadWindow } from './upload-window.ts'

export interface ArchiveIo {
  /** Its names are relative to the cluster's folder. */
  readonly store: Store
  readonly disk: Disk
  readonly random: RandomSource
  readonly clock: Clock
  /** Without it, an upload stores one chunk after the other. */
  readonly window?: UploadWindow
  /**
   * Rejects if the store may be an old copy, because neither its objects nor its counter of uploads reach `end`.
   */
  readonly checkLatest?: ((folder: string, extent: ArchiveExtent, end: number) => Promise<void>) | undefined
}

/** Tests lower these. A job that reaches a limit reports its progress, so that other partitions get their turn. */
export const archiveLimits = {
  chunkBytes: 8 << 20,
  uploadBytes: 256 << 20,
  jobMs: 60_000,
  removedObjects: 10_000,
  removalsAtOnce: 16,
  /** An extent with this many chunks is not extended, because each extension stores its whole index once more. */
  extendedChunks: 256
}

export class ArchiveError extends Error {
  override name = 'ArchiveError'
  readonly problem: ArchiveProblem
  readonly outage: OutageCause | undefined

  constructor (problem: ArchiveProblem, message: string, outage?: OutageCause) {
    super(message)
    this.problem = problem
    this.outage = outage
  }
}

/** Stores throw only `BackupError`, so any other error comes from the broker's own disk. */
export function failureOf (error: unknown): ArchiveFailure {
  const message = isError(error) ? error.message : String(error)
  if (error instanceof ArchiveError) return { problem: error.problem, message, outage: error.outage }
  if (!(error instanceof BackupError)) return { problem: 'local', message }
  return { problem: error.problem === 'damaged' ? 'missing' : 'unavailable', message, outage: outageOf(error) }
}

function outageOf (error: BackupError): OutageCause | undefined {
  if (error instanceof StoreFull) return 'full'
  if (error.problem === 'notFound') return 'unmarked'
  return error.problem === 'denied' || error.problem === 'unreachable' ? error.problem : undefined
}
