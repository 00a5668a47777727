/** Switches the calling thread between the kernel's normal scheduling policy and `SCHED_BATCH`; see sched(7). */
import { readFileSync } from 'node:fs'
import { ffiProblem, loadFfi } from './ffi.ts'

const [normalPolicy, batchPolicy] = [0, 3]
const callingThread = 0

/** Returns a function that toggles `SCHED_BATCH`, or undefined if it cannot or the operator has chosen a policy. */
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

/** Whether systemd filters system calls. `SystemCallFilter=~@resources` kills a process that sets its scheduler. */
function mayBeFiltered (): boolean {
  return process.env.INVOCATION_ID !== undefined &&
    /^Seccomp:\s*[12]/m.test(readFileSync('/proc/self/status', 'latin1'))
}
