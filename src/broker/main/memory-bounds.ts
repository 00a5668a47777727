/** Derives the memory budget from the limits of the process, which `docker update` or a pod's resize can change. */
import { totalmem } from 'node:os'
import {
  hardMemoryLimit,
  readOrThrow,
  readText,
  softMemoryLimit,
  throttlingLimit
} from '../../runtime/linux/memory-limits.ts'
import type { Machine, Sizing } from './sizing.ts'

/**
 * The budget ends closer to a throttling limit than to a hard one, because a full reserve would refuse backlogs that
 * fit. The stall begins some 15 MiB below the limit, where the kernel drops the program's code and reads it again all
 * the time. A broker in 512 MiB also exceeds its budget by about 30 MiB until a collection shows that it is full.
 */
const marginOf = (ceilingBytes: number): number => 32 * 2 ** 20 + ceilingBytes / 16

export interface MemoryBounds {
  /** The lowest hard limit, or else the machine's memory. */
  readonly limitBytes: number
  /** The use at which the kernel kills the process, or all but stops it. A throttling limit lowers it. */
  readonly ceilingBytes: number
  readonly budgetBytes: number
  /** The memory that a broker which started now would plan with. A soft limit lowers it. */
  readonly plannedBytes: number
  readonly isLimited: boolean
  /** Memory that was swapped out counts as used, except for this much. */
  readonly uncountedSwapBytes: number
}

export type ReadBounds = (startedThreads?: number) => MemoryBounds

/** Returns a function that reads the current bounds, or repeats the last ones if no file descriptor is free. */
export function watchBounds ({ config, reserveOf }: Sizing, machine: Machine, read = readOrThrow): ReadBounds {
  const totalBytes = totalmem() || Number.MAX_SAFE_INTEGER
  // Node.js may have found a limit that is in none of the cgroups' files.
  const isElsewhere = machine.limit === 'hard' && machine.memoryBytes < hardMemoryLimit(readText)
  const givenBytes = config.memoryLimitBytes > 0 ? config.memoryLimitBytes : Infinity
  const fixedBytes = Math.min(totalBytes, givenBytes, isElsewhere ? machine.memoryBytes : Infinity)

  function boundsOf (read: typeof readText, startedThreads = 1): MemoryBounds {
    const limitBytes = Math.min(fixedBytes, hardMemoryLimit(read))
    const plannedBytes = Math.min(limitBytes, machine.limit === 'soft' ? softMemoryLimit(read) : Infinity)
    const reserveBytes = reserveOf(plannedBytes, startedThreads)
    const { highBytes, swapBytes } = throttlingLimit(read)
    const ceilingBytes = reserveBytes === 0 ? limitBytes : Math.min(limitBytes, highBytes + swapBytes)
    const marginBytes = Math.min(reserveBytes, marginOf(ceilingBytes))
    const budgetBytes = Math.max(ceilingBytes / 2, Math.min(limitBytes - reserveBytes, ceilingBytes - marginBytes))
    const isLimited = ceilingBytes < totalBytes
    // `memory.high` keeps a backlog below the hard limit by moving it into swap, so it may grow until that is used up.
    const surplusBytes = highBytes < limitBytes ? Math.max(0, highBytes + swapBytes - limitBytes) : 0
    const uncountedSwapBytes = isLimited ? surplusBytes : Infinity
    return { limitBytes, ceilingBytes, budgetBytes, plannedBytes, isLimited, uncountedSwapBytes }
  }

  let last = boundsOf(readText)
  return startedThreads => {
    try {
      last = boundsOf(read, startedThreads)
    } catch {
      // A limit that cannot be read has not been lifted.
    }
    return last
  }
}
