/** Derives the memory budget from the limits of the process, which `docker update` or a pod's resize can change. */
import { totalmem } from 'node:os'
import { hardMemoryLimit, readOrThrow, readText, softMemoryLimit } from '../../runtime/linux/memory-limits.ts'
import type { Machine, Sizing } from './sizing.ts'

export interface MemoryBounds {
  /** The lowest hard limit, or else the machine's memory. */
  readonly limitBytes: number
  readonly budgetBytes: number
  /** The memory that a broker which started now would plan with. A soft limit lowers it. */
  readonly plannedBytes: number
  readonly isLimited: boolean
}

/** Returns a function that reads the current bounds, or repeats the last ones if no file descriptor is free. */
export function watchBounds ({ config, reserveOf }: Sizing, machine: Machine, read = readOrThrow): () => MemoryBounds {
  const totalBytes = totalmem() || Number.MAX_SAFE_INTEGER
  // Node.js may have found a limit that is in none of the cgroups' files.
  const isElsewhere = machine.limit === 'hard' && machine.memoryBytes < hardMemoryLimit(readText)
  const givenBytes = config.memoryLimitBytes > 0 ? config.memoryLimitBytes : Infinity
  const fixedBytes = Math.min(totalBytes, givenBytes, isElsewhere ? machine.memoryBytes : Infinity)

  function boundsOf (read: typeof readText): MemoryBounds {
    const limitBytes = Math.min(fixedBytes, hardMemoryLimit(read))
    const plannedBytes = Math.min(limitBytes, machine.limit === 'soft' ? softMemoryLimit(read) : Infinity)
    const budgetBytes = Math.max(limitBytes / 2, limitBytes - reserveOf(plannedBytes))
    return { limitBytes, budgetBytes, plannedBytes, isLimited: limitBytes < totalBytes }
  }

  let last = boundsOf(readText)
  return () => {
    try {
      last = boundsOf(read)
    } catch {
      // A limit that cannot be read has not been lifted.
    }
    return last
  }
}
