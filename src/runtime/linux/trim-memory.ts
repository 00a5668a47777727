/** Returns freed memory to the system. By itself, glibc returns only the end of a heap, if that is large. */
import { ffiProblem, loadFfi } from './ffi.ts'

/** Larger blocks may come from outside the heap. Together they cover what loading the code has left. */
const blockBytes = 120_000n
const blockCount = 128

/** Calls glibc's `malloc_trim`, if available. Allocations on all threads may block for a few milliseconds. */
export function trimMemory (): void {
  if (ffiProblem() !== undefined) return
  try {
    const { malloc, free, malloc_trim: trim } = loadFfi().dlopen(null, {
      malloc: { return: 'pointer', arguments: ['u64'] },
      free: { return: 'void', arguments: ['pointer'] },
      malloc_trim: { return: 'i32', arguments: ['u64'] }
    }).functions
    // The call skips the free end of a thread's heap, so a block is placed behind that while it runs.
    const blocks = Array.from({ length: blockCount }, () => malloc(blockBytes))
    const last = blocks.pop()!
    for (const block of blocks) free(block)
    trim(0n)
    free(last)
  } catch {
    // Other C libraries, such as musl, lack the function.
  }
}

const mmapThreshold = -3

/** Makes glibc map each block of a MiB or more by itself, so that freeing it returns it to the system at once. */
export function mapLargeBlocks (): void {
  if (ffiProblem() !== undefined) return
  try {
    const { mallopt } = loadFfi().dlopen(null, { mallopt: { return: 'i32', arguments: ['i32', 'i32'] } }).functions
    mallopt(mmapThreshold, 2 ** 20)
  } catch {
    // Other C libraries lack the function, and map large blocks anyway.
  }
}
