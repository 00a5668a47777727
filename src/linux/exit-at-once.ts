/** Ends the process without the cleanup of Node.js and the C library, which waits for all threads. */
import { ffiProblem, loadFfi } from './ffi.ts'

/** Returns only if system calls are not available. */
export function exitAtOnce (code: number): void {
  if (ffiProblem() !== undefined) return
  loadFfi().dlopen(null, { _Exit: { return: 'void', arguments: ['i32'] } }).functions._Exit(code)
}
