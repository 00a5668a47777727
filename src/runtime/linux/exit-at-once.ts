/** Ends the process without the cleanup of Node.js and the C library, which waits for all threads. */
import { ffiProblem, loadFfi } from './ffi.ts'

/** The time for libuv's pool to finish the writes of log lines that it has been given. */
const graceMs = 50

/** Returns only if system calls are not available. */
export function exitAtOnce (code: number): void {
  if (ffiProblem() !== undefined) return
  const { usleep, _Exit } = loadFfi().dlopen(null, {
    usleep: { return: 'i32', arguments: ['u32'] },
    _Exit: { return: 'void', arguments: ['i32'] }
  }).functions
  usleep(graceMs * 1000)
  _Exit(code)
}
