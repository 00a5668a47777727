/** Reads the memory that the kernel cannot reclaim, and for which it would therefore kill the process. */
import { residentBytes } from '../metrics/resident-memory.ts'
import { field, readText } from './memory-limits.ts'

/** The kernel's structures for one socket, without its buffers. */
const socketBytes = 4096

/** Returns 0 if the process has ended, if no file descriptor is free, or outside Linux. */
export const anonymousBytes = (pid: number | 'self', read = readText): number =>
  1024 * field(read(`/proc/${pid}/status`), 'RssAnon')

export const swappedBytes = (): number => 1024 * field(readText('/proc/self/status'), 'VmSwap')

/** Returns a function that measures this process. Outside Linux, all of its resident memory counts. */
export function watchOwnMemory (read = readText): () => number {
  let last = anonymousBytes('self', read)
  return last === 0 ? residentBytes : () => (last = anonymousBytes('self', read) || last)
}

/**
 * Returns a function that reads what the kernel charges to the process's cgroup, if that has version 2 and the process
 * has a limit. Version 1 limits socket buffers separately, and does not tell the kernel's other memory from its
 * caches, so that is estimated.
 */
export function watchKernelMemory (
  isLimited: boolean,
  read = readText
): (connections?: number) => { sockets: number, other: number } {
  const folder = `/sys/fs/cgroup${/^0::(.*)$/m.exec(read('/proc/self/cgroup'))?.[1] ?? ''}`
  if (!isLimited || read(`${folder}/memory.max`) === '') {
    return (connections = 0) => {
      const pageTableBytes = 1024 * field(read('/proc/self/status'), 'VmPTE')
      return { sockets: 0, other: connections * socketBytes + pageTableBytes }
    }
  }
  return () => {
    const text = read(`${folder}/memory.stat`)
    const other = field(text, 'slab_unreclaimable') + field(text, 'pagetables') + field(text, 'kernel_stack')
    return { sockets: field(text, 'sock'), other }
  }
}
