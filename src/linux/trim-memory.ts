/** Returns freed memory to the system. By itself, glibc returns only what lies at the end of one of its heaps. */
import { ffiProblem, loadFfi } from './ffi.ts'

/** Calls glibc's `malloc_trim`, if available. Allocations on all threads may block for a few milliseconds. */
export function trimMemory (): void {
  if (ffiProblem() !== undefined) return
  try {
    loadFfi().dlopen(null, { malloc_trim: { return: 'i32', arguments: ['u64'] } }).functions.malloc_trim(0n)
  } catch {
    // Other C libraries, such as musl, lack the function.
  }
}
