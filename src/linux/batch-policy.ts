/** Switches the calling thread between the kernel's normal scheduling policy and `SCHED_BATCH`; see sched(7). */
import { readFileSync } from 'node:fs'
import { ffiProblem, loadFfi } from './ffi.ts'

const [normalPolicy, batchPolicy] = [0, 3]
const callingThread = 0

/** Returns undefined if the policy cannot be changed, or if the operator has chosen one. */
export function openBatchPolicy (): ((isBatch: boolean) => void) | undefined {
  if (ffiProblem() !== undefined) return undefined
  try {
    if (mayBeFiltered()) return undefined
    const calls = loadFfi().dlopen(null, {
      sched_getscheduler: { return: 'i32', arguments: ['i32'] },
      sched_setscheduler: { return: 'i32', arguments: ['i32', 'i32', 'buffer'] }
    }).functions
    if (calls.sched_getscheduler(callingThread) !== normalPolicy) return undefined
    const priority = Int32Array.of(0)
    return isBatch => calls.sched_setscheduler(callingThread, isBatch ? batchPolicy : normalPolicy, priority)
  } catch {
    return undefined
  }
}

/** A systemd unit with `SystemCallFilter=~@resources` would have its process killed by the call. */
function mayBeFiltered (): boolean {
  return process.env.INVOCATION_ID !== undefined &&
    /^Seccomp:\s*[12]/m.test(readFileSync('/proc/self/status', 'latin1'))
}
