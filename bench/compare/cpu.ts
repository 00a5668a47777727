/** The CPU time of a turn. A JVM goes on compiling for many minutes, which one in production has long finished. */
import type { Usage } from '../usage.ts'
import type { Target, Turn } from './case.ts'

/** Leaves out the compilers of a JVM, but not those of V8. */
export function cpuOf ({ root }: Target, usage: Usage): Omit<Turn, 'count' | 'seconds'> {
  const { ranSeconds, compilingSeconds, helperSeconds } = usage
  return root === undefined
    ? { ranSeconds: ranSeconds - compilingSeconds, compilingShare: compilingSeconds / ranSeconds }
    : { ranSeconds, details: { "% of CPU in V8's helper threads": 100 * helperSeconds / ranSeconds } }
}
