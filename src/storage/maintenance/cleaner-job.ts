/**
 * The functions that runtime/threads/offload.ts calls to run a compaction round on another thread. That thread runs one
 * round at a time, and holds its key map between the steps.
 */
import { assert } from '../../base/assert.ts'
import { systemClock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import { RealDisk } from '../disk/real-disk.ts'
import { reportingDisk } from '../disk/reporting-disk.ts'
import { Cleaning, type CleaningLimits } from '../log/compaction/cleaning.ts'
import type { Copied, Input, Interrupted, Mapped, MapRequest } from '../log/compaction/round.ts'
import { lowerThreadPriority } from '../../runtime/threads/low-priority.ts'

lowerThreadPriority()

export type ErrorLine = Parameters<Logger['error']>

let cleaning: Cleaning | undefined
/** Disk errors, which {@link end} returns because this thread has no logger. They are few: each aborts a file copy. */
const lines: ErrorLine[] = []

export async function map (
  { limits, request }: { readonly limits: CleaningLimits, readonly request: MapRequest }
): Promise<Mapped | Interrupted> {
  cleaning = new Cleaning(limits, {
    disk: reportingDisk(new RealDisk(), { error: (...line) => lines.push(line) }),
    clock: systemClock,
    sleep: async delayMs => delayMs >= 1 ? await realDelay(delayMs) : undefined
  })
  return await cleaning.map(request)
}

export async function copy (inputs: readonly Input[]): Promise<Copied | Interrupted> {
  assert(cleaning !== undefined, 'the thread of a round lasts until the round ends')
  return await cleaning.copy(inputs)
}

export async function end (): Promise<ErrorLine[]> {
  await cleaning?.end()
  cleaning = undefined
  return lines.splice(0)
}
