/** Lets a helper thread yield the CPU to the threads that serve requests. */
import { getPriority, setPriority } from 'node:os'

/** The Unix nice value. It favors request threads, but does not starve the helper under load. */
const niceness = 10

export function lowerThreadPriority (): void {
  // Only on Linux does the priority belong to the calling thread rather than to the whole process.
  if (process.platform !== 'linux') return
  try {
    setPriority(Math.max(getPriority(), niceness))
  } catch {
    // A sandbox may forbid the call, and helpers work without it.
  }
}
