/** The bounds that the library's storages share. Those of jobs' options and of flows are in `jobBounds`. */
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { RingMQError } from '../../client/errors/error.ts'

export const limitedTopicsMax = 10_000
export const reservedKeysMax = 10_000
/** The most finished jobs, and bytes of results, that a storage keeps. A small storage keeps fewer. */
export const resultsMax = 1_000_000
export const resultsBytesMax = 1024 ** 3

/** Returns the budget for stack traces in a storage of this size. */
export const stacksBytesMax = (bytesMax: number): number => Math.min(jobBounds.stacksBytesMax, bytesMax / 16)

export const tooManyPauses = (): RingMQError =>
  new RingMQError('QUEUE_FULL', `${jobBounds.pausedTubesMax} topics are paused already: resume some first`)
